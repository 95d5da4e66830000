apiVersion: apps/v1
kind: StatefulSet
metadata:
  labels:
    app.kubernetes.io/instance: demo
    app.kubernetes.io/managed-by: holdfast-operator
    app.kubernetes.io/name: holdfast
    raft.holdfast.dev/cluster: demo
  name: demo
  namespace: shop
  ownerReferences:
  - apiVersion: raft.holdfast.dev/v1alpha1
    blockOwnerDeletion: true
    controller: true
    kind: RaftCluster
    name: demo
    uid: 0a1b
spec:
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    whenScaled: Retain
  podManagementPolicy: Parallel
  revisionHistoryLimit: 3
  selector:
    matchLabels:
      raft.holdfast.dev/cluster: demo
  serviceName: demo-peers
  template:
    metadata:
      annotations:
        kubectl.kubernetes.io/default-container: holdfast
        linkerd.io/inject: disabled
        raft.holdfast.dev/version: 0.1.0
      labels:
        app.kubernetes.io/instance: demo
        app.kubernetes.io/managed-by: holdfast-operator
        app.kubernetes.io/name: holdfast
        istio.io/dataplane-mode: none
        raft.holdfast.dev/cluster: demo
        sidecar.istio.io/inject: 'false'
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
          - podAffinityTerm:
              labelSelector:
                matchLabels:
                  raft.holdfast.dev/cluster: demo
              topologyKey: kubernetes.io/hostname
            weight: 100
      automountServiceAccountToken: false
      containers:
      - args:
        - --name=$(POD_NAME)
        - --data-dir=/var/lib/holdfast/data
        - --listen-client-urls=https://0.0.0.0:2379
        - --advertise-client-urls=https://$(POD_NAME).demo-peers.shop.svc:2379
        - --listen-peer-urls=https://0.0.0.0:2380
        - --initial-advertise-peer-urls=https://$(POD_NAME).demo-peers.shop.svc:2380
        - --listen-metrics-urls=http://0.0.0.0:2381
        - --initial-cluster-token=demo-shop-0a1b
        - --join=demo-0.demo-peers.shop.svc:2380,demo-1.demo-peers.shop.svc:2380,demo-2.demo-peers.shop.svc:2380,demo-3.demo-peers.shop.svc:2380,demo-4.demo-peers.shop.svc:2380,demo-5.demo-peers.shop.svc:2380,demo-6.demo-peers.shop.svc:2380,demo-7.demo-peers.shop.svc:2380,demo-8.demo-peers.shop.svc:2380
        - --heartbeat-interval=100
        - --election-timeout=1000
        - --quota-backend-bytes=2147483648
        - --snapshot-count=10000
        - --auto-compaction-mode=periodic
        - --auto-compaction-retention=1h
        - --cert-file=/etc/holdfast/client-tls/tls.crt
        - --key-file=/etc/holdfast/client-tls/tls.key
        - --trusted-ca-file=/etc/holdfast/client-tls/ca.crt
        - --client-cert-auth=true
        - --peer-cert-file=/etc/holdfast/peer-tls/tls.crt
        - --peer-key-file=/etc/holdfast/peer-tls/tls.key
        - --peer-trusted-ca-file=/etc/holdfast/peer-tls/ca.crt
        - --peer-client-cert-auth=true
        env:
        - name: POD_NAME
          valueFrom:
            fieldRef:
              fieldPath: metadata.name
        image: ghcr.io/holdfast/holdfast:0.1.0
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 6
          httpGet:
            path: /livez
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 5
        name: holdfast
        ports:
        - containerPort: 2379
          name: client
        - containerPort: 2380
          name: peer
        - containerPort: 2381
          name: metrics
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
          timeoutSeconds: 3
        resources:
          limits:
            memory: 4Gi
          requests:
            cpu: 250m
            memory: 512Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
        startupProbe:
          failureThreshold: 1800
          httpGet:
            path: /livez
            port: metrics
          periodSeconds: 1
          timeoutSeconds: 2
        terminationMessagePolicy: FallbackToLogsOnError
        volumeMounts:
        - mountPath: /var/lib/holdfast
          name: data
        - mountPath: /etc/holdfast/client-tls
          name: client-tls
          readOnly: true
        - mountPath: /etc/holdfast/peer-tls
          name: peer-tls
          readOnly: true
      enableServiceLinks: false
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: demo
      terminationGracePeriodSeconds: 30
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            raft.holdfast.dev/cluster: demo
        maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: ScheduleAnyway
      volumes:
      - name: client-tls
        projected:
          defaultMode: 288
          sources:
          - secret:
              items:
              - key: ca.crt
                path: ca.crt
              name: demo-client-ca
          - secret:
              items:
              - key: tls.crt
                path: tls.crt
              - key: tls.key
                path: tls.key
              name: demo-client-tls
      - name: peer-tls
        projected:
          defaultMode: 288
          sources:
          - secret:
              items:
              - key: ca.crt
                path: ca.crt
              name: demo-peer-ca
          - secret:
              items:
              - key: tls.crt
                path: tls.crt
              - key: tls.key
                path: tls.key
              name: demo-peer-tls
  updateStrategy:
    type: OnDelete
  volumeClaimTemplates:
  - apiVersion: v1
    kind: PersistentVolumeClaim
    metadata:
      labels:
        raft.holdfast.dev/cluster: demo
      name: data
    spec:
      accessModes:
      - ReadWriteOnce
      resources:
        requests:
          storage: 8Gi
      volumeMode: Filesystem
