//! Configuration files of the cluster's programs, as pure functions that tests can check.

use xtask::kubernetes::PAUSE_IMAGE;

use crate::cluster::layout::{API_PORT, Node, State, VOLUMES_PER_NODE, addresses, with_port};

/// Returns the kubeconfig of a client that uses the certificate `name`.
pub(super) fn kubeconfig(state: &State, name: &str) -> String {
    format!(
        "apiVersion: v1
kind: Config
current-context: holdfast
clusters:
- name: holdfast
  cluster:
    server: https://{server}
    certificate-authority: {authority}
users:
- name: {name}
  user:
    client-certificate: {certificate}
    client-key: {key}
contexts:
- name: holdfast
  context:
    cluster: holdfast
    user: {name}
",
        authority = state.certificate("ca", "crt"),
        server = with_port(addresses().host, API_PORT),
        certificate = state.certificate(name, "crt"),
        key = state.certificate(name, "key"),
    )
}

/// Returns the configuration of the scheduler.
pub(super) fn scheduler(kubeconfig: &str) -> String {
    format!(
        "apiVersion: kubescheduler.config.k8s.io/v1
kind: KubeSchedulerConfiguration
clientConnection:
  kubeconfig: {kubeconfig}
leaderElection:
  leaderElect: false
"
    )
}

/// Returns the configuration of the kubelet. Pods do not get the host's `resolv.conf`, because only
/// our CoreDNS resolves names.
pub(super) fn kubelet(state: &State, node: Node) -> String {
    let directory = node.directory(state).display().to_string();
    let name = node.name();
    format!(
        "apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication:
  anonymous:
    enabled: false
  webhook:
    enabled: true
  x509:
    clientCAFile: {authority}
authorization:
  mode: Webhook
tlsCertFile: {certificate}
tlsPrivateKeyFile: {key}
cgroupDriver: cgroupfs
cgroupRoot: /{group}
failCgroupV1: false
failSwapOn: false
containerRuntimeEndpoint: unix://{socket}
podLogsDir: {directory}/pod-logs
resolvConf: {directory}/resolv.conf
clusterDomain: cluster.local
clusterDNS:
- \"{dns}\"
evictionHard:
  memory.available: 50Mi
  nodefs.available: 100Mi
  imagefs.available: 100Mi
localStorageCapacityIsolation: false
nodeStatusUpdateFrequency: 2s
syncFrequency: 10s
fileCheckFrequency: 1m
healthzPort: 0
",
        authority = state.certificate("ca", "crt"),
        certificate = state.certificate(&format!("{name}-server"), "crt"),
        key = state.certificate(&format!("{name}-server"), "key"),
        dns = addresses().dns,
        group = node.control_group(),
        socket = node.socket(state),
    )
}

/// Returns the configuration of kube-proxy.
pub(super) fn proxy(node: Node, kubeconfig: &str) -> String {
    format!(
        "apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: nftables
hostnameOverride: {name}
clusterCIDR: {pods}
bindAddress: \"{any}\"
clientConnection:
  kubeconfig: {kubeconfig}
conntrack:
  maxPerCore: 0
healthzBindAddress: 127.0.0.1:10256
metricsBindAddress: 127.0.0.1:10249
",
        name = node.name(),
        pods = addresses().pods,
        any = addresses().any,
    )
}

/// Returns the configuration of containerd.
pub(super) fn containerd(state: &State, node: Node) -> String {
    let directory = node.directory(state).display().to_string();
    format!(
        "version = 2
root = \"{directory}/containerd\"
state = \"{directory}/run\"

[grpc]
  address = \"{socket}\"

[plugins.\"io.containerd.grpc.v1.cri\"]
  sandbox_image = \"{PAUSE_IMAGE}\"
  restrict_oom_score_adj = true
  netns_mounts_under_state_dir = true
  disable_apparmor = true
  [plugins.\"io.containerd.grpc.v1.cri\".cni]
    bin_dir = \"/usr/lib/cni\"
    conf_dir = \"{directory}/cni\"
  [plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc]
    runtime_type = \"io.containerd.runc.v2\"
    [plugins.\"io.containerd.grpc.v1.cri\".containerd.runtimes.runc.options]
      SystemdCgroup = false
",
        socket = node.socket(state),
    )
}

/// Returns the CNI configuration. Each pod has its own link to the node, which routes. (With a
/// bridge, the answer of a pod on the same node would take another way than the request.)
pub(super) fn cni(state: &State, node: Node, subnet: &str) -> String {
    let any = addresses().any;
    let directory = node.directory(state).display().to_string();
    format!(
        r#"{{
  "cniVersion": "0.4.0",
  "name": "holdfast",
  "plugins": [
    {{
      "type": "ptp",
      "ipMasq": false,
      "ipam": {{
        "type": "host-local",
        "dataDir": "{directory}/addresses",
        "ranges": [[{{ "subnet": "{subnet}" }}]],
        "routes": [{{ "dst": "{any}/0" }}]
      }}
    }},
    {{ "type": "portmap", "capabilities": {{ "portMappings": true }} }}
  ]
}}
"#
    )
}

/// Returns the configuration of CoreDNS. Answers expire after one second, so that members find each
/// other quickly.
pub(super) fn corefile(kubeconfig: &str) -> String {
    let host = addresses().host;
    format!(
        ".:53 {{
    bind {host}
    errors
    cache 1
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig {kubeconfig}
        ttl 1
    }}
}}
"
    )
}

