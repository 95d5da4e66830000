{{/* The name of the application. */}}
{{- define "holdfast.name" -}}
{{- default (lower .Chart.Name) .Values.nameOverride | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* The name of all namespaced objects: the release, followed by the application unless the release contains it. */}}
{{- define "holdfast.fullname" -}}
{{- if .Values.fullnameOverride -}}
{{- .Values.fullnameOverride | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- $name := include "holdfast.name" . -}}
{{- if contains $name .Release.Name -}}
{{- .Release.Name | trunc 52 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name $name | trunc 52 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}
{{- end -}}

{{/* The name of the ServiceAccount. */}}
{{- define "holdfast.account" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "holdfast.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{/* The name of cluster-wide objects. It contains the namespace, so that releases of the same name do not collide. */}}
{{- define "holdfast.outside" -}}
{{- printf "%s-%s" .Release.Namespace (include "holdfast.fullname" .) -}}
{{- end -}}

{{/* The labels that select the operator's pods. */}}
{{- define "holdfast.selector" -}}
app.kubernetes.io/name: {{ include "holdfast.name" . }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{/* The labels of all objects. */}}
{{- define "holdfast.labels" -}}
{{ include "holdfast.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/part-of: holdfast
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end -}}

{{/* The registry. With `--reuse-values` from version 0.1.0, the value is missing. */}}
{{- define "holdfast.registry" -}}
{{- .Values.registry | default "" | trimSuffix "/" -}}
{{- end -}}

{{/* The repository from which the operator's image is pulled. It is empty if the nodes must have the
image. The default of version 0.1.0, which `--reuse-values` keeps, is not ours, and does not count. */}}
{{- define "holdfast.repository" -}}
{{- if not (has .Values.image.repository (list "" "ghcr.io/holdfast/holdfast-operator")) -}}
{{- .Values.image.repository -}}
{{- else if .Values.registry -}}
{{- include "holdfast.registry" . }}/holdfast-operator
{{- end -}}
{{- end -}}

{{/* The operator's image and its pull policy. */}}
{{- define "holdfast.image" -}}
{{- $pulled := include "holdfast.repository" . -}}
{{- $repository := default "localhost/holdfast-operator" $pulled -}}
{{- $released := index .Chart.Annotations "raft.holdfast.dev/digest" -}}
{{- if and $released (not $pulled) (not (hasKey .Values "registry")) -}}
{{- fail "--reuse-values drops the registry of this release: use --reset-then-reuse-values" -}}
{{- end -}}
{{- /* A tag wins over the digest that a release has written into the chart. */ -}}
{{- if and .Values.image.digest (not (and .Values.image.tag (eq .Values.image.digest $released))) -}}
image: {{ printf "%s@%s" $repository .Values.image.digest }}
{{- else -}}
image: {{ printf "%s:%s" $repository (default .Chart.AppVersion .Values.image.tag) }}
{{- end }}
{{- if and (not $pulled) (eq .Values.image.pullPolicy "Always") }}
{{- fail "image.pullPolicy is Always, but there is no registry to pull from: set the value registry" }}
{{- end }}
imagePullPolicy: {{ $pulled | empty | ternary "Never" .Values.image.pullPolicy }}
{{- end -}}

{{/* The security context of the pods. OpenShift assigns each namespace its own range of user IDs,
and refuses the default ones. */}}
{{- define "holdfast.podSecurityContext" -}}
{{- $context := .Values.podSecurityContext -}}
{{- if .Capabilities.APIVersions.Has "security.openshift.io/v1" -}}
{{- range $id := list "runAsUser" "runAsGroup" "fsGroup" -}}
{{- if eq (toString (get $context $id)) "65532" -}}
{{- $context = omit $context $id -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end -}}
