# A cluster with TLS, users and backups. `kubectl apply -f` of this directory also starts an application that writes.
# The volume claim `backups` must exist, with the access mode ReadWriteMany.
apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata:
  name: shop
spec:
  storage:
    size: 1Gi
  server:
    quotaBytes: 268435456
  resources:
    requests: {cpu: 20m, memory: 128Mi}
    limits: {memory: 512Mi}
  auth: {}
  backup:
    url: pvc://backups
  restore: {}
