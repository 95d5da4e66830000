set:
  metadata: {name: etcd, namespace: shop, uid: u1}
  spec:
    replicas: 2
    serviceName: etcd-headless
    selector: {matchLabels: {app: etcd}}
    volumeClaimTemplates: [{metadata: {name: data}}]
    template:
      metadata: {labels: {app: etcd}}
      spec:
        nodeSelector: {disk: ssd}
        containers:
        - name: etcd
          ports: [{name: grpc, containerPort: 2379}]
          envFrom: [{configMapRef: {name: variables}}]
          volumeMounts: [{name: files, mountPath: /files/}]
        volumes:
        - {name: files, projected: {sources: [{secret: {name: files}}]}}
sets: [{metadata: {name: etcd}}]
claims: [{metadata: {name: data-etcd-0}, spec: {storageClassName: fast}}]
services:
- metadata: {name: etcd, annotations: {team: shop}}
  spec: {selector: {app: etcd}, ports: [{port: 80, targetPort: grpc}]}
- metadata: {name: etcd-headless}
  spec: {clusterIP: None, selector: {app: etcd}, ports: [{port: 2379, targetPort: 2379}]}
- metadata: {name: etcd-metrics}
  spec: {selector: {app: etcd}, ports: [{port: 9090, targetPort: 9090}]}
