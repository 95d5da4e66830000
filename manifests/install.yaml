# Generated from charts/holdfast-operator by `UPDATE_GOLDENFILES=1 cargo xtask test chart`.
apiVersion: v1
kind: Namespace
metadata:
  name: holdfast-system
  labels:
    pod-security.kubernetes.io/enforce: restricted
---
# The operator installs and upgrades the definitions of RaftCluster and RaftBackup. The definitions
# and all clusters stay when the objects of this file are deleted.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator-kind
rules:
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    verbs: [create]
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames:
      - raftclusters.raft.holdfast.dev
      - raftbackups.raft.holdfast.dev
      - raftusers.raft.holdfast.dev
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-system-holdfast-operator-kind
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-system-holdfast-operator-kind
subjects:
  - kind: ServiceAccount
    name: holdfast-operator
    namespace: holdfast-system
---
# Source: holdfast-operator/templates/pdb.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: holdfast-operator
  namespace: "holdfast-system"
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
spec:
  maxUnavailable: 1
  # A pod that is not ready must not block the draining of its node.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast-operator
      app.kubernetes.io/instance: "holdfast-operator"
---
# Source: holdfast-operator/templates/serviceaccount.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: holdfast-operator
  namespace: "holdfast-system"
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
automountServiceAccountToken: false
---
# Source: holdfast-operator/templates/rbac.yaml
# Rights on clusters and on everything that belongs to them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
rules:
  # The operator never changes a specification.
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters, raftbackups, raftusers]
    verbs: [get, list, watch]
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters/status, raftbackups/status, raftusers/status]
    verbs: [get, patch, update]
  # Required to set owner references with blockOwnerDeletion.
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters/finalizers]
    verbs: [update]
  # Some API servers, as on OpenShift, allow changing an owner reference only with the right to delete
  # the object.
  - apiGroups: [apps]
    resources: [statefulsets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [secrets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [""]
    resources: [services, serviceaccounts]
    verbs: [get, list, watch, create, patch, delete]
  - apiGroups: [networking.k8s.io]
    resources: [networkpolicies]
    verbs: [get, list, watch, create, patch, delete]
  # To point the pod names of an adopted etcd to its successor.
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, create, patch, delete]
  - apiGroups: [""]
    resources: [endpoints]
    verbs: [delete]
  # To restore backups on trial, and to put keys back to an earlier moment.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [get, list, watch, create, patch, delete]
  # StatefulSets create pods and volume claims. The operator labels and deletes them.
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [get, list, watch, patch, delete]
  # So that the PodDisruptionBudget keeps an update and a drain from stopping two members.
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # To check that a new pod or claim would be accepted, before one that works is given up.
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [create]
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch, list]
---
# Source: holdfast-operator/templates/rbac.yaml
# To detect that the node with a member's volume no longer exists.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator-nodes
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  # To tell whether volumes can be provisioned, and can grow.
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list, watch]
---
# Source: holdfast-operator/templates/rbac.yaml
# Extends the default roles view, edit and admin to RaftClusters, RaftBackups and RaftUsers.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator-view
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters, raftclusters/status, raftbackups, raftbackups/status, raftusers, raftusers/status]
    verbs: [get, list, watch]
---
# Source: holdfast-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: holdfast-system-holdfast-operator-edit
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters, raftbackups, raftusers]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters/scale]
    verbs: [get, update, patch]
---
# Source: holdfast-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-system-holdfast-operator
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-system-holdfast-operator
subjects:
  - kind: ServiceAccount
    name: holdfast-operator
    namespace: "holdfast-system"
---
# Source: holdfast-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: holdfast-system-holdfast-operator-nodes
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: holdfast-system-holdfast-operator-nodes
subjects:
  - kind: ServiceAccount
    name: holdfast-operator
    namespace: "holdfast-system"
---
# Source: holdfast-operator/templates/rbac.yaml
# Leader election among the replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: holdfast-operator-lease
  namespace: "holdfast-system"
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [holdfast-operator]
    verbs: [get, update, patch]
---
# Source: holdfast-operator/templates/rbac.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: holdfast-operator-lease
  namespace: "holdfast-system"
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: holdfast-operator-lease
subjects:
  - kind: ServiceAccount
    name: holdfast-operator
    namespace: "holdfast-system"
---
# Source: holdfast-operator/templates/deployment.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: holdfast-operator
  namespace: "holdfast-system"
  labels:
    app.kubernetes.io/name: holdfast-operator
    app.kubernetes.io/instance: "holdfast-operator"
    app.kubernetes.io/version: "0.5.0"
    app.kubernetes.io/part-of: holdfast
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: holdfast-operator-0.5.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: holdfast-operator
      app.kubernetes.io/instance: "holdfast-operator"
  template:
    metadata:
      labels:
        app.kubernetes.io/name: holdfast-operator
        app.kubernetes.io/instance: "holdfast-operator"
        app.kubernetes.io/version: "0.5.0"
        app.kubernetes.io/part-of: holdfast
        app.kubernetes.io/managed-by: Helm
        helm.sh/chart: holdfast-operator-0.5.0
      annotations:
        kubectl.kubernetes.io/default-container: operator
    spec:
      serviceAccountName: holdfast-operator
      automountServiceAccountToken: true
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      # On termination the operator only releases its lease.
      terminationGracePeriodSeconds: 10
      containers:
        - name: operator
          image: localhost/holdfast-operator:0.5.0
          imagePullPolicy: Never
          args:
            - --lease-name=holdfast-operator
            - --workers=32
            - --log-level=info
            - "--install-kind"
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
          ports:
            - name: metrics
              containerPort: 8080
            - name: health
              containerPort: 8081
          startupProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 1
            failureThreshold: 60
          livenessProbe:
            httpGet:
              path: /healthz
              port: health
            periodSeconds: 10
          readinessProbe:
            httpGet:
              path: /readyz
              port: health
            periodSeconds: 5
          resources:
            limits:
              memory: 256Mi
            requests:
              cpu: 50m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
      tolerations:
        - effect: NoExecute
          key: node.kubernetes.io/unreachable
          operator: Exists
          tolerationSeconds: 60
        - effect: NoExecute
          key: node.kubernetes.io/not-ready
          operator: Exists
          tolerationSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: holdfast-operator
                    app.kubernetes.io/instance: "holdfast-operator"
# Sources: d15fe503
