# All optional objects except the dashboard, which is long.
crds: {enabled: false}
fullnameOverride: store-operator
registry: registry.example/holdfast
members:
  imageDigest: sha256:fedcba9876543210fedcba9876543210fedcba9876543210fedcba9876543210
networkPolicy: {enabled: true}
image:
  repository: registry.example/holdfast-operator
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
imagePullSecrets: [{name: registry}]
rbac: {certManager: true}
clusterDomain: example.internal
extraArgs: ["--log-format=console"]
priorityClassName: system-cluster-critical
podAnnotations: {example.com/note: "yes"}
podLabels: {example.com/team: store}
nodeSelector: {kubernetes.io/os: linux}
affinity: {nodeAffinity: {}}
monitoring:
  podMonitor: {enabled: true, clusters: true, labels: {release: prometheus}}
  rules: {enabled: true, labels: {release: prometheus}, runbooks: https://runbooks.example/}
