//! The available programs and the Go modules that they are built from.

/// The directory with the changed copy of a module, beside our `go.mod`.
pub(super) const PATCHED: &str = "patched";

/// Programs that are built with one `go.mod`, which we generate.
pub(super) struct Set {
    pub(super) name: &'static str,
    /// Version, without the leading `v`.
    pub(super) version: &'static str,
    /// Modules to build from, each at `version`.
    pub(super) modules: &'static [&'static str],
    /// More modules to build from, with their versions. Programs in one set share the packages that
    /// they have in common, so that each is compiled once.
    pub(super) others: &'static [(&'static str, &'static str)],
    /// How the first module pins other modules by `replace`. Go ignores these lines in dependent
    /// modules, so our `go.mod` must repeat them.
    pub(super) replaces: Replaces,
    /// Linker flags in addition to `-s -w`.
    pub(super) linker_flags: &'static str,
    /// Texts of the files of the tool with the package `.`, if there is one. The other tools are
    /// packages of the modules.
    pub(super) sources: &'static [&'static str],
    pub(super) makes: Makes,
    pub(super) tools: &'static [Tool],
}

/// What to build from a package.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Makes {
    /// The program.
    Program,
    /// The program without optimisation, which compiles faster. For programs with little to do.
    Helper,
    /// An executable with its tests that have the build tag `e2e`.
    Tests,
    /// An executable with its tests, after one file of the first module was replaced.
    PatchedTests { path: &'static str, text: &'static str },
}

/// How a module replaces other modules by its own directories.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Replaces {
    /// It does not.
    None,
    /// Kubernetes' `staging` directory: each of these modules is also published under its own name,
    /// with major version 0 instead of 1.
    Staging,
}

/// A program.
pub(super) struct Tool {
    /// File name.
    pub(super) name: &'static str,
    /// Go package of its `main`.
    pub(super) package: &'static str,
    /// Environment variable that names a program to use instead.
    pub(super) variable: &'static str,
    /// Approximate seconds of the first build on two cores, for the progress message.
    pub(super) build_seconds: u64,
}

/// A program that checks CustomResourceDefinitions like Kubernetes `$version`. `$module` is the
/// version of the published module that it is built from.
macro_rules! crd_check {
    ($version:literal, $module:literal, $variable:literal) => {
        Set {
            name: concat!("crdcheck-", $version),
            version: $module,
            modules: &["k8s.io/apiextensions-apiserver"],
            others: &[],
            replaces: Replaces::None,
            linker_flags: "",
            sources: &[include_str!("sources/crdcheck.go")],
            makes: Makes::Helper,
            tools: &[tool(concat!("crdcheck-", $version), ".", $variable, 120)],
        }
    };
}

/// The server of an earlier etcd, which a cluster can follow.
macro_rules! earlier_etcd {
    ($name:literal, $version:literal, $variable:literal) => {
        Set {
            name: $name,
            version: $version,
            modules: &["go.etcd.io/etcd/server/v3"],
            others: &[],
            replaces: Replaces::None,
            linker_flags: "",
            sources: &[],
            makes: Makes::Helper,
            tools: &[tool($name, "go.etcd.io/etcd/server/v3", $variable, 60)],
        }
    };
}

/// The settings of a program that needs nothing special.
const PLAIN: Set = Set {
    name: "",
    version: "",
    modules: &[],
    others: &[],
    replaces: Replaces::None,
    linker_flags: "",
    sources: &[],
    makes: Makes::Program,
    tools: &[],
};

/// The versions of the set `etcd`, so that Go compiles their packages once.
const ETCD_MODULES: &[(&str, &str)] = &[
    ("go.etcd.io/etcd/server/v3", "3.7.5"),
    ("go.etcd.io/etcd/etcdctl/v3", "3.7.5"),
    ("go.etcd.io/etcd/etcdutl/v3", "3.7.5"),
];

