{{- if .Values.crds.enabled }}
{{- $metadata := list "metadata:" }}
{{- if .Values.crds.keep }}
{{- $metadata = concat $metadata (list "  annotations:" "    helm.sh/resource-policy: keep") }}
{{- end }}
{{- $labels := include "holdfast.labels" . | indent 4 }}
{{- $metadata = concat $metadata (list "  labels:" $labels "  name:") }}
{{- range list "raftclusters" "raftbackups" "raftusers" }}
---
{{ $.Files.Get (printf "files/%s.raft.holdfast.dev.yaml" .) | replace "metadata:\n  name:" (join "\n" $metadata) }}
{{- end }}
{{- end }}
