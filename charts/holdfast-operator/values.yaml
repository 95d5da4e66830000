# Default values of the chart. Unknown names are refused (values.schema.json).

# Names of the created objects. By default they are derived from the release.
nameOverride: ""
fullnameOverride: ""

# Registry host and path of the images holdfast-operator and holdfast, like registry.example.com/holdfast.
# It applies to the operator, the members, their Jobs and the chart's test. If it is empty, no image is
# pulled, so the nodes must already have the images; `cargo xtask install` loads them. Changing it causes a
# rolling restart of the clusters that use it.
registry: ""

# Image of the operator.
image:
  # By default, holdfast-operator in the registry.
  repository: ""
  # By default, the appVersion of the chart.
  tag: ""
  # A digest (sha256:…) to use instead of the tag.
  digest: ""
  pullPolicy: IfNotPresent
# Secrets with credentials for the registry: [{name: …}].
imagePullSecrets: []

# Settings for RaftClusters that set no image repository of their own, and so use the registry above.
members:
  # Digest of the image holdfast for the chart's appVersion. Running clusters keep their current digest.
  imageDigest: ""
  # Copy imagePullSecrets into the namespace of each such cluster. Anyone who can read Secrets there gets
  # these credentials, so use credentials that can only pull.
  sharePullSecrets: true

# Replicas of the operator. One is active, and the others are ready to take over.
replicas: 2

# Cluster: the operator manages RaftClusters in all namespaces.
# Namespace: it manages only those in the namespace of the release. It then needs no cluster-wide
# permissions, except to read nodes, PersistentVolumes and StorageClasses (rbac.nodes).
scope: Cluster

crds:
  # Install and upgrade the CustomResourceDefinitions (CRDs) with the release. If there are several
  # releases, enable this in only one of them.
  enabled: true
  # Keep the CRDs when the release is uninstalled. Deleting the CRDs deletes all RaftClusters.
  keep: true

rbac:
  create: true
  # Allow the operator to read nodes and PersistentVolumes. Without this permission, it cannot see that a
  # node is gone for good, and replaces that node's member only after you delete the member's volume claim.
  nodes: true
  # Allow the operator to test a new pod or volume claim with a dry run, before it deletes the old one.
  # Turn this off if an admission policy lets only Kubernetes' own controllers create pods.
  dryRuns: true
  # Allow the operator to create Certificates of cert-manager, for clusters that use an issuer.
  certManager: false
  # Extend the roles view, edit and admin to RaftClusters. Only with scope Cluster.
  aggregate: true

serviceAccount:
  create: true
  # By default derived from the release.
  name: ""
  annotations: {}

# Log level: error, warn, info, debug or trace.
logLevel: info
# Number of clusters that are reconciled concurrently.
workers: 32
# DNS domain of the Kubernetes cluster. Detected by default.
clusterDomain: ""
# Additional flags of the operator, each as --flag=value.
extraArgs: []

resources:
  requests:
    cpu: 50m
    memory: 64Mi
  limits:
    memory: 256Mi

podAnnotations: {}
podLabels: {}
nodeSelector: {}
# The operator's pods are evicted from an unreachable node after one minute, instead of Kubernetes' five.
tolerations:
  - key: node.kubernetes.io/unreachable
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 60
  - key: node.kubernetes.io/not-ready
    operator: Exists
    effect: NoExecute
    tolerationSeconds: 60
# Replaces the default rule, which prefers different nodes for the replicas.
affinity: {}
topologySpreadConstraints: []
priorityClassName: ""

# As the Pod Security Standard "restricted" requires.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop:
      - ALL

podDisruptionBudget:
  # Created only if there is more than one replica.
  enabled: true

networkPolicy:
  # Allow the operator's traffic in a namespace that denies all traffic by default. For members, set
  # spec.networkPolicy of the RaftCluster.
  enabled: false

monitoring:
  # Objects for the Prometheus operator (monitoring.coreos.com).
  podMonitor:
    # Collect metrics of the operator.
    enabled: false
    # Collect metrics of the members of all clusters.
    clusters: false
    interval: 30s
    labels: {}
  rules:
    # Create the alerts.
    enabled: false
    labels: {}
    # URL of your copy of the directory runbooks. The name of the alert and .md are appended. If it is empty,
    # each alert refers to its runbook's file in the chart.
    runbooks: ""
  dashboard:
    # Create a ConfigMap with a dashboard, which the sidecar of Grafana loads.
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}

# The cluster that `helm test` creates and removes.
trial:
  timeoutSeconds: 180
  spec:
    replicas: 1
