{{- if .Values.rbac.create }}
{{- $everywhere := eq .Values.scope "Cluster" }}
# Rights on clusters and on everything that belongs to them.
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $everywhere | ternary "ClusterRole" "Role" }}
metadata:
  {{- if $everywhere }}
  name: {{ include "holdfast.outside" . }}
  {{- else }}
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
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
  {{- if ne (toString .Values.rbac.dryRuns) "false" }}
  # To check that a new pod or claim would be accepted, before one that works is given up.
  - apiGroups: [""]
    resources: [pods, persistentvolumeclaims]
    verbs: [create]
  - apiGroups: [""]
    resources: [resourcequotas]
    verbs: [list]
  {{- end }}
  - apiGroups: [events.k8s.io]
    resources: [events]
    verbs: [create, patch, list]
  {{- if .Values.rbac.certManager }}
  - apiGroups: [cert-manager.io]
    resources: [certificates]
    verbs: [get, list, watch, create, patch, delete]
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $everywhere | ternary "ClusterRoleBinding" "RoleBinding" }}
metadata:
  {{- if $everywhere }}
  name: {{ include "holdfast.outside" . }}
  {{- else }}
  name: {{ include "holdfast.fullname" . }}
  namespace: {{ .Release.Namespace | quote }}
  {{- end }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: {{ $everywhere | ternary "ClusterRole" "Role" }}
  name: {{ include (ternary "holdfast.outside" "holdfast.fullname" $everywhere) . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "holdfast.account" . }}
    namespace: {{ .Release.Namespace | quote }}
---
# Leader election among the replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "holdfast.fullname" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
rules:
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [{{ include "holdfast.fullname" . }}]
    verbs: [get, update, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "holdfast.fullname" . }}-lease
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "holdfast.fullname" . }}-lease
subjects:
  - kind: ServiceAccount
    name: {{ include "holdfast.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- if .Values.rbac.nodes }}
---
# To detect that the node with a member's volume no longer exists.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "holdfast.outside" . }}-nodes
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
rules:
  - apiGroups: [""]
    resources: [nodes, persistentvolumes]
    verbs: [get, list, watch]
  # To tell whether volumes can be provisioned, and can grow.
  - apiGroups: [storage.k8s.io]
    resources: [storageclasses]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "holdfast.outside" . }}-nodes
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "holdfast.outside" . }}-nodes
subjects:
  - kind: ServiceAccount
    name: {{ include "holdfast.account" . }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
{{- if and .Values.rbac.aggregate $everywhere }}
---
# Extends the default roles view, edit and admin to RaftClusters, RaftBackups and RaftUsers.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "holdfast.outside" . }}-view
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters, raftclusters/status, raftbackups, raftbackups/status, raftusers, raftusers/status]
    verbs: [get, list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "holdfast.outside" . }}-edit
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters, raftbackups, raftusers]
    verbs: [create, update, patch, delete, deletecollection]
  - apiGroups: [raft.holdfast.dev]
    resources: [raftclusters/scale]
    verbs: [get, update, patch]
{{- end }}
{{- end }}
