# The groups of the PrometheusRule. The template replaces RUNBOOKS with the URL of the runbooks.
# Members share many metrics with every etcd, such as that of the control plane. The PodMonitor gives
# theirs the labels cluster and container.
groups:
  - name: holdfast-clusters
    rules:
      - alert: HoldfastQuorumLost
        expr: |-
          holdfast_cluster_available == 0 unless on (namespace, name) holdfast_cluster_members_wanted == 0
          unless on (namespace, name) holdfast_cluster_condition{type="Available", reason="Copying"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does not serve clients'
          description: >-
            The cluster has no leader with a majority, or its Service has no ready pod.
            Writes and linearizable reads fail. No acknowledged write is lost as long as the
            volumes of the missing members exist.
          runbook_url: RUNBOOKS/HoldfastQuorumLost.md
      - alert: HoldfastNotReady
        expr: |-
          holdfast_cluster_ready == 0 and on (namespace, name) holdfast_cluster_available == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'RaftCluster {{ $labels.namespace }}/{{ $labels.name }} serves clients, but has not been ready for 15 minutes'
          description: >-
            A member is missing, or scaling or a rolling update does not finish. Meanwhile,
            the cluster tolerates fewer failures than it should.
          runbook_url: RUNBOOKS/HoldfastNotReady.md
      - alert: HoldfastStandbyBehind
        expr: |-
          min by (namespace, name) (holdfast_cluster_condition{type="Following", reason=~"NotFollowing|Behind|CutOff|CopyingAgain|Parted"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'standby RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does not keep up with its source'
          description: >-
            Replication from the source is slow or has stopped. If the source is lost now,
            the writes that the standby has not copied are lost too.
          runbook_url: RUNBOOKS/HoldfastStandbyBehind.md
      - alert: HoldfastMemberMissing
        expr: |-
          holdfast_cluster_voters_healthy < holdfast_cluster_voters and on (namespace, name) holdfast_cluster_available == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'members of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} do not answer'
          description: >-
            A majority still serves clients. In a cluster of three members, one more failure
            stops all writes.
          runbook_url: RUNBOOKS/HoldfastMemberMissing.md
      - alert: HoldfastOneMoreStopsWrites
        expr: |-
          holdfast_cluster_voters_healthy == holdfast_cluster_quorum and on (namespace, name) holdfast_cluster_voters > 2
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot lose another member'
          description: >-
            Only a bare majority of the voters is running. One more failure, or a planned
            restart of a node, stops all writes. The PodDisruptionBudget now refuses
            evictions.
          runbook_url: RUNBOOKS/HoldfastOneMoreStopsWrites.md
      - alert: HoldfastNoLeader
        expr: |-
          max by (namespace, cluster) (etcd_server_has_leader{cluster!="", container=~"holdfast|", job!="kube-etcd"}) == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.cluster }} has no leader'
          description: >-
            No member knows a leader, so writes and linearizable reads fail. Unlike
            HoldfastQuorumLost, this alert comes from the members' own metrics, and also
            fires if the operator is down.
          runbook_url: RUNBOOKS/HoldfastNoLeader.md
      - alert: HoldfastLeaderChangesOften
        expr: |-
          max by (namespace, cluster) (increase(
            etcd_server_leader_changes_seen_total{cluster!="", container=~"holdfast|", job!="kube-etcd"}[15m])) > 4
        labels:
          severity: warning
        annotations:
          summary: 'the leader of {{ $labels.namespace }}/{{ $labels.cluster }} changed more than four times in 15 minutes'
          description: >-
            Each election pauses writes for about one election timeout. Something delays the
            heartbeats: a slow disk, CPU throttling, or the network.
          runbook_url: RUNBOOKS/HoldfastLeaderChangesOften.md
      - alert: HoldfastSlowDisk
        expr: |-
          histogram_quantile(0.99, sum by (namespace, cluster, pod, le) (rate(
            etcd_disk_wal_fsync_duration_seconds_bucket{cluster!="", container=~"holdfast|", job!="kube-etcd"}[5m]))) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'the disk of {{ $labels.namespace }}/{{ $labels.pod }} needs {{ $value | humanizeDuration }} to sync a write'
          description: >-
            Every write waits until a majority has synced it to disk. Clients do not notice
            one slow follower, but a slow disk on the leader slows down the cluster.
          runbook_url: RUNBOOKS/HoldfastSlowDisk.md
      - alert: HoldfastQuotaNearlyUsed
        expr: |-
          max by (namespace, cluster) (
            etcd_mvcc_db_total_size_in_bytes{cluster!="", container=~"holdfast|", job!="kube-etcd"}
            / etcd_server_quota_backend_bytes) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its quota'
          description: >-
            At 100 %, writes fail with `mvcc: database space exceeded`. Reads and deletions
            still work. Writes resume when a tenth of the quota is free again.
          runbook_url: RUNBOOKS/HoldfastQuotaNearlyUsed.md
      - alert: HoldfastIndexNearlyFull
        expr: |-
          max by (namespace, cluster) (holdfast_index_bytes / holdfast_index_limit_bytes) > 0.8
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'the key index of {{ $labels.namespace }}/{{ $labels.cluster }} uses {{ $value | humanizePercentage }} of the memory that it may use'
          description: >-
            The key index holds all keys, their history and the leases, and may take a third
            of the memory limit. At 100 %, writes fail with `mvcc: database space exceeded`.
          runbook_url: RUNBOOKS/HoldfastIndexNearlyFull.md
      - alert: HoldfastBackupLate
        expr: |-
          time() - max by (namespace, cluster) (holdfast_backup_until_timestamp_seconds) > 300
          unless (
            max by (namespace, cluster) (holdfast_backup_failing) == 0
            and time() - max by (namespace, cluster) (holdfast_backup_until_timestamp_seconds) < 3 * 3600
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'the latest writes to RaftCluster {{ $labels.namespace }}/{{ $labels.cluster }} are not backed up'
          description: >-
            The leader has uploaded nothing to the backup repository for 5 minutes. Clients
            notice nothing. If all volumes are lost now, the latest writes are lost too.
          runbook_url: RUNBOOKS/HoldfastBackupLate.md
      - alert: HoldfastBackupFails
        expr: |-
          holdfast_cluster_condition{type="BackupReady", reason=~"Denied|Late|Failing"} == 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'backups of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} fail'
          description: >-
            The object store refuses the leader or does not answer. Unlike
            HoldfastBackupLate, this alert also fires if no backup has ever been stored, or
            if only full backups fail.
          runbook_url: RUNBOOKS/HoldfastBackupFails.md
      - alert: HoldfastBackupNotRestorable
        expr: |-
          holdfast_cluster_condition{type="BackupReady", reason="NotRestorable"} == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'the backups of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot be restored'
          description: >-
            The last rehearsal (a test restore) has failed, or the encryption key is gone.
            The cluster serves as usual, but its backups may be useless in a disaster.
          runbook_url: RUNBOOKS/HoldfastBackupNotRestorable.md
      - alert: HoldfastRehearsalOld
        expr: |-
          time() - holdfast_cluster_rehearsal_timestamp_seconds > 21 * 24 * 3600
          unless on (namespace, name) (holdfast_cluster_rehearsals_off or holdfast_cluster_members_wanted == 0)
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'the backups of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} have not passed a rehearsal for three weeks'
          description: >-
            Rehearsals (test restores) do not start or do not finish, so nobody knows
            whether the backups can be restored.
          runbook_url: RUNBOOKS/HoldfastRehearsalOld.md
      - alert: HoldfastRehearsalMissing
        expr: |-
          max by (namespace, name) (max_over_time(holdfast_cluster_condition{type="BackupReady"}[1h]))
          unless on (namespace, name) (
            max_over_time(holdfast_cluster_rehearsal_timestamp_seconds[1h])
            or holdfast_cluster_rehearsals_off or holdfast_cluster_members_wanted == 0
          )
        for: 8d
        labels:
          severity: warning
        annotations:
          summary: 'the backups of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} have never passed a rehearsal'
          description: >-
            The cluster has had backups for more than a week, and no rehearsal (test
            restore) has succeeded, so nobody knows whether they can be restored.
          runbook_url: RUNBOOKS/HoldfastRehearsalMissing.md
      - alert: HoldfastRehearsalBlocked
        expr: |-
          holdfast_cluster_condition{type="BackupReady", reason="RehearsalBlocked"} == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'the rehearsal of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot run'
          description: >-
            The Job that tests a restore of the backups does not start or does not finish.
            The Job of `kubectl raft revert` would probably not start either.
          runbook_url: RUNBOOKS/HoldfastRehearsalBlocked.md
      - alert: HoldfastBackupsNotRestored
        expr: |-
          holdfast_cluster_condition{type="Restored", reason=~"OtherBackups|RestoreFailed|Unsupported"} == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'RaftCluster {{ $labels.namespace }}/{{ $labels.name }} does not have the data of its backups'
          description: >-
            A restore keeps failing, or the cluster started empty although its backup path
            holds backups with keys. Clients may be working with an empty store.
          runbook_url: RUNBOOKS/HoldfastBackupsNotRestored.md
      - alert: HoldfastBackupGap
        expr: |-
          max by (namespace, cluster) (holdfast_backup_ranges) > 1
          and on (namespace, cluster)
            time() - max by (namespace, cluster) (holdfast_backup_since_timestamp_seconds) < 3600
          or max by (namespace, cluster) (holdfast_backup_recent_loss) == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'the backups of RaftCluster {{ $labels.namespace }}/{{ $labels.cluster }} have a new gap'
          description: >-
            Point-in-time recovery is impossible for a range of time: files have vanished
            from the repository, or changes were compacted before they were uploaded.
            Backups continue from a new full backup.
          runbook_url: RUNBOOKS/HoldfastBackupGap.md
      - alert: HoldfastBackupClockWrong
        expr: |-
          max by (namespace, cluster) (abs(holdfast_backup_clock_offset_seconds)) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'the clocks of RaftCluster {{ $labels.namespace }}/{{ $labels.cluster }} and its object store differ'
          description: >-
            While the clocks differ, the leader deletes no expired backups, and new backups
            may have wrong timestamps.
          runbook_url: RUNBOOKS/HoldfastBackupClockWrong.md
      - alert: HoldfastApprovalNeeded
        expr: |-
          holdfast_cluster_condition{type="ApprovalNeeded"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'RaftCluster {{ $labels.namespace }}/{{ $labels.name }} waits for your approval'
          description: >-
            The operator is ready to recover from a lost majority, or to revert keys as you
            asked. Both can lose data, so it waits for `spec.approve`.
          runbook_url: RUNBOOKS/HoldfastApprovalNeeded.md
      - alert: HoldfastVolumeCannotGrow
        expr: |-
          holdfast_cluster_condition{type="StorageReady", reason="ResizeRefused"} == 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'a volume of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} cannot grow'
          description: >-
            Kubernetes or the storage driver refuses the requested size. The members keep
            serving on their current volumes.
          runbook_url: RUNBOOKS/HoldfastVolumeCannotGrow.md
      - alert: HoldfastChangeStalled
        expr: |-
          holdfast_cluster_condition{type="Stalled", reason!="DataLost"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'a change of RaftCluster {{ $labels.namespace }}/{{ $labels.name }} has stalled: {{ $labels.reason }}'
          description: >-
            The operator refuses the specification, or an upgrade or another operation has
            missed its deadline.
          runbook_url: RUNBOOKS/HoldfastChangeStalled.md
      - alert: HoldfastVolumeNearlyFull
        expr: |-
          max by (namespace, cluster, pod) (holdfast_volume_free_bytes / holdfast_volume_bytes) < 0.15
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'only {{ $value | humanizePercentage }} of the volume of {{ $labels.namespace }}/{{ $labels.pod }} is free'
          description: >-
            A member whose volume is full stops writing. Volumes expand automatically up to
            `spec.storage.maxSize`, which is not set or has been reached.
          runbook_url: RUNBOOKS/HoldfastVolumeNearlyFull.md
      - alert: HoldfastDiskFull
        expr: |-
          max by (namespace, cluster, pod) (holdfast_disk_full) == 1
        labels:
          severity: critical
        annotations:
          summary: 'the volume of {{ $labels.namespace }}/{{ $labels.pod }} is full'
          description: >-
            The member has no space for its files, so it refuses writes or falls behind. It
            resumes by itself when there is space again.
          runbook_url: RUNBOOKS/HoldfastDiskFull.md
      - alert: HoldfastDataDiverged
        expr: |-
          max by (namespace, cluster, pod) (holdfast_quarantined == 1 or holdfast_comparison_verdict{verdict="diverged"} == 1)
        labels:
          severity: critical
        annotations:
          summary: 'the data of {{ $labels.namespace }}/{{ $labels.pod }} has diverged from that of its cluster'
          description: >-
            The member has stopped serving clients, unless it runs with
            --compare-members=report. Until it is replaced, the cluster tolerates one
            failure less.
          runbook_url: RUNBOOKS/HoldfastDataDiverged.md
      - alert: HoldfastDataDisputed
        expr: |-
          max by (namespace, cluster, pod) (holdfast_comparison_verdict{verdict="disputed"}) == 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'the data of {{ $labels.namespace }}/{{ $labels.pod }} differs from that of other members, and no majority agrees'
          description: >-
            Holdfast cannot tell which member is right. All members keep serving, so clients
            may get different answers. Nothing is deleted.
          runbook_url: RUNBOOKS/HoldfastDataDisputed.md
      - alert: HoldfastDataNotCompared
        expr: |-
          time() - max by (namespace, cluster, pod) (holdfast_comparison_last_equal_timestamp_seconds{kind="full"} > 0 or on (namespace, cluster, pod) process_start_time_seconds{container="holdfast"}) > 3 * max by (namespace, cluster, pod) (holdfast_comparison_interval_seconds > 0)
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'no comparison has confirmed the data of {{ $labels.namespace }}/{{ $labels.pod }} for three intervals'
          description: >-
            Members regularly compare all their data. While that does not happen, a
            difference between them would go unnoticed.
          runbook_url: RUNBOOKS/HoldfastDataNotCompared.md
      - alert: HoldfastSecondLeader
        expr: |-
          max by (namespace, cluster, pod) (holdfast_second_leader) == 1
        labels:
          severity: critical
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} has evidence of a second leader'
          description: >-
            A peer contradicts committed entries, or leads in the same term. That happens
            only if a disk was rolled back or cloned. Both leaders may accept writes (a
            split brain).
          runbook_url: RUNBOOKS/HoldfastSecondLeader.md
      - alert: HoldfastSplitBrain
        expr: |-
          max by (namespace, cluster, pod) (holdfast_split_brain) == 1
        labels:
          severity: critical
        annotations:
          summary: 'split brain: {{ $labels.namespace }}/{{ $labels.pod }} has found a second cluster that serves clients'
          description: >-
            After a recovery or a restore, the old cluster has kept running or has come
            back. Both clusters accept writes until you stop one.
          runbook_url: RUNBOOKS/HoldfastSplitBrain.md
      - alert: HoldfastSourceWritesAgain
        expr: |-
          max by (namespace, cluster) (holdfast_follow_source_writes) == 1
        labels:
          severity: critical
        annotations:
          summary: 'split brain: the former source of RaftCluster {{ $labels.namespace }}/{{ $labels.cluster }} accepts writes again'
          description: >-
            The promotion of this cluster had blocked writes at its source with an alarm.
            That alarm is gone, so both clusters accept writes.
          runbook_url: RUNBOOKS/HoldfastSourceWritesAgain.md
      - alert: HoldfastMemberLags
        expr: |-
          max by (namespace, name, member) (holdfast_cluster_lag_entries) > 10000
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'member {{ $labels.member }} of {{ $labels.namespace }}/{{ $labels.name }} is {{ $value }} log entries behind'
          description: >-
            The member runs, but lags behind the leader. Its serializable reads return stale
            data, and it cannot become the leader until it has caught up.
          runbook_url: RUNBOOKS/HoldfastMemberLags.md
      - alert: HoldfastCheckpointsFail
        expr: |-
          sum by (namespace, cluster, pod) (increase(holdfast_checkpoint_failures_total[1h])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.namespace }}/{{ $labels.pod }} cannot write checkpoints'
          description: >-
            No data is lost, because the log has all writes. But the log keeps growing, and
            restarts take longer.
          runbook_url: RUNBOOKS/HoldfastCheckpointsFail.md
      - alert: HoldfastProposalsFail
        expr: |-
          sum by (namespace, cluster) (rate(
            etcd_server_proposals_failed_total{cluster!="", container=~"holdfast|", job!="kube-etcd"}[5m])) > 0.1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'writes to {{ $labels.namespace }}/{{ $labels.cluster }} fail'
          description: >-
            Members have accepted writes that were not committed in time. The clients got an
            error, and do not know whether their writes were applied.
          runbook_url: RUNBOOKS/HoldfastProposalsFail.md
      - alert: HoldfastCertificateExpires
        expr: |-
          holdfast_cluster_certificate_not_after_seconds - time() < 7 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'a certificate of {{ $labels.namespace }}/{{ $labels.name }} expires in {{ $value | humanizeDuration }}'
          description: >-
            Either the operator has failed to renew the certificate, or it comes from a
            Secret that someone else must renew. After it expires, members or clients cannot
            connect.
          runbook_url: RUNBOOKS/HoldfastCertificateExpires.md
      - alert: HoldfastCertificateUnusable
        expr: |-
          holdfast_cluster_condition{type="TLSReady", reason=~"Invalid|Missing"} == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'a certificate of {{ $labels.namespace }}/{{ $labels.name }} is missing or cannot be used'
          description: >-
            Open connections keep working. But the next pod restart or short network outage
            can stop the cluster.
          runbook_url: RUNBOOKS/HoldfastCertificateUnusable.md
      - alert: HoldfastMemberCertificateExpires
        expr: |-
          holdfast_certificate_not_after_seconds - time() < 7 * 24 * 3600
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: 'the certificate in {{ $labels.flag }} of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}'
          description: >-
            This is the certificate that the member has loaded, even if its files hold a
            newer one. After it expires, members or clients cannot connect.
          runbook_url: RUNBOOKS/HoldfastMemberCertificateExpires.md
  - name: holdfast-operator
    rules:
      - alert: HoldfastOperatorDown
        expr: |-
          absent(holdfast_operator_is_leader == 1)
          or (sum(increase(holdfast_operator_reconciles_total[10m])) == 0 and count(holdfast_cluster_ready) > 0)
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: 'no replica of the Holdfast operator is working'
          description: >-
            Clusters keep serving, but nothing is repaired, scaled or updated, and their
            status is out of date.
          runbook_url: RUNBOOKS/HoldfastOperatorDown.md
      - alert: HoldfastOperatorFails
        expr: |-
          sum by (kind) (rate(holdfast_operator_reconcile_errors_total[5m])) > 0.05
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'the Holdfast operator fails with errors of kind {{ $labels.kind }}'
          description: >-
            An operation of the operator keeps failing. The operator retries it with a
            backoff.
          runbook_url: RUNBOOKS/HoldfastOperatorFails.md
      - alert: HoldfastReconcileFails
        expr: |-
          holdfast_cluster_reconcile_failed == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'the Holdfast operator cannot manage RaftCluster {{ $labels.namespace }}/{{ $labels.name }}'
          description: >-
            The cluster keeps serving, but the operator's next step for it keeps failing, so
            nothing is repaired, scaled or updated. The events of the RaftCluster show the
            cause.
          runbook_url: RUNBOOKS/HoldfastReconcileFails.md
