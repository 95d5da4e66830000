# A store for a Kubernetes API server. Kubernetes compacts the history itself, so autoCompaction is off.
apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata:
  name: kubernetes-store
spec:
  storage:
    size: 32Gi
  server:
    quotaBytes: 8589934592
    autoCompaction:
      retention: "0"
  resources:
    requests:
      cpu: 500m
      memory: 4Gi
    limits:
      # Half of it holds the most recent values. The others are read from the volume.
      memory: 4Gi
