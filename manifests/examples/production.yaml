# Five members on different nodes and, if possible, in different zones. Two of them may fail.
# With this PriorityClass, other pods are evicted before the members when nodes lack space.
apiVersion: scheduling.k8s.io/v1
kind: PriorityClass
metadata:
  name: raft-clusters
value: 1000000
description: Members of RaftClusters
---
apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata:
  name: production
spec:
  replicas: 5
  version: 0.2.0
  storage:
    size: 32Gi
    # Use your fastest class: each write waits for a majority of disks.
    storageClassName: fast
  server:
    quotaBytes: 8589934592
    autoCompaction:
      mode: Periodic
      retention: 8h
  resources:
    requests:
      cpu: "1"
      memory: 16Gi
    limits:
      memory: 16Gi
  scheduling:
    antiAffinity: Required
  podTemplate:
    metadata:
      labels:
        example.com/team: platform
    priorityClassName: raft-clusters
  tls:
    client:
      certManager:
        name: company-ca
        kind: ClusterIssuer
  update:
    stabilizationSeconds: 60
  repair:
    replaceAfterSeconds: 1800
