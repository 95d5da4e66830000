{{- if .Values.enabled }}
{{- $name := printf "%s-etcd" .Release.Name }}
{{- $domain := printf "%s-headless.%s.svc.cluster.local" $name .Release.Namespace }}
{{- $scheme := empty .Values.tlsSecret | ternary "http" "https" }}
{{- $labels := dict "app.kubernetes.io/name" "etcd" "app.kubernetes.io/instance" .Release.Name | toJson }}
{{- $peers := list }}
{{- range until (int .Values.replicaCount) }}
{{- $peers = printf "%s-%d=http://%s-%d.%s:2380" $name . $name . $domain | append $peers }}
{{- end }}
{{- range list "" "-headless" }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}{{ . }}
spec:
  {{- if . }}
  clusterIP: None
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{ $labels }}
  ports:
  - {name: client, port: 2379, targetPort: client}
  - {name: peer, port: 2380, targetPort: peer}
---
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
data:
  etcd-root-password: {{ .Values.rootPassword | b64enc | quote }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
spec:
  replicas: {{ .Values.replicaCount }}
  serviceName: {{ $name }}-headless
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
    spec:
      securityContext: {runAsNonRoot: true, runAsUser: 1001, fsGroup: 1001, seccompProfile: {type: RuntimeDefault}}
      containers:
      - name: etcd
        image: {{ .Values.image }}
        securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
        ports:
        - {name: client, containerPort: 2379}
        - {name: peer, containerPort: 2380}
        readinessProbe: {httpGet: {path: /health, port: 9090}, periodSeconds: 2, timeoutSeconds: 5}
        env:
        - {name: MY_POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
        - {name: ETCD_NAME, value: $(MY_POD_NAME)}
        - {name: ETCD_DATA_DIR, value: /bitnami/etcd/data}
        - {name: ETCD_LISTEN_CLIENT_URLS, value: "{{ $scheme }}://0.0.0.0:2379"}
        - {name: ETCD_ADVERTISE_CLIENT_URLS, value: "{{ $scheme }}://$(MY_POD_NAME).{{ $domain }}:2379"}
        - {name: ETCD_LISTEN_PEER_URLS, value: "http://0.0.0.0:2380"}
        - {name: ETCD_INITIAL_ADVERTISE_PEER_URLS, value: "http://$(MY_POD_NAME).{{ $domain }}:2380"}
        - {name: ETCD_INITIAL_CLUSTER, value: {{ join "," $peers | quote }}}
        - {name: ETCD_LISTEN_METRICS_URLS, value: "http://0.0.0.0:9090"}
        - {name: ETCD_MAX_TXN_OPS, value: "256"}
        {{- if .Values.rootPassword }}
        - {name: ETCD_ROOT_PASSWORD_FILE, value: /opt/bitnami/etcd/secrets/etcd-root-password}
        {{- end }}
        {{- if .Values.tlsSecret }}
        - {name: ETCD_CERT_FILE, value: /opt/bitnami/etcd/certs/client/tls.crt}
        - {name: ETCD_KEY_FILE, value: /opt/bitnami/etcd/certs/client/tls.key}
        - {name: ETCD_TRUSTED_CA_FILE, value: /opt/bitnami/etcd/certs/client/ca.crt}
        - {name: ETCD_CLIENT_CERT_AUTH, value: "true"}
        {{- end }}
        volumeMounts:
        - {name: data, mountPath: /bitnami/etcd}
        - {name: password, mountPath: /opt/bitnami/etcd/secrets}
        - {name: certificate, mountPath: /opt/bitnami/etcd/certs/client/}
      volumes:
      - {name: password, projected: {sources: [{secret: {name: {{ $name }}}}]}}
      - {name: certificate, secret: {secretName: {{ .Values.tlsSecret | default "none" }}, optional: true}}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
{{- end }}