/// All sets. The first one is built if no name is given.
pub(super) const SETS: &[Set] = &[
    Set {
        name: "etcd",
        version: "3.7.5",
        modules: &[
            "go.etcd.io/etcd/server/v3",
            "go.etcd.io/etcd/etcdctl/v3",
            "go.etcd.io/etcd/etcdutl/v3",
        ],
        // Only the source of `benchmark` comes from this module. Its client is that of the others.
        others: &[("go.etcd.io/etcd/v3", "3.7.3")],
        replaces: Replaces::None,
        linker_flags: "-X go.etcd.io/etcd/api/v3/version.GitSHA=v3.7.5",
        sources: &[],
        makes: Makes::Program,
        tools: &[
            tool("etcd", "go.etcd.io/etcd/server/v3", "ETCD_BIN", 80),
            tool("etcdctl", "go.etcd.io/etcd/etcdctl/v3", "ETCDCTL_BIN", 10),
            tool("etcdutl", "go.etcd.io/etcd/etcdutl/v3", "ETCDUTL_BIN", 5),
            tool("benchmark", "go.etcd.io/etcd/v3/tools/benchmark", "ETCD_BENCHMARK", 5),
        ],
    },
    Set {
        name: "etcd-tests",
        version: "3.7.4",
        modules: &["go.etcd.io/etcd/tests/v3"],
        others: ETCD_MODULES,
        replaces: Replaces::None,
        // The tests expect the server to report their own version, and Holdfast reports this one.
        linker_flags: "-X go.etcd.io/etcd/api/v3/version.Version=3.7.1",
        sources: &[],
        makes: Makes::Tests,
        tools: &[
            tool("etcd-common", "go.etcd.io/etcd/tests/v3/common", "ETCD_COMMON_TESTS", 30),
            tool("etcd-e2e", "go.etcd.io/etcd/tests/v3/e2e", "ETCD_E2E_TESTS", 20),
        ],
    },
    Set {
        name: "robustness",
        version: "3.7.4",
        modules: &["go.etcd.io/etcd/tests/v3"],
        others: ETCD_MODULES,
        sources: &[
            include_str!("sources/robustness/main.go"),
            include_str!("sources/robustness/cluster.go"),
            include_str!("sources/robustness/derive.go"),
        ],
        tools: &[tool("robustness", ".", "ROBUSTNESS_BIN", 30)],
        ..PLAIN
    },
    Set {
        name: "kubernetes",
        version: "1.37.3",
        modules: &["k8s.io/kubernetes"],
        others: &[],
        replaces: Replaces::Staging,
        // Without a version, the programs report v0.0.0, and clients and feature gates behave
        // accordingly.
        linker_flags: "-X k8s.io/component-base/version.gitVersion=v1.37.3 \
                       -X k8s.io/component-base/version.gitMajor=1 \
                       -X k8s.io/component-base/version.gitMinor=37",
        sources: &[],
        makes: Makes::Program,
        tools: &[
            tool(
                "kube-apiserver",
                "k8s.io/kubernetes/cmd/kube-apiserver",
                "KUBE_APISERVER_BIN",
                370,
            ),
            tool("kubectl", "k8s.io/kubernetes/cmd/kubectl", "KUBECTL_BIN", 35),
            tool(
                "kube-controller-manager",
                "k8s.io/kubernetes/cmd/kube-controller-manager",
                "KUBE_CONTROLLER_MANAGER_BIN",
                100,
            ),
            tool(
                "kube-scheduler",
                "k8s.io/kubernetes/cmd/kube-scheduler",
                "KUBE_SCHEDULER_BIN",
                10,
            ),
            tool("kubelet", "k8s.io/kubernetes/cmd/kubelet", "KUBELET_BIN", 30),
            tool("kube-proxy", "k8s.io/kubernetes/cmd/kube-proxy", "KUBE_PROXY_BIN", 15),
            tool("kubeadm", "k8s.io/kubernetes/cmd/kubeadm", "KUBEADM_BIN", 15),
        ],
    },
    Set {
        name: "apiserver-tests",
        version: "0.37.3",
        modules: &["k8s.io/apiserver"],
        makes: Makes::PatchedTests {
            path: "pkg/storage/etcd3/testserver/test_server.go",
            text: include_str!("sources/testserver.go"),
        },
        tools: &[tool(
            "apiserver-storage",
            "k8s.io/apiserver/pkg/storage/etcd3",
            "APISERVER_STORAGE_TESTS",
            200,
        )],
        ..PLAIN
    },
    // Kubernetes 1.37 does not run on the containerd 1.6 of Debian 12.
    Set {
        name: "containerd",
        version: "2.4.2",
        modules: &["github.com/containerd/containerd/v2"],
        tools: &[
            tool(
                "containerd",
                "github.com/containerd/containerd/v2/cmd/containerd",
                "CONTAINERD_BIN",
                90,
            ),
            tool(
                "containerd-shim-runc-v2",
                "github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
                "CONTAINERD_SHIM_BIN",
                10,
            ),
        ],
        ..PLAIN
    },
    Set {
        name: "helm",
        version: "4.2.4",
        modules: &["helm.sh/helm/v4"],
        linker_flags: "-X helm.sh/helm/v4/internal/version.version=v4.2.4",
        tools: &[tool("helm", "helm.sh/helm/v4/cmd/helm", "HELM_BIN", 150)],
        ..PLAIN
    },
    Set {
        name: "coredns",
        version: "1.12.4",
        modules: &["github.com/coredns/coredns"],
        sources: &[include_str!("sources/coredns.go")],
        tools: &[tool("coredns", ".", "COREDNS_BIN", 120)],
        ..PLAIN
    },
    Set {
        name: "kind",
        version: "0.33.0",
        modules: &["sigs.k8s.io/kind"],
        tools: &[tool("kind", "sigs.k8s.io/kind", "KIND_BIN", 20)],
        ..PLAIN
    },
    Set {
        name: "h2spec",
        version: "2.2.1+incompatible",
        modules: &["github.com/summerwind/h2spec"],
        makes: Makes::Helper,
        tools: &[tool("h2spec", "github.com/summerwind/h2spec/cmd/h2spec", "H2SPEC_BIN", 15)],
        ..PLAIN
    },
    Set {
        name: "actionlint",
        version: "1.7.12",
        modules: &["github.com/rhysd/actionlint"],
        makes: Makes::Helper,
        tools: &[tool(
            "actionlint",
            "github.com/rhysd/actionlint/cmd/actionlint",
            "ACTIONLINT_BIN",
            15,
        )],
        ..PLAIN
    },
    Set {
        name: "nfpm",
        version: "2.48.0",
        modules: &["github.com/goreleaser/nfpm/v2"],
        tools: &[tool("nfpm", "github.com/goreleaser/nfpm/v2/cmd/nfpm", "NFPM_BIN", 60)],
        ..PLAIN
    },
    Set {
        name: "versitygw",
        version: "1.8.0",
        modules: &["github.com/versity/versitygw"],
        others: &[],
        replaces: Replaces::None,
        linker_flags: "",
        sources: &[],
        makes: Makes::Helper,
        tools: &[tool(
            "versitygw",
            "github.com/versity/versitygw/cmd/versitygw",
            "VERSITYGW_BIN",
            60,
        )],
    },
    Set {
        name: "gcs",
        version: "1.56.1",
        modules: &["github.com/fsouza/fake-gcs-server"],
        others: &[],
        replaces: Replaces::None,
        linker_flags: "",
        sources: &[include_str!("sources/gcs.go")],
        makes: Makes::Helper,
        tools: &[tool("gcs", ".", "GCS_BIN", 60)],
    },
    earlier_etcd!("etcd-3.5", "3.5.21", "ETCD_3_5_BIN"),
    earlier_etcd!("etcd-3.6", "3.6.17", "ETCD_3_6_BIN"),
    crd_check!("1.30", "0.30.14", "CRDCHECK_1_30_BIN"),
    crd_check!("1.31", "0.31.14", "CRDCHECK_1_31_BIN"),
    crd_check!("1.32", "0.32.13", "CRDCHECK_1_32_BIN"),
    crd_check!("1.33", "0.33.13", "CRDCHECK_1_33_BIN"),
    crd_check!("1.34", "0.34.13", "CRDCHECK_1_34_BIN"),
    crd_check!("1.35", "0.35.12", "CRDCHECK_1_35_BIN"),
    crd_check!("1.36", "0.36.8", "CRDCHECK_1_36_BIN"),
    crd_check!("1.37", "0.37.4", "CRDCHECK_1_37_BIN"),
];

