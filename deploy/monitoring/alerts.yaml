# Prometheus alert rules for Conclave. docs/monitoring.md says what to do about each alert.
# They expect one scrape job per cluster, with "conclave" in its name. Adjust the thresholds to your workload.
groups:
  - name: conclave-cluster
    rules:
      - alert: ConclaveNodeDown
        expr: up{job=~".*conclave.*"} == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not respond."
      - alert: ConclaveNoLeader
        expr: conclave_shard_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of shard {{ $labels.shard }}."
      - alert: ConclaveShardUnderReplicated
        # A partitioned node reaches no replicas, so all nodes must agree.
        expr: min by (job, shard) (conclave_shard_under_replicated) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} has too few reachable replicas."
      - alert: ConclaveShardMoveStuck
        expr: max by (job, shard) (conclave_shard_move_seconds > bool 20 * 60) + max by (job, shard) (conclave_shard_move_blocked) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A move of a replica of shard {{ $labels.shard }} cannot begin, or does not finish."
      - alert: ConclaveZoneToleranceLost
        expr: min by (job, shard) (conclave_shard_zone_at_risk) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} would not survive the loss of a zone."
      - alert: ConclaveNoRepairCapacity
        expr: min by (job, member) (conclave_member_irreplaceable) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The other nodes could not absorb the loss of {{ $labels.member }}."
      - alert: ConclaveNodeDrained
        expr: max by (job, member) (conclave_member_drained) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is still drained."
      - alert: ConclaveMixedVersions
        expr: max by (job) (conclave_member_versions) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The members run {{ $value }} different versions."
      - alert: ConclaveNamespaceNearQuota
        expr: max by (job, ns) (conclave_namespace_used_bytes / conclave_namespace_max_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Namespace {{ $labels.ns }} uses {{ $value | humanizePercentage }} of its size quota."
      - alert: ConclaveNamespaceOverQuota
        expr: max by (job, ns) (conclave_namespace_used_bytes / conclave_namespace_max_bytes) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes are rejected, because namespace {{ $labels.ns }} is over its size quota."
      - alert: ConclaveNamespaceThrottled
        expr: sum by (job, ns) (increase(conclave_namespace_rejected_total{quota="writes"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Namespace {{ $labels.ns }} keeps exceeding its write quota."
      - alert: ConclaveFrequentElections
        expr: max by (job, shard) (max_over_time(conclave_shard_term[15m]) - min_over_time(conclave_shard_term[15m])) > 6
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} had {{ $value }} elections in 15 minutes."
      - alert: ConclaveDiskSpaceLow
        expr: conclave_disk_free_bytes < 2 * conclave_disk_least_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left."
      - alert: ConclaveNearQuota
        expr: etcd_mvcc_db_total_size_in_bytes{job=~".*conclave.*"} / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its quota."
      - alert: ConclaveNoSpace
        expr: max by (job, member) (conclave_no_space) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes are rejected, because {{ $labels.member }} is low on disk space or over its quota."
      - alert: ConclaveMemoryLow
        expr: conclave_memory_state_bytes / ignoring (part) (conclave_memory_budget_bytes{part="state"} > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its memory budget."
      - alert: ConclaveNoMemory
        expr: max by (job, member) (conclave_no_memory) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "New jobs and locks are rejected, because {{ $labels.member }} is at its memory limit."
      - alert: ConclaveConnectionsRejected
        expr: increase(conclave_client_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached its connection limit."
      - alert: ConclaveReplicasDiffer
        expr: sum by (job) (increase(conclave_corruptions_total[6h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A comparison found that the replicas differ."
      - alert: ConclaveReplicaDamaged
        expr: max by (job) (conclave_damaged_replicas) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A damaged replica has not been rebuilt."
      - alert: ConclaveReplicaRebuilt
        expr: conclave_recent_rebuilds > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rebuilt damaged data in the last 24 hours."
      - alert: ConclaveSplitBrain
        expr: conclave_has_successor == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} belongs to a cluster that --force-new-cluster has replaced."
      - alert: ConclavePeerConflict
        expr: conclave_peer_conflicts > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A peer of {{ $labels.instance }} has the wrong data, or rejects it."
      - alert: ConclaveCertificateExpires
        expr: conclave_certificate_expires_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
      - alert: ConclaveCAExpires
        expr: min by (job, port) (conclave_ca_expires_seconds) < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The CA for {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
      - alert: ConclaveBackupOverdue
        # The range covers a node that is down or replaced. Without any backup, the age is counted from
        # the earliest start of a node, which a restart does not reset.
        expr: |
          time() - (
            max by (job) (max_over_time(conclave_backup_last_success_timestamp_seconds{scope="cluster"}[7d]))
            or min by (job) (min_over_time(process_start_time_seconds{job=~".*conclave.*"}[7d]))
              and on (job) last_over_time(conclave_shard_has_leader{shard="1"}[1h])
          ) > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No cluster backup was stored for {{ $value | humanizeDuration }}."

  # Every replica reports the same values for these, so the rules take the maximum.
  - name: conclave-recipes
    rules:
      - alert: ConclaveQueueBacklog
        expr: max by (job, ns, name) (conclave_queue_oldest_ready_seconds) > 10 * 60 unless max by (job, ns, name) (conclave_queue_paused{name!=""}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A job of queue {{ $labels.name }} has waited for {{ $value | humanizeDuration }}."
      - alert: ConclaveQueueStalled
        expr: max by (job, ns, name) (conclave_queue_stalled_seconds) > 5 * 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has started no job for {{ $value | humanizeDuration }}."
      - alert: ConclaveQueuePaused
        expr: max by (job, ns, name) (conclave_queue_paused) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has been paused for an hour."
      - alert: ConclaveQueueUnattended
        expr: max by (job, ns, name) (conclave_queue_unattended) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has ready jobs and no worker."
      - alert: ConclaveDeadJobs
        expr: max by (job, ns, name) (conclave_queue_jobs{state="dead"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has {{ $value }} dead jobs."
      - alert: ConclaveLockStuck
        expr: max by (job, ns) (conclave_lock_longest_blocking_hold_seconds) > 15 * 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A lock with waiters has been held for {{ $value | humanizeDuration }}."
      - alert: ConclaveHoldsLost
        expr: max by (job, ns, kind) (increase(conclave_holds_lost_total{cause="expired"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A grant of kind {{ $labels.kind }} expired while it was held."
      - alert: ConclaveSessionsExpire
        expr: max by (job, ns) (increase(conclave_sessions_expired_total[15m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} sessions expired in 15 minutes."
      - alert: ConclaveElectionLeaderless
        expr: max by (job, ns, name) (conclave_election_leaderless) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Election {{ $labels.name }} has no leader and no candidate."
      - alert: ConclaveServiceUnavailable
        expr: max by (job, ns, name) (conclave_service_unavailable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.name }} has no serving instance."
      - alert: ConclaveScheduleMissed
        expr: time() - max by (job, ns, name) (conclave_schedule_last_missed_timestamp_seconds) < 86400
        labels: {severity: warning}
        annotations:
          summary: "Schedule {{ $labels.name }} missed a run {{ $value | humanizeDuration }} ago."
      - alert: ConclaveScheduleFailing
        expr: max by (job, ns, name) (conclave_schedule_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Schedule {{ $labels.name }} cannot add its job."
