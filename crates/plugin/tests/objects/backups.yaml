- apiVersion: raft.holdfast.dev/v1alpha1
  kind: RaftBackup
  metadata: {creationTimestamp: '2026-12-26T15:18:09Z', generation: 1, name: demo-20261226-151809, namespace: shop,
    resourceVersion: '1225', uid: 00aa3506-5539-49b5-8aac-f96f737ab43b}
  spec: {cluster: demo, keepDays: 30}
  status:
    conditions:
    - {message: the backup is stored, reason: Complete, status: 'True', type: Complete}
    - {message: status.expiresAt follows from spec.keepDays, reason: Applied, status: 'True', type: KeepDaysApplied}
    expiresAt: '2027-01-25T15:18:09Z'
    observedGeneration: 1
    revision: '2'
    sizeBytes: '656'
    snapshot: demo-20261226-151809.00aa3506
    time: '2026-12-26T15:18:09Z'
    url: pvc://backups
- apiVersion: raft.holdfast.dev/v1alpha1
  kind: RaftBackup
  metadata: {creationTimestamp: '2026-12-26T15:18:10Z', generation: 1, name: good, namespace: shop, resourceVersion: '1229',
    uid: ba3c47cd-d575-4f3e-888e-ffa9ba64c27b}
  spec: {cluster: demo, keepDays: 365}
  status:
    conditions:
    - {message: the backup is stored, reason: Complete, status: 'True', type: Complete}
    - {message: status.expiresAt follows from spec.keepDays, reason: Applied, status: 'True', type: KeepDaysApplied}
    expiresAt: '2027-12-26T15:18:10Z'
    observedGeneration: 1
    revision: '2'
    sizeBytes: '656'
    snapshot: good.ba3c47cd
    time: '2026-12-26T15:18:10Z'
    url: pvc://backups