const fn tool(
    name: &'static str,
    package: &'static str,
    variable: &'static str,
    build_seconds: u64,
) -> Tool {
    Tool { name, package, variable, build_seconds }
}

impl Set {
    /// Returns the name of the set's directory in the cache.
    pub(super) fn directory(&self) -> String {
        format!("{}-{}", self.name, self.version)
    }

    /// Returns the text of our `go.mod`. `replaced` are the modules that it must replace.
    pub(super) fn go_mod(&self, replaced: &[String]) -> String {
        let mut text = "module tools\n\ngo 1.26\n\nrequire (\n".to_owned();
        for module in self.modules {
            text.push_str(&format!("\t{module} v{}\n", self.version));
        }
        for (module, version) in self.others {
            text.push_str(&format!("\t{module} v{version}\n"));
        }
        text.push_str(")\n\nreplace (\n");
        for module in replaced {
            text.push_str(&format!("\t{module} => {module} {}\n", self.staging_version()));
        }
        if let Makes::PatchedTests { .. } = self.makes {
            text.push_str(&format!("\t{} => ./{PATCHED}\n", self.modules[0]));
        }
        text.push_str(")\n");
        let packages: Vec<&str> =
            self.tools.iter().map(|tool| tool.package).filter(|package| *package != ".").collect();
        if !packages.is_empty() {
            text.push_str(&format!("\ntool (\n\t{}\n)\n", packages.join("\n\t")));
        }
        text
    }

