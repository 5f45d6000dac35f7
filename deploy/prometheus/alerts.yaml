# Alert rules for Lockstep. They expect one Prometheus job for each cluster, which scrapes /metrics
# of every member's admin port. To test them: promtool test rules alerts.test.yaml
groups:
  - name: lockstep
    rules:
      - alert: LockstepMemberDown
        expr: up == 0 and on (job) max_over_time(lockstep_has_leader[1d]) >= 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not answer scrapes."
          description: Start the member, or check its admin port. Run lockstep doctor.
      # A member that is down has no series, so this looks for the absence of a quorum.
      - alert: LockstepNoQuorum
        expr: |
          (
            max by (job) (max_over_time(lockstep_has_quorum[7d]))
            unless on (job) lockstep_has_quorum == 1
          )
          or on () absent(lockstep_has_quorum)
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: No member reports a quorum, so writes probably fail.
          description: Start the members that are down. Run lockstep doctor.
      - alert: LockstepNoLeader
        expr: lockstep_has_leader == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} knows no leader."
          description: Check the network and the certificates between the members. Run lockstep doctor.
      - alert: LockstepFrequentLeaderChanges
        expr: max by (job) (increase(lockstep_leader_changes_total[1h])) > 6
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The leader changed more than 6 times in an hour.
          description: Check disk latency, CPU and the network.
      - alert: LockstepMemberBehind
        expr: lockstep_lag_entries > 5000
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} is far behind the leader."
          description: Check its disk, CPU and network.
      - alert: LockstepSlowDisk
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket[5m])) > 0.25
          and on (job, instance) lockstep_has_leader
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Log writes of {{ $labels.instance }} take more than 250 ms.
          description: Move the data directory to a faster disk.
      - alert: LockstepDiskAlmostFull
        expr: lockstep_disk_available_bytes < 2 ^ 28 + 2 * lockstep_live_bytes
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The disk of {{ $labels.instance }} has no room to spare for a snapshot.
          description: Free space on the disk of the data directory.
      - alert: LockstepDiskFull
        expr: lockstep_disk_full == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The disk of {{ $labels.instance }} is full.
          description: Free space. The member then continues.
      - alert: LockstepAlmostFull
        expr: max by (job) (lockstep_alarms{alarm=~"quota-near|memory-near"})
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The data uses more than 80 % of the quota or the memory limit.
          description: Delete keys, compact etcd history, or raise the limit. Run lockstep doctor.
      - alert: LockstepTenantAlmostFull
        expr: max by (job) (lockstep_alarms{alarm=~"tenant-quota|tenant-shared-space"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: A tenant uses more than 90 % of its quota.
          description: Run lockstep doctor, which names the tenant.
      - alert: LockstepFull
        expr: max by (job) (lockstep_out_of_space) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Writes that add data are refused.
          description: Delete keys, compact etcd history, or raise the limit. Run lockstep doctor.
      - alert: LockstepAlarm
        expr: |
          max by (job, alarm) (
            lockstep_alarms{alarm=~"member-down|damage|stalled|peer-certificate|certificate-.*|backup-.*"}
          )
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The alarm {{ $labels.alarm }} is active.
          description: For the reason and the remedy, run lockstep doctor.
      - alert: LockstepLeasesExpiring
        expr: max by (job, protocol) (rate(lockstep_lease_expiries_total[5m])) * 60 > 60
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: More than 60 {{ $labels.protocol }} leases or sessions expire each minute.
          description: Clients may be crashing or stalling. Raise the threshold if they let leases run out.
      - alert: LockstepLongLockWaits
        expr: |
          histogram_quantile(0.99,
            sum by (job, protocol, le) (rate(lockstep_lock_wait_seconds_bucket[5m]))
          ) > 10
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.protocol }} clients wait more than 10 s for locks."
          description: To see who holds them, run lockstep locks.
      - alert: LockstepFencedWrites
        expr: max by (job, protocol) (increase(lockstep_lock_fenced_writes_total[10m])) > 0
        labels: { severity: info }
        annotations:
          summary: A client of {{ $labels.protocol }} wrote after it had lost its lock.
          description: The write was refused. Find out why the client paused for longer than its lease.
      - alert: LockstepWatchesBehind
        expr: lockstep_watches_behind > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: Watches at {{ $labels.instance }} do not catch up.
          description: Their clients read too slowly, and compaction will cancel them.
      - alert: LockstepBackupBehind
        expr: max by (job) (lockstep_backup_behind_seconds) > 60
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: The continuous backup lacks the changes of more than a minute.
          description: For the cause, run lockstep backup status.
      # A restart resets the metric, so the alert sustains itself until the next snapshot.
      - alert: LockstepNoRecentSnapshot
        expr: |
          time() - max by (job) (max_over_time(lockstep_last_snapshot_timestamp_seconds[2d]))
          > 26 * 3600
          and on (job) (
            max_over_time(lockstep_last_snapshot_timestamp_seconds[2d]) > 0
            or max_over_time(ALERTS{alertname="LockstepNoRecentSnapshot"}[1h])
          )
          unless on (job) lockstep_backup_snapshot_timestamp_seconds > 0
        labels: { severity: warning }
        annotations:
          summary: The last snapshot is more than 26 hours old.
          description: Check the backup job. This rule is silent until the first snapshot.
      # A total stands in for the names if this Prometheus may not read them.
      - alert: LockstepJobFailed
        expr: |
          max by (job, name) (lockstep_job_failed) > 0
          or on (job) max by (job) (lockstep_jobs_failed) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A job" }} has given up a run, or keeps failing.'
          description: For the error, run lockstep jobs show NAME.
          runbook: docs/operations/jobs.md#a-job-has-failed
      - alert: LockstepJobOverdue
        expr: |
          max by (job, name) (lockstep_job_overdue) > 0
          or on (job) max by (job) (lockstep_jobs_overdue) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A job" }} has not begun a run that is due.'
          description: For the cause, run lockstep doctor.
          runbook: docs/operations/jobs.md#a-job-does-not-run
      - alert: LockstepJobHung
        expr: |
          max by (job, name) (lockstep_job_long_running) > 0
          or on (job) max by (job) (lockstep_jobs_long_running) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A job" }} runs for far longer than usual.'
          description: Check its holder. To end the run, use lockstep jobs stop NAME.
          runbook: docs/operations/jobs.md#a-run-hangs
      - alert: LockstepJobUnserved
        expr: |
          max by (job, name) (lockstep_job_no_instance) > 0
          or on (job) max by (job) (lockstep_jobs_no_instance) > 0
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A job" }} has no instance.'
          description: Start one before the job is due. Run lockstep doctor.
          runbook: docs/operations/jobs.md#a-job-does-not-run
      - alert: LockstepPartitionsUnserved
        expr: |
          max by (job, name) (lockstep_group_partitions_unheld) > 0
          or on (job) max by (job) (lockstep_partitions_unheld) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A group" }} has partitions without a holder.'
          description: For the instances and their errors, run lockstep groups.
          runbook: docs/operations/jobs.md#partitions-are-not-served
      - alert: LockstepPartitionsFailing
        expr: |
          max by (job, name) (lockstep_group_partitions_failing) > 0
          or on (job) max by (job) (lockstep_partitions_failing) > 0
        for: 3m
        labels: { severity: warning }
        annotations:
          summary: '{{ or $labels.name "A group" }} has partitions that fail at every instance.'
          description: For the errors, run lockstep groups.
          runbook: docs/operations/jobs.md#partitions-are-not-served
      - alert: LockstepWorkAlarm
        expr: max by (job, alarm) (lockstep_alarms{alarm=~"job-gap|instance-sick"})
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: The alarm {{ $labels.alarm }} is active.
          description: For the job or the instance, run lockstep doctor.
          runbook: docs/operations/jobs.md
