# Prometheus alert rules for Conclave. Each description says what to do, and `manual` names the page with the details.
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
          description: "Restart the node, or replace it."
          manual: docs/operations.md#replacing-a-node
      - alert: ConclaveNodeSlow
        expr: max by (job, member, condition) (conclave_member_unwell{condition=~"slow_.*"}) == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is much slower than the other nodes ({{ $labels.condition }})."
          description: "Check its disk, CPU or network. The other nodes lead meanwhile."
          manual: docs/unwell.md#repair-a-node
      - alert: ConclaveNodeAside
        expr: max by (job, member, condition) (conclave_member_unwell{condition!~"slow_.*"}) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} counts as failed ({{ $labels.condition }})."
          description: "Free disk space there, or check its disk and peer connections. It returns by itself."
          manual: docs/unwell.md#repair-a-node
      - alert: ConclaveStandbyBehind
        expr: conclave_learner_lag_seconds > 0.5 * 60
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The learner {{ $labels.instance }} is {{ $value }} seconds behind, so a failover would lose those writes."
          description: "Check its link to the voters, and its disk. If the voters are lost, fail over."
          manual: docs/standby.md#watch-the-lag
      - alert: ConclaveNoLeader
        expr: conclave_shard_has_leader == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} knows no leader of shard {{ $labels.shard }}."
          description: "If one node reports it, check its network. Otherwise start the other nodes, and see `conclave status`. Recovery from quorum loss is the last resort: it can lose acknowledged writes."
          manual: docs/operations.md#recovering-from-quorum-loss
      - alert: ConclaveShardUnderReplicated
        # A partitioned node reaches no replicas, so all nodes must agree.
        expr: min by (job, shard) (conclave_shard_under_replicated) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} has too few reachable replicas."
          description: "Restart or replace the failed node or, with placement, add one. `conclave shard list` shows why the shard is not repaired."
      - alert: ConclaveShardMoveStuck
        expr: max by (job, shard) (conclave_shard_move_seconds > bool 20 * 60) + max by (job, shard) (conclave_shard_move_blocked) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "A move of a replica of shard {{ $labels.shard }} cannot begin, or does not finish."
          description: "`conclave shard list` shows the move, or what blocks it. Start or add a node, or raise the limit that it names."
      - alert: ConclaveZoneToleranceLost
        expr: min by (job, shard) (conclave_shard_zone_at_risk) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} would not survive the loss of a zone."
          description: "Add or undrain a node in a third zone, or correct a `--zone`."
      - alert: ConclaveNoRepairCapacity
        expr: min by (job, member) (conclave_member_irreplaceable) == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The other nodes could not absorb the loss of {{ $labels.member }}."
          description: "Add a node, or raise the limit that `conclave status` names."
      - alert: ConclaveNodeDrained
        expr: max by (job, member) (conclave_member_drained) == 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is still drained."
          description: "Remove the member, or run `conclave member drain NAME --undo`."
      - alert: ConclaveMixedVersions
        expr: max by (job) (conclave_member_versions) > 1
        for: 6h
        labels: {severity: warning}
        annotations:
          summary: "The members run {{ $value }} different versions."
          description: "Finish the upgrade, or roll it back."
          manual: docs/upgrading.md
      - alert: ConclaveNamespaceNearQuota
        expr: max by (job, ns) (conclave_namespace_used_bytes / conclave_namespace_max_bytes) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Namespace {{ $labels.ns }} uses {{ $value | humanizePercentage }} of its size quota."
          description: "Look for a growing queue or key history, or raise the quota."
          manual: docs/tenants.md#quotas
      - alert: ConclaveNamespaceOverQuota
        expr: max by (job, ns) (conclave_namespace_used_bytes / conclave_namespace_max_bytes) > 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes are rejected, because namespace {{ $labels.ns }} is over its size quota."
          description: "Start workers, or delete keys and compact, or raise `--max-size`."
      - alert: ConclaveNamespaceThrottled
        expr: sum by (job, ns) (increase(conclave_namespace_rejected_total{quota="writes"}[5m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Namespace {{ $labels.ns }} keeps exceeding its write quota."
          description: "Find the busy client, or raise `--max-writes`."
      - alert: ConclaveFrequentElections
        expr: max by (job, shard) (max_over_time(conclave_shard_term[15m]) - min_over_time(conclave_shard_term[15m])) > 6
        labels: {severity: warning}
        annotations:
          summary: "Shard {{ $labels.shard }} had {{ $value }} elections in 15 minutes."
          description: "Check disk and network latency, and CPU throttling."
      - alert: ConclaveDiskSpaceLow
        expr: conclave_disk_free_bytes < 2 * conclave_disk_least_bytes
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value | humanize1024 }}B of disk space left."
          description: "Enlarge the disk, or compact the history."
          manual: docs/operations.md#history-compaction-and-defragmentation
      - alert: ConclaveLargeHistory
        expr: conclave_history_bytes > 2 ^ 30 and conclave_history_bytes > 3 * conclave_keys_bytes
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The key history of {{ $labels.instance }} takes {{ $value | humanize1024 }}B."
          description: "Set or shorten `--auto-compaction-retention`, or compact the history."
          manual: docs/operations.md#history-compaction-and-defragmentation
      - alert: ConclaveNearQuota
        expr: etcd_mvcc_db_total_size_in_bytes{job=~".*conclave.*"} / (etcd_server_quota_backend_bytes > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its quota."
          description: "Compact and defragment, or raise `--quota-backend-bytes`."
      - alert: ConclaveNoSpace
        expr: max by (job, member) (conclave_no_space) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Writes are rejected, because {{ $labels.member }} is low on disk space or over its quota."
          description: "Enlarge the disk or `--quota-backend-bytes`, or delete keys and compact."
          manual: docs/operations.md#recovering-from-low-disk-space
      - alert: ConclaveMemoryLow
        expr: conclave_memory_state_bytes / ignoring (part) (conclave_memory_budget_bytes{part="state"} > 0) > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The state of {{ $labels.instance }} takes {{ $value | humanizePercentage }} of its memory budget."
          description: "`conclave status` names what takes the most, and how to remove it. Or raise the memory limit."
          manual: docs/operations.md#memory
      - alert: ConclaveNoMemory
        expr: max by (job, member) (conclave_no_memory) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "New jobs are rejected, because {{ $labels.member }} is at its memory limit."
          description: "Locks stop next. `conclave status` names what takes the most, and how to remove it. Or raise the memory limit."
          manual: docs/operations.md#recovering-from-the-memory-limit
      - alert: ConclaveConnectionsRejected
        expr: increase(conclave_client_connections_refused_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has reached its connection limit."
          description: "Find the client that opens too many, or raise the descriptor limit if it is below 20,000, or the memory limit."
          manual: docs/limits.md#overload-and-backpressure
      - alert: ConclaveReplicasDiffer
        expr: sum by (job) (increase(conclave_corruptions_total[6h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "A comparison found that the replicas differ."
          description: "Check the hardware of the node that `conclave status` names, or report a bug."
      - alert: ConclaveReplicaDamaged
        expr: max by (job) (conclave_damaged_replicas) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "A damaged replica has not been rebuilt."
          description: "`conclave status` shows why the rebuild is blocked."
          manual: docs/damage.md#when-a-rebuild-is-blocked
      - alert: ConclaveReplicaRebuilt
        expr: conclave_recent_rebuilds > 0
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has rebuilt damaged data in the last 24 hours."
          description: "Check the node's disk and memory."
      - alert: ConclaveSplitBrain
        expr: conclave_has_successor == 1
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} belongs to a cluster that --force-new-cluster has replaced."
          description: "Stop the old cluster."
      - alert: ConclavePeerConflict
        expr: conclave_peer_conflicts > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A peer of {{ $labels.instance }} has the wrong data, or rejects it."
          description: "`conclave endpoint status` names the peer with the wrong data."
          manual: docs/operations.md#wrong-or-missing-data-directory
      - alert: ConclaveClockOffset
        expr: abs(conclave_clock_offset_seconds) > 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.instance }} is {{ $value | humanizeDuration }} off the cluster time."
          description: "Check the node's time synchronization."
          manual: docs/clocks.md#correcting-a-clock
      - alert: ConclaveCertificateExpires
        expr: conclave_certificate_expires_seconds < 14 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate of {{ $labels.instance }} for {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
          description: "Run `conclave cert renew`, and copy the certificate to the node."
          manual: docs/maintenance.md#renew-the-certificates
      - alert: ConclaveClientCertificateExpires
        expr: min by (job, user) (conclave_client_certificate_expires_seconds and conclave_client_certificate_renewal_due == 1)
        labels: {severity: warning}
        annotations:
          summary: "A client certificate{{ with $labels.user }} of user {{ . }}{{ end }} expires in {{ $value | humanizeDuration }}."
          description: "Run `conclave cert renew`, copy the certificate to every instance of the application, and let them reconnect. `conclave status` names the users."
          manual: docs/maintenance.md#renew-the-certificates
      - alert: ConclaveCAExpires
        expr: min by (job, port) (conclave_ca_expires_seconds) < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The CA for {{ $labels.port }} expires in {{ $value | humanizeDuration }}."
          description: "Rotate the CA."
          manual: docs/security.md#rotating-the-ca
      - alert: ConclaveIssuerKeysStale
        expr: conclave_auth_issuer_keys_age_seconds > 30 * 60
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has not fetched the keys of issuer {{ $labels.issuer }} for {{ $value | humanizeDuration }}."
          description: "Restore the node's access to the issuer before logins expire. Its log has the cause."
          manual: docs/identity.md#outages-of-the-issuer
      - alert: ConclaveBackupOverdue
        # The newest backup decides. The range covers a node that is down or replaced.
        # Without any backup, the age is counted from the earliest start of a voter, which a restart does not reset.
        expr: |
          time() - max by (job) (
            topk by (job) (1, max_over_time(conclave_backup_last_success_timestamp_seconds{scope="cluster"}[7d]))
            and on (job, instance) last_over_time(conclave_backup_overdue_timestamp_seconds[7d]) < time()
          )
          or
          time() - min by (job) (
            min_over_time(process_start_time_seconds{job=~".*conclave.*"}[7d])
            unless on (job, instance) last_over_time(conclave_learner_lag_seconds[1h])
          ) > 26 * 3600
          and on (job) last_over_time(conclave_shard_has_leader{shard="1"}[1h])
          unless on (job) last_over_time(conclave_backup_last_success_timestamp_seconds{scope="cluster"}[7d])
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No cluster backup was stored for {{ $value | humanizeDuration }}."
          description: "Check the job that runs `conclave snapshot save --all` and its off-site copy, or create one. A piped backup needs `snapshot status --confirm`."
          manual: docs/backup.md#scheduled-backups-and-retention

  # Every replica reports the same values for these, so the rules take the maximum.
  - name: conclave-recipes
    rules:
      - alert: ConclaveQueueBacklog
        expr: max by (job, ns, name) (conclave_queue_oldest_ready_seconds) > 10 * 60 unless max by (job, ns, name) (conclave_queue_paused{name!=""}) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A job of queue {{ $labels.name }} has waited for {{ $value | humanizeDuration }}."
          description: "Add workers, raise the queue's limits, or find out why the workers are slow."
      - alert: ConclaveQueueStalled
        expr: max by (job, ns, name) (conclave_queue_stalled_seconds) > 5 * 60
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has started no job for {{ $value | humanizeDuration }}."
          description: "Retry the job that `conclave why QUEUE` shows, and set a time limit."
          manual: docs/recipes/queue.md#jobs-that-hang
      - alert: ConclaveQueuePaused
        expr: max by (job, ns, name) (conclave_queue_paused) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has been paused for an hour."
          description: "Resume the queue once the reason for its pause is gone."
      - alert: ConclaveQueueUnattended
        expr: max by (job, ns, name) (conclave_queue_unattended) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has ready jobs and no worker."
          description: "Start the workers. If they are running, check whether their handlers hang."
      - alert: ConclaveOutboxStopped
        expr: max by (job, ns, name) (conclave_outbox_stopped) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Outbox {{ $labels.name }} has no working relay."
          description: "Start a relay, or correct the error that `conclave status` shows. For a retired outbox, run `conclave outbox forget NAME -n NAMESPACE`."
          manual: docs/outbox.md#monitor-the-relay
      - alert: ConclaveOutboxBehind
        expr: max by (job, ns, name) (conclave_outbox_oldest_row_seconds) > 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A row of outbox {{ $labels.name }} has waited {{ $value | humanizeDuration }}."
          description: "Look in the relay's log for a queue that is full, or that it may not write to."
          manual: docs/outbox.md#failures
      - alert: ConclaveOutboxRejectedRows
        expr: max by (job, ns, name) (conclave_outbox_rejected_rows) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Outbox {{ $labels.name }} has {{ $value }} rows that are not valid jobs."
          description: "Delete the rows of `conclave_outbox` that have an `error`, or correct them and set it to `NULL`."
          manual: docs/outbox.md#failures
      - alert: ConclaveDeadJobs
        # The count is compared with its minimum of the last hour, or with 0 for a series that is newer than that.
        expr: |
          max by (job, ns, name) (conclave_queue_jobs{state="dead"}) - (
            max by (job, ns, name) (min_over_time(conclave_queue_jobs{state="dead"}[1h]))
              and max by (job, ns, name) (last_over_time(conclave_queue_jobs{state="dead"}[1h] offset 1h))
            or 0 * max by (job, ns, name) (conclave_queue_jobs{state="dead"})
          ) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.name }} has {{ $value }} new dead jobs."
          description: "Fix the cause that `conclave why QUEUE JOB` shows, then retry or cancel the jobs. The alert ends an hour after the last new dead job; `conclave status` also lists older ones."
          manual: docs/recipes/queue.md#dead-letter-jobs
      - alert: ConclaveLockStuck
        expr: max by (job, ns) (conclave_lock_longest_blocking_hold_seconds) > 15 * 60
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A lock with waiters has been held for {{ $value | humanizeDuration }}."
          description: "Find the lock with `conclave mutex list`, and its holder with `conclave why NAME`. A standby that always waits for a lock also fires this."
      - alert: ConclaveHoldsLost
        expr: max by (job, ns, kind) (increase(conclave_holds_lost_total{cause="expired"}[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A grant of kind {{ $labels.kind }} expired while it was held."
          description: "A holder crashed, paused or was disconnected, or a job took longer than its claim. Check its log."
      - alert: ConclaveSessionsExpire
        expr: max by (job, ns) (increase(conclave_sessions_expired_total[15m])) > 10
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanize }} sessions expired in 15 minutes."
          description: "Check the clients' network and pauses, and whether they close their sessions."
      - alert: ConclaveElectionLeaderless
        expr: max by (job, ns, name) (conclave_election_leaderless) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Election {{ $labels.name }} has no leader and no candidate."
          description: "Start a candidate. Exclude elections that end on purpose."
      - alert: ConclaveServiceUnavailable
        expr: max by (job, ns, name) (conclave_service_unavailable) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.name }} has no serving instance."
          description: "Start or undrain an instance. Exclude services that end on purpose."
      - alert: ConclaveScheduleMissed
        expr: time() - max by (job, ns, name) (conclave_schedule_last_missed_timestamp_seconds) < 86400
        labels: {severity: warning}
        annotations:
          summary: "Schedule {{ $labels.name }} missed a run {{ $value | humanizeDuration }} ago."
          description: "If the work is still needed, run `conclave schedule run NAME -n NAMESPACE`."
      - alert: ConclaveScheduleFailing
        expr: max by (job, ns, name) (conclave_schedule_failing) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Schedule {{ $labels.name }} cannot add its job."
          description: "`conclave why NAME` shows the reason."
