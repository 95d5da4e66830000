//! The chart and `install.yaml` of a release, with its registry and digests written in.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::image::{VERSION, Written};
use crate::install::{NAMESPACE, RELEASE};
use crate::tar::{Archive, gzip};
use crate::workspace::{Workspace, output};
use crate::{files, tools};

const CHART: &str = "charts/holdfast-operator/";

/// Helm's options for the part of `install.yaml` that comes from the chart.
pub const INSTALL_VALUES: [&str; 3] =
    ["--skip-tests", "--set", "crds.enabled=false,extraArgs={--install-kind}"];

/// Where a release is published.
#[derive(Clone, Copy, Debug)]
pub(super) struct Links<'a> {
    pub(super) registry: Option<&'a str>,
    /// Web address of the repository.
    pub(super) repository: Option<&'a str>,
}

/// Checks the value of `--repository`.
pub(super) fn parse_url(text: &str) -> Result<String, &'static str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-._~:/".contains(c);
    let is_url = text.starts_with("https://") && text.chars().all(is_plain);
    is_url.then(|| text.trim_end_matches('/').to_owned()).ok_or("write it like https://HOST/PATH")
}

/// Writes the packed chart and `install.yaml`.
pub(super) fn write(
    workspace: &Workspace,
    links: Links<'_>,
    (server, operator): (&Written, &Written),
    to: &Path,
) -> Result<()> {
    let mut archive = Archive::default();
    for path in workspace.files()? {
        let Some(name) = path.strip_prefix(CHART) else { continue };
        let mut text = files::read_text(&workspace.root.join(&path))?;
        match name {
            "Chart.yaml" => text = description(&text, links, &operator.digest),
            "values.yaml" => text = values(text, links, (&server.digest, &operator.digest))?,
            _ => {}
        }
        archive.file(&format!("{RELEASE}/{name}"), 0o644, text.as_bytes());
    }
    let chart = to.join(format!("{RELEASE}-{VERSION}.tgz"));
    files::write(&chart, gzip(&archive.finish(), 9)?)?;

    let mut helm = Command::new(tools::path_or_build("helm")?);
    helm.args(["template", RELEASE]).arg(chart).args(["--namespace", NAMESPACE]);
    // Versions of Helm differ in whether a document ends with an empty line.
    let rendered = output(helm.args(INSTALL_VALUES))?.replace("\n\n---\n", "\n---\n");
    let own = files::read_text(&workspace.root.join("manifests/install.yaml"))?;
    let head = own.split_once('\n').and_then(|(_, rest)| rest.split_once("---\n# Source: "));
    let (head, _) = head.context("manifests/install.yaml has nothing from the chart")?;
    files::write(&to.join("install.yaml"), format!("# Holdfast {VERSION}\n{head}{rendered}"))
}

/// Adds the links and the operator's digest to `Chart.yaml`, which ends with its annotations.
fn description(text: &str, links: Links<'_>, digest: &str) -> String {
    let mut text = text.to_owned();
    if let Some(registry) = links.registry {
        text.push_str(&format!("  raft.holdfast.dev/digest: {digest}\n"));
        text.push_str("  artifacthub.io/images: |\n");
        for name in ["holdfast-operator", "holdfast"] {
            text.push_str(&format!(
                "    - name: {name}\n      image: {registry}/{name}:{VERSION}\n"
            ));
        }
    }
    if let Some(repository) = links.repository {
        text.push_str(&format!("home: {repository}\nsources:\n  - {repository}\n"));
    }
    text
}

/// Fills in the values that are empty in the repository. The comments stay.
fn values(mut text: String, links: Links<'_>, (server, operator): (&str, &str)) -> Result<String> {
    let mut filled = Vec::new();
    if let Some(registry) = links.registry {
        let images = [("registry", registry), ("  digest", operator), ("  imageDigest", server)];
        filled.extend(images.map(|(key, value)| (key, value.to_owned())));
    }
    let runbooks = |repository| format!("{repository}/blob/v{VERSION}/{CHART}runbooks");
    filled.extend(links.repository.map(|repository| ("    runbooks", runbooks(repository))));
    for (key, value) in filled {
        let empty = format!("\n{key}: \"\"\n");
        ensure!(text.matches(&empty).count() == 1, "values.yaml has no single line {empty:?}");
        text = text.replace(&empty, &format!("\n{key}: \"{value}\"\n"));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_of_the_chart_get_registry_digests_and_runbooks() {
        let text = include_str!("../../../../charts/holdfast-operator/values.yaml");
        let links =
            Links { registry: Some("r.example/a"), repository: Some("https://s.example/a") };
        let filled = values(text.to_owned(), links, ("sha256:1", "sha256:2")).unwrap();
        let changed: Vec<&str> = filled.lines().filter(|line| !text.contains(line)).collect();
        let runbooks =
            format!("    runbooks: \"https://s.example/a/blob/v{VERSION}/{CHART}runbooks\"");
        let images =
            ["registry: \"r.example/a\"", "  digest: \"sha256:2\"", "  imageDigest: \"sha256:1\""];
        assert_eq!(changed, [&images[..], &[&runbooks]].concat());
    }
}
