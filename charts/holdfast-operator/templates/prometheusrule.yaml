{{- with .Values.monitoring.rules }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "holdfast.fullname" $ }}
  namespace: {{ $.Release.Namespace | quote }}
  labels:
    {{- include "holdfast.labels" $ | nindent 4 }}
    {{- with .labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  {{- /* `--reuse-values` keeps the default of version 0.1.0, which is not ours. */}}
  {{- $isLinked := and .runbooks (not (hasPrefix "https://github.com/holdfast/holdfast/blob/main/" .runbooks)) }}
  {{- $link := printf "runbook_url: %s/" (trimSuffix "/" .runbooks) }}
  {{- $link = ternary $link "runbook: holdfast-operator/runbooks/" (not (empty $isLinked)) }}
  {{- $.Files.Get "files/alerts.yaml" | replace "runbook_url: RUNBOOKS/" $link | nindent 2 }}
{{- end }}
{{- end }}
