{{- if (.Values.networkPolicy).enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  # A RaftCluster may have the plain name.
  name: {{ include "holdfast.fullname" . }}.operator
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [{{ include "holdfast.name" . }}, {{ include "holdfast.name" . }}-trial]
  policyTypes: [Ingress, Egress]
  ingress:
    - ports: [{port: 8080}, {port: 8081}]
  egress:
    - to:
        - namespaceSelector: {}
          podSelector:
            matchExpressions: [{key: raft.holdfast.dev/cluster, operator: Exists}]
      ports: [{port: 2379}, {port: 2381}]
    # An adopted etcd that has returned.
    - to:
        - namespaceSelector: {}
          podSelector:
            matchExpressions: [{key: statefulset.kubernetes.io/pod-name, operator: Exists}]
      ports: [{port: 2379}]
    # The usual ports of API servers, and DNS for those that are reached by name.
    - ports: [{port: 443}, {port: 6443}, {port: 8443}, {port: 53}, {port: 53, protocol: UDP}]
{{- end }}
