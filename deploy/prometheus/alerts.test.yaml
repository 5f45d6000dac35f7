# Each rule fires for the job "bad" and stays silent for the job "good".
rule_files: [alerts.yaml]
tests:
  - interval: 1m
    input_series:
      - series: 'up{job="bad",instance="a"}'
        values: 0x60
      - series: 'up{job="good",instance="a"}'
        values: 1x60
      - series: 'lockstep_has_leader{job="bad",instance="a"}'
        values: 1x2
      - series: 'lockstep_has_leader{job="good",instance="a"}'
        values: 1x60
    alert_rule_test:
      - alertname: LockstepMemberDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: a does not answer scrapes.
              description: Start the member, or check its admin port. Run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_has_quorum{job="bad",instance="a"}'
        values: 0x60
      - series: 'lockstep_has_quorum{job="good",instance="a"}'
        values: 1x60
    alert_rule_test:
      - alertname: LockstepNoQuorum
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad }
            exp_annotations:
              summary: No member reports a quorum, so writes probably fail.
              description: Start the members that are down. Run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_has_leader{job="bad",instance="a"}'
        values: 0x60
      - series: 'lockstep_has_leader{job="good",instance="a"}'
        values: 0 1x60
    alert_rule_test:
      - alertname: LockstepNoLeader
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: a knows no leader.
              description: Check the network and the certificates between the members. Run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_leader_changes_total{job="bad",instance="a"}'
        values: 0+1x60
      - series: 'lockstep_leader_changes_total{job="good",instance="a"}'
        values: 0x10 3x50
    alert_rule_test:
      - alertname: LockstepFrequentLeaderChanges
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: The leader changed more than 6 times in an hour.
              description: Check disk latency, CPU and the network.
  - interval: 1m
    input_series:
      - series: 'lockstep_lag_entries{job="bad",instance="a"}'
        values: 9000x60
      - series: 'lockstep_lag_entries{job="good",instance="a"}'
        values: 40x60
    alert_rule_test:
      - alertname: LockstepMemberBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: a is far behind the leader.
              description: Check its disk, CPU and network.
  - interval: 1m
    input_series:
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="bad",instance="a",le="0.128"}'
        values: 0x60
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="good",instance="a",le="0.128"}'
        values: 0+100x60
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="bad",instance="a",le="0.512"}'
        values: 0+100x60
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="good",instance="a",le="0.512"}'
        values: 0+100x60
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="bad",instance="a",le="+Inf"}'
        values: 0+100x60
      - series: 'etcd_disk_wal_fsync_duration_seconds_bucket{job="good",instance="a",le="+Inf"}'
        values: 0+100x60
      - series: 'lockstep_has_leader{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_has_leader{job="good",instance="a"}'
        values: 1x60
    alert_rule_test:
      - alertname: LockstepSlowDisk
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: Log writes of a take more than 250 ms.
              description: Move the data directory to a faster disk.
  - interval: 1m
    input_series:
      - series: 'lockstep_disk_available_bytes{job="bad",instance="a"}'
        values: 2000000000x60
      - series: 'lockstep_disk_available_bytes{job="good",instance="a"}'
        values: 9000000000x60
      - series: 'lockstep_live_bytes{job="bad",instance="a"}'
        values: 1000000000x60
      - series: 'lockstep_live_bytes{job="good",instance="a"}'
        values: 1000000000x60
    alert_rule_test:
      - alertname: LockstepDiskAlmostFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: The disk of a has no room to spare for a snapshot.
              description: Free space on the disk of the data directory.
  - interval: 1m
    input_series:
      - series: 'lockstep_disk_full{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_disk_full{job="good",instance="a"}'
        values: 0x60
    alert_rule_test:
      - alertname: LockstepDiskFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad, instance: a }
            exp_annotations:
              summary: The disk of a is full.
              description: Free space. The member then continues.
  - interval: 1m
    input_series:
      - series: 'lockstep_alarms{job="bad",instance="a",alarm="memory-near"}'
        values: 1x60
      - series: 'lockstep_alarms{job="good",instance="a",alarm="memory-near"}'
        values: 1x5
    alert_rule_test:
      - alertname: LockstepAlmostFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: The data uses more than 80 % of the quota or the memory limit.
              description: Delete keys, compact etcd history, or raise the limit. Run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_alarms{job="bad",instance="a",alarm="tenant-quota"}'
        values: 1x60
      - series: 'lockstep_alarms{job="good",instance="a",alarm="tenant-quota"}'
        values: 1x2
    alert_rule_test:
      - alertname: LockstepTenantAlmostFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: A tenant uses more than 90 % of its quota.
              description: Run lockstep doctor, which names the tenant.
  - interval: 1m
    input_series:
      - series: 'lockstep_out_of_space{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_out_of_space{job="good",instance="a"}'
        values: 0x60
    alert_rule_test:
      - alertname: LockstepFull
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad }
            exp_annotations:
              summary: Writes that add data are refused.
              description: Delete keys, compact etcd history, or raise the limit. Run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_alarms{job="bad",instance="a",alarm="certificate-expiry"}'
        values: 1x60
      - series: 'lockstep_alarms{job="good",instance="a",alarm="certificate-expiry"}'
        values: 1x2
    alert_rule_test:
      - alertname: LockstepAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, alarm: certificate-expiry }
            exp_annotations:
              summary: The alarm certificate-expiry is active.
              description: For the reason and the remedy, run lockstep doctor.
  - interval: 1m
    input_series:
      - series: 'lockstep_lease_expiries_total{job="bad",instance="a",protocol="etcd"}'
        values: 0+100x60
      - series: 'lockstep_lease_expiries_total{job="good",instance="a",protocol="etcd"}'
        values: 0+10x60
    alert_rule_test:
      - alertname: LockstepLeasesExpiring
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, protocol: etcd }
            exp_annotations:
              summary: More than 60 etcd leases or sessions expire each minute.
              description: Clients may be crashing or stalling. Raise the threshold if they let leases run out.
  - interval: 1m
    input_series:
      - series: 'lockstep_lock_wait_seconds_bucket{job="bad",instance="a",protocol="etcd",le="1"}'
        values: 0x60
      - series: 'lockstep_lock_wait_seconds_bucket{job="good",instance="a",protocol="etcd",le="1"}'
        values: 0+9x60
      - series: 'lockstep_lock_wait_seconds_bucket{job="bad",instance="a",protocol="etcd",le="60"}'
        values: 0+9x60
      - series: 'lockstep_lock_wait_seconds_bucket{job="good",instance="a",protocol="etcd",le="60"}'
        values: 0+9x60
      - series: 'lockstep_lock_wait_seconds_bucket{job="bad",instance="a",protocol="etcd",le="+Inf"}'
        values: 0+9x60
      - series: 'lockstep_lock_wait_seconds_bucket{job="good",instance="a",protocol="etcd",le="+Inf"}'
        values: 0+9x60
    alert_rule_test:
      - alertname: LockstepLongLockWaits
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, protocol: etcd }
            exp_annotations:
              summary: etcd clients wait more than 10 s for locks.
              description: To see who holds them, run lockstep locks.
  - interval: 1m
    input_series:
      - series: 'lockstep_lock_fenced_writes_total{job="bad",instance="a",protocol="etcd"}'
        values: 0x25 1x30
      - series: 'lockstep_lock_fenced_writes_total{job="good",instance="a",protocol="etcd"}'
        values: 1x60
    alert_rule_test:
      - alertname: LockstepFencedWrites
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: info, job: bad, protocol: etcd }
            exp_annotations:
              summary: A client of etcd wrote after it had lost its lock.
              description: The write was refused. Find out why the client paused for longer than its lease.
  - interval: 1m
    input_series:
      - series: 'lockstep_watches_behind{job="bad",instance="a"}'
        values: 3x60
      - series: 'lockstep_watches_behind{job="good",instance="a"}'
        values: 3x5 0x55
    alert_rule_test:
      - alertname: LockstepWatchesBehind
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, instance: a }
            exp_annotations:
              summary: Watches at a do not catch up.
              description: Their clients read too slowly, and compaction will cancel them.
  - interval: 1h
    input_series:
      - series: 'lockstep_last_snapshot_timestamp_seconds{job="bad",instance="a"}'
        values: 60x5 0x25
      - series: 'lockstep_last_snapshot_timestamp_seconds{job="good",instance="a"}'
        values: 0x30
      - series: 'lockstep_last_snapshot_timestamp_seconds{job="continuous",instance="a"}'
        values: 60x5 0x25
      - series: 'lockstep_backup_snapshot_timestamp_seconds{job="continuous",instance="a"}'
        values: 60x30
    alert_rule_test:
      - alertname: LockstepNoRecentSnapshot
        eval_time: 28h
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: The last snapshot is more than 26 hours old.
              description: Check the backup job. This rule is silent until the first snapshot.
  - interval: 1m
    input_series:
      - series: 'lockstep_backup_behind_seconds{job="bad",instance="a"}'
        values: 0+60x10
      - series: 'lockstep_backup_behind_seconds{job="good",instance="a"}'
        values: 4x10
    alert_rule_test:
      - alertname: LockstepBackupBehind
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad }
            exp_annotations:
              summary: The continuous backup lacks the changes of more than a minute.
              description: For the cause, run lockstep backup status.
  # Series go stale when members stop answering, and `up` too when discovery drops the target.
  - interval: 1m
    input_series:
      - series: 'lockstep_has_quorum{job="down",instance="a"}'
        values: 1x2 stale
      - series: 'up{job="down",instance="a"}'
        values: 1x2 0x1600
      - series: 'lockstep_has_quorum{job="gone",instance="a"}'
        values: 1x2 stale
      - series: 'lockstep_has_quorum{job="good",instance="a"}'
        values: 1x2 stale
      - series: 'lockstep_has_quorum{job="good",instance="b"}'
        values: 1x1600
    alert_rule_test:
      - alertname: LockstepNoQuorum
        eval_time: 5m
        exp_alerts: &down
          - exp_labels: { severity: critical, job: down }
            exp_annotations: &no-quorum
              summary: No member reports a quorum, so writes probably fail.
              description: Start the members that are down. Run lockstep doctor.
          - exp_labels: { severity: critical, job: gone }
            exp_annotations: *no-quorum
      - alertname: LockstepNoQuorum
        eval_time: 25h
        exp_alerts: *down
  # A member that crashes again and again answers every other scrape.
  - interval: 30s
    input_series:
      - series: 'lockstep_has_quorum{job="bad",instance="a"}'
        values: 0 stale 0 stale 0 stale 0 stale 0 stale
    alert_rule_test:
      - alertname: LockstepNoQuorum
        eval_time: 4m
        exp_alerts:
          - exp_labels: { severity: critical, job: bad }
            exp_annotations: *no-quorum
  # Prometheus has never reached a member.
  - interval: 1m
    input_series:
      - series: 'up{job="bad",instance="a"}'
        values: 0x10
    alert_rule_test:
      - alertname: LockstepNoQuorum
        eval_time: 5m
        exp_alerts:
          - exp_labels: { severity: critical }
            exp_annotations: *no-quorum
  - interval: 1m
    input_series:
      - series: 'lockstep_alarms{job="bad",instance="a",alarm="member-down"}'
        values: 1x60
      - series: 'lockstep_alarms{job="good",instance="a",alarm="member-down"}'
        values: 1 stale
    alert_rule_test:
      - alertname: LockstepAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, alarm: member-down }
            exp_annotations:
              summary: The alarm member-down is active.
              description: For the reason and the remedy, run lockstep doctor.
  # A restart resets the time of the last snapshot.
  - interval: 1h
    input_series:
      - series: 'lockstep_last_snapshot_timestamp_seconds{job="bad",instance="a"}'
        values: 60x1 0x60
      - series: 'lockstep_last_snapshot_timestamp_seconds{job="good",instance="a"}'
        values: 60x1 0x48 180000x10
    alert_rule_test:
      - alertname: LockstepNoRecentSnapshot
        eval_time: 54h
        exp_alerts:
          - exp_labels: { severity: warning, job: bad }
            exp_annotations:
              summary: The last snapshot is more than 26 hours old.
              description: Check the backup job. This rule is silent until the first snapshot.
  # The job "anonymous" is scraped without the series that have names.
  - interval: 1m
    input_series:
      - series: 'lockstep_job_failed{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_job_failed{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_jobs_failed{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_jobs_failed{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_job_failed{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_jobs_failed{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepJobFailed
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report has given up a run, or keeps failing.
              description: For the error, run lockstep jobs show NAME.
              runbook: docs/operations/jobs.md#a-job-has-failed
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A job has given up a run, or keeps failing.
              description: For the error, run lockstep jobs show NAME.
              runbook: docs/operations/jobs.md#a-job-has-failed
  - interval: 1m
    input_series:
      - series: 'lockstep_job_overdue{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_job_overdue{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_jobs_overdue{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_jobs_overdue{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_job_overdue{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_jobs_overdue{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepJobOverdue
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report has not begun a run that is due.
              description: For the cause, run lockstep doctor.
              runbook: docs/operations/jobs.md#a-job-does-not-run
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A job has not begun a run that is due.
              description: For the cause, run lockstep doctor.
              runbook: docs/operations/jobs.md#a-job-does-not-run
  - interval: 1m
    input_series:
      - series: 'lockstep_job_long_running{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_job_long_running{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_jobs_long_running{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_jobs_long_running{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_job_long_running{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_jobs_long_running{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepJobHung
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report runs for far longer than usual.
              description: Check its holder. To end the run, use lockstep jobs stop NAME.
              runbook: docs/operations/jobs.md#a-run-hangs
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A job runs for far longer than usual.
              description: Check its holder. To end the run, use lockstep jobs stop NAME.
              runbook: docs/operations/jobs.md#a-run-hangs
  - interval: 1m
    input_series:
      - series: 'lockstep_job_no_instance{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_job_no_instance{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_jobs_no_instance{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_jobs_no_instance{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_job_no_instance{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_jobs_no_instance{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepJobUnserved
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report has no instance.
              description: Start one before the job is due. Run lockstep doctor.
              runbook: docs/operations/jobs.md#a-job-does-not-run
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A job has no instance.
              description: Start one before the job is due. Run lockstep doctor.
              runbook: docs/operations/jobs.md#a-job-does-not-run
  - interval: 1m
    input_series:
      - series: 'lockstep_group_partitions_unheld{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_group_partitions_unheld{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_partitions_unheld{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_partitions_unheld{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_group_partitions_unheld{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_partitions_unheld{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepPartitionsUnserved
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report has partitions without a holder.
              description: For the instances and their errors, run lockstep groups.
              runbook: docs/operations/jobs.md#partitions-are-not-served
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A group has partitions without a holder.
              description: For the instances and their errors, run lockstep groups.
              runbook: docs/operations/jobs.md#partitions-are-not-served
  - interval: 1m
    input_series:
      - series: 'lockstep_group_partitions_failing{job="bad",instance="a",name="report"}'
        values: 1x60
      - series: 'lockstep_group_partitions_failing{job="bad",instance="a",name="other"}'
        values: 0x60
      - series: 'lockstep_partitions_failing{job="bad",instance="a"}'
        values: 1x60
      - series: 'lockstep_partitions_failing{job="anonymous",instance="a"}'
        values: 1x60
      - series: 'lockstep_group_partitions_failing{job="good",instance="a",name="report"}'
        values: 0x29 1x30
      - series: 'lockstep_partitions_failing{job="good",instance="a"}'
        values: 0x29 1x30
    alert_rule_test:
      - alertname: LockstepPartitionsFailing
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, name: report }
            exp_annotations:
              summary: report has partitions that fail at every instance.
              description: For the errors, run lockstep groups.
              runbook: docs/operations/jobs.md#partitions-are-not-served
          - exp_labels: { severity: warning, job: anonymous }
            exp_annotations:
              summary: A group has partitions that fail at every instance.
              description: For the errors, run lockstep groups.
              runbook: docs/operations/jobs.md#partitions-are-not-served
  - interval: 1m
    input_series:
      - series: 'lockstep_alarms{job="bad",instance="a",alarm="job-gap"}'
        values: 1x60
      - series: 'lockstep_alarms{job="good",instance="a",alarm="instance-sick"}'
        values: 1 stale
    alert_rule_test:
      - alertname: LockstepWorkAlarm
        eval_time: 30m
        exp_alerts:
          - exp_labels: { severity: warning, job: bad, alarm: job-gap }
            exp_annotations:
              summary: The alarm job-gap is active.
              description: For the job or the instance, run lockstep doctor.
              runbook: docs/operations/jobs.md
