{{- if and .Values.enabled .Values.preUpgradeJob.enabled }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $scheme := empty .Values.tlsSecret | ternary "http" "https" }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-pre-upgrade
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: before-hook-creation}
spec:
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: hook
        image: {{ .Values.preUpgradeJob.image }}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        args:
        {{- range until (int .Values.replicaCount) }}
        - {{ $scheme }}://{{ $name }}-{{ . }}.{{ $name }}-headless.{{ $.Release.Namespace }}.svc.cluster.local:2379
        {{- end }}
        env:
        - {name: HOOK, value: pre-upgrade}
        - {name: PASSWORD, valueFrom: {secretKeyRef: {name: {{ $name }}, key: etcd-root-password}}}
        volumeMounts: [{name: certificate, mountPath: /tls}]
      volumes:
      - {name: certificate, secret: {secretName: {{ .Values.tlsSecret | default "none" }}, optional: true}}
{{- end }}
