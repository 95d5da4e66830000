# The values of a release. values.schema.json refuses unknown names.

# Names of the created objects. By default they are derived from the release.
nameOverride: ""
fullnameOverride: ""

# Host and path of the images holdfast-operator and holdfast, like registry.example.com/holdfast. It counts
# for the operator, the members, their Jobs and the chart's test. If it is empty, nothing is pulled: the
# nodes must have the images, which `cargo xtask install` sees to. A change restarts the members that use it.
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

# For RaftClusters that name no repository and so use the registry.
members:
  # Digest of the image holdfast in the appVersion of the chart. Running clusters keep the one that they have.
  imageDigest: ""
  # Copy imagePullSecrets into the namespace of each such cluster. Whoever may read Secrets there gets the
  # credentials, so they should only allow pulling.
  sharePullSecrets: true

# One replica is active. The others are ready to take over.
replicas: 2

# Cluster: manages RaftClusters in all namespaces. Namespace: only in the namespace of the release, and
# needs no rights outside of it, except to read nodes, volumes and StorageClasses (rbac.nodes).
scope: Cluster

crds:
  # Install and upgrade the definition of RaftCluster with the release. If there are several releases,
  # only one of them may do this.
  enabled: true
  # Keep the definition when the release is uninstalled. Deleting it deletes all RaftClusters.
  keep: true

rbac:
  create: true
  # Allow the operator to read nodes and volumes. Without this right, it replaces a member whose node is
  # gone for good only after you delete the member's volume claim.
  nodes: true
  # Allow the operator to try a new pod or claim in a dry run, before it gives up the old one. Turn this
  # off if a policy lets only controllers create pods.
  dryRuns: true
  # Allow the operator to create Certificates of cert-manager, for clusters that name an issuer.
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
# Further flags of the operator, each as --flag=value.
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
# Pods leave an unreachable node after a minute instead of five.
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
  # Allow the operator's traffic in a namespace that denies all by default. For members, set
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
    # alerts name the file in the chart.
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