/// Returns the objects to apply once the API server answers: the DNS service and the storage class.
pub(super) fn objects() -> String {
    let (host, dns) = (addresses().host, addresses().dns);
    let family = if addresses().is_ipv6 { "IPv6" } else { "IPv4" };
    format!(
        "apiVersion: v1
kind: Service
metadata:
  name: kube-dns
  namespace: kube-system
spec:
  clusterIP: \"{dns}\"
  ports:
  - {{name: dns, port: 53, protocol: UDP}}
  - {{name: dns-tcp, port: 53, protocol: TCP}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata:
  name: kube-dns-host
  namespace: kube-system
  labels:
    kubernetes.io/service-name: kube-dns
addressType: {family}
endpoints:
- addresses: [\"{host}\"]
  conditions: {{ready: true}}
ports:
- {{name: dns, port: 53, protocol: UDP}}
- {{name: dns-tcp, port: 53, protocol: TCP}}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: local
  annotations:
    storageclass.kubernetes.io/is-default-class: \"true\"
provisioner: kubernetes.io/no-provisioner
allowVolumeExpansion: true
volumeBindingMode: WaitForFirstConsumer
reclaimPolicy: Retain
"
    )
}

/// Returns the directory of a local volume.
pub(super) fn volume_directory(state: &State, node: Node, number: u32) -> String {
    node.directory(state).join("volumes").join(number.to_string()).display().to_string()
}

/// Returns the local volumes of `nodes`: directories that only pods on that node can use.
pub(super) fn volumes(state: &State, nodes: &[Node]) -> String {
    let mut text = String::new();
    for node in nodes {
        let name = node.name();
        for number in 0..VOLUMES_PER_NODE {
            text.push_str(&format!(
                "---
apiVersion: v1
kind: PersistentVolume
metadata:
  name: {name}-{number}
spec:
  capacity: {{storage: 64Gi}}
  accessModes: [ReadWriteOnce]
  storageClassName: local
  persistentVolumeReclaimPolicy: Retain
  local: {{path: {path}}}
  nodeAffinity:
    required:
      nodeSelectorTerms:
      - matchExpressions:
        - {{key: kubernetes.io/hostname, operator: In, values: [{name}]}}
",
                path = volume_directory(state, *node, number)
            ));
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    fn state() -> State {
        State { directory: PathBuf::from("/state") }
    }

    #[test]
    fn volume_belongs_to_its_node() {
        let text = volumes(&state(), &[Node(2)]);
        assert_eq!(text.matches("kind: PersistentVolume").count(), 8);
        assert!(text.contains("path: /state/nodes/node-2/volumes/7}"), "{text}");
        assert!(text.contains("operator: In, values: [node-2]"), "{text}");
    }

    #[test]
    fn network_of_pods_is_json_with_the_subnet_of_the_node() {
        let text = cni(&state(), Node(1), "10.124.2.0/24");
        let value: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(value["plugins"][0]["ipam"]["ranges"][0][0]["subnet"], "10.124.2.0/24");
        assert_eq!(value["plugins"][0]["ipam"]["dataDir"], "/state/nodes/node-1/addresses");
    }

    #[test]
    fn each_node_has_its_own_runtime_and_control_group() {
        let text = kubelet(&state(), Node(3));
        assert!(text.contains("unix:///state/nodes/node-3/containerd.sock\n"), "{text}");
        assert!(text.contains("cgroupRoot: /holdfast-node-3\n"), "{text}");
        let text = containerd(&state(), Node(3));
        assert!(text.contains("root = \"/state/nodes/node-3/containerd\"\n"), "{text}");
    }

    #[test]
    fn client_is_told_where_the_api_server_is() {
        let expected = "\
apiVersion: v1
kind: Config
current-context: holdfast
clusters:
- name: holdfast
  cluster:
    server: https://10.123.0.1:6443
    certificate-authority: /state/certificates/ca.crt
users:
- name: admin
  user:
    client-certificate: /state/certificates/admin.crt
    client-key: /state/certificates/admin.key
contexts:
- name: holdfast
  context:
    cluster: holdfast
    user: admin
";
        assert_eq!(kubeconfig(&state(), "admin"), expected);
    }
}
