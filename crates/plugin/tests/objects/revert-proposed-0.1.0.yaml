apiVersion: raft.holdfast.dev/v1alpha1
kind: RaftCluster
metadata: {creationTimestamp: '2026-12-26T15:26:03Z', generation: 2, name: demo, namespace: shop, resourceVersion: '4461',
  uid: a018bbe6-9b6b-4c7a-9447-286051648b79}
spec:
  auth: {enabled: true}
  backup:
    everyHours: 6
    keep: {daily: 0, days: 7, monthly: 0, weekly: 0}
    maxLossSeconds: 2
    rehearsal: Weekly
    url: pvc://backups
  disruptionBudget: {enabled: true}
  image:
    pullPolicy: IfNotPresent
    pullSecrets: []
    repository: ghcr.io/holdfast/holdfast
  paused: false
  podTemplate:
    metadata:
      annotations: {}
      labels: {}
    nodeSelector: {}
    tolerations: []
  progressDeadlineSeconds: 600
  repair: {enabled: true, replaceAfterSeconds: 30}
  replicas: 3
  resources:
    limits: {memory: 512Mi}
    requests: {cpu: 20m, memory: 64Mi}
  revert: {revision: '2'}
  scheduling: {antiAffinity: Required, topologyKey: kubernetes.io/hostname}
  server:
    autoCompaction: {mode: Periodic, retention: 1h}
    electionMillis: 1000
    extraArgs: []
    heartbeatMillis: 100
    quotaBytes: 268435456
    snapshotCount: 10000
  storage:
    retention: {whenDeleted: Retain, whenScaled: Delete}
    size: 1Gi
  tls:
    client: {}
    peer: {}
  update: {canarySeconds: 0, maxLearnerLagEntries: 1000, stabilizationSeconds: 1, strategy: Automatic}
  version: 0.1.0
status:
  backup: {since: '2026-12-26T15:26:11Z', snapshotBytes: '276', snapshotRevision: '1', until: '2026-12-26T15:26:12Z',
    url: 'file:///var/lib/holdfast-backups'}
  certificates: {caNotAfter: '2028-12-25T15:26:04Z', clientNotAfter: '2027-03-26T15:26:04Z', peerNotAfter: '2027-03-26T15:26:04Z'}
  clusterID: 961b45907572f881
  conditions:
  - {message: all members serve, reason: Healthy, status: 'True', type: Ready}
  - {message: a quorum follows the leader, reason: QuorumHealthy, status: 'True', type: Available}
  - {message: the cluster matches its specification, reason: Reconciled, status: 'False', type: Progressing}
  - {message: all voters serve, reason: AllMembersServe, status: 'False', type: Degraded}
  - {message: all pods match the specification, reason: AllUpdated, status: 'True', type: MembersUpdated}
  - {message: 3 of 3 voters, reason: AsRequested, status: 'True', type: ScaleComplete}
  - {message: every member has its volume, reason: Bound, status: 'True', type: StorageReady}
  - {message: certificates are valid, reason: Valid, status: 'True', type: TLSReady}
  - {message: clients must authenticate, reason: Enabled, status: 'True', type: AuthEnabled}
  - {message: 'every moment since 2026-12-26T15:26:11Z can be restored', reason: Current, status: 'True', type: BackupReady}
  - {message: all members and volumes belong to the same cluster, reason: Consistent, status: 'True', type: ClusterIDConsistent}
  - {message: the operator can continue, reason: Reconciled, status: 'False', type: Stalled}
  - {message: 'waiting for approval: 1 keys get their earlier value, 0 are deleted. To start this, set spec.approve
      to revert-2094174e', reason: WaitingForUser, status: 'True', type: ApprovalNeeded}
  leader: {memberID: 3d0a02d5d60ae0bc, name: demo-0, since: '2026-12-26T15:26:11Z', term: '2'}
  members:
  - {dataNode: node-1, lag: 0, memberID: 3d0a02d5d60ae0bc, name: demo-0, nodeName: node-1, ordinal: 0, phase: Ready,
    ready: true, role: Leader, term: '2', version: 0.1.0}
  - {dataNode: node-3, lag: 0, memberID: 60c1877ae4f9e5da, name: demo-1, nodeName: node-3, ordinal: 1, phase: Ready,
    ready: true, role: Follower, term: '2', version: 0.1.0}
  - {dataNode: node-2, lag: 0, memberID: 7d76adc8e8b302bb, name: demo-2, nodeName: node-2, ordinal: 2, phase: Ready,
    ready: true, role: Follower, term: '2', version: 0.1.0}
  observedGeneration: 2
  operatorToken: 882c632e-a63e-44be-938d-d08e97291b32
  quorum: {healthyVoters: 3, learners: 0, required: 2, summary: 2/3, voters: 3}
  ready: 3/3
  readyMembers: 3
  replicas: 3
  revert: {finished: false, id: revert-2094174e, request: 6783d798cca93db4, text: 'waiting for approval: 1 keys
      get their earlier value, 0 are deleted. To start this, set spec.approve to revert-2094174e'}
  selector: raft.holdfast.dev/cluster=demo
  summary: Healthy
  template: 2
  token: demo-shop-a018bbe6-9b6b-4c7a-9447-286051648b79
  versions: {current: 0.1.0, floor: 0.0.0, lowest: 0.1.0, target: 0.1.0}
  volumes:
    actual: {demo-0: 64Gi, demo-1: 64Gi, demo-2: 64Gi}
    desired: 1Gi
    largest: 64Gi
    storageClassName: ''