    /// Returns `v0.36.3` for 1.36.3.
    fn staging_version(&self) -> String {
        match self.version.split_once('.') {
            Some((_major, rest)) => format!("v0.{rest}"),
            None => format!("v{}", self.version),
        }
    }
}

/// Returns the modules that `go_mod` replaces by its own subdirectories. Dependent modules must
/// replace them again.
pub(super) fn replaced_by_directories(go_mod: &str) -> Vec<String> {
    go_mod
        .lines()
        .filter_map(|line| {
            let (module, target) = line.trim().split_once("=>")?;
            target.trim().starts_with("./").then_some(module)
        })
        .filter_map(|module| {
            // In a block, the name is the first word; otherwise it follows `replace`.
            module.split_whitespace().find(|word| *word != "replace").map(str::to_owned)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replaced_directories_are_found_in_blocks_and_alone() {
        let text = "module k\nreplace (\n\tk8s.io/api => ./staging/src/k8s.io/api\n)\n\
                    replace k8s.io/kubectl => ./staging/src/k8s.io/kubectl\n\
                    replace other => example.com/other v1.0.0\n";
        assert_eq!(replaced_by_directories(text), ["k8s.io/api", "k8s.io/kubectl"]);
    }

    #[test]
    fn program_of_our_own_is_no_package_of_a_module() {
        let crdcheck = SETS.iter().find(|set| set.name == "crdcheck-1.30").unwrap();
        let text = crdcheck.go_mod(&[]);
        let expected = "module tools\n\ngo 1.26\n\nrequire (\n\t\
                        k8s.io/apiextensions-apiserver v0.30.14\n)\n\n\
                        replace (\n)\n";
        assert_eq!(text, expected);
    }

    #[test]
    fn staging_modules_are_required_with_major_version_zero() {
        let kubernetes = SETS.iter().find(|set| set.name == "kubernetes").unwrap();
        let text = kubernetes.go_mod(&["k8s.io/api".to_owned()]);
        assert!(text.contains("\tk8s.io/kubernetes v1.37.3\n"), "{text}");
        assert!(text.contains("\tk8s.io/api => k8s.io/api v0.37.3\n"), "{text}");
        assert!(text.contains("\tk8s.io/kubernetes/cmd/kubectl\n"), "{text}");
    }
}
