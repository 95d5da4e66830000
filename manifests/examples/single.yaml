# One member for experiments: no replication, little memory, and its volume is deleted with it.
apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata:
  name: single
spec:
  replicas: 1
  storage:
    size: 1Gi
    retention:
      whenDeleted: Delete
  server:
    # The volume should hold three times the quota, and 256Mi more.
    quotaBytes: 134217728
  resources:
    requests:
      cpu: 50m
      memory: 64Mi
    limits:
      memory: 256Mi
