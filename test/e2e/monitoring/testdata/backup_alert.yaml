rule_files: [../../../../deploy/monitoring/alerts.yaml]
evaluation_interval: 1h
tests:
  - interval: 1h
    input_series:
      # No backup, and a restart every hour.
      - {series: 'conclave_shard_has_leader{job="conclave-never", shard="1"}', values: '1+0x50'}
      - {series: 'process_start_time_seconds{job="conclave-never"}', values: '0+3600x50'}
      # Only namespace backups.
      - {series: 'conclave_shard_has_leader{job="conclave-partial", shard="1"}', values: '1+0x50'}
      - {series: 'process_start_time_seconds{job="conclave-partial"}', values: '0+0x50'}
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-partial", scope="namespace"}', values: '0+3600x50'}
      # A backup at 20h, confirmed to a node that is then replaced.
      - {series: 'conclave_shard_has_leader{job="conclave-replaced", shard="1"}', values: '1+0x50'}
      - {series: 'process_start_time_seconds{job="conclave-replaced"}', values: '0+0x21 79200+0x28'}
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-replaced", scope="cluster"}', values: '_x20 72000 stale'}
      - {series: 'conclave_backup_overdue_timestamp_seconds{job="conclave-replaced"}', values: '_x20 165600 stale'}
      # Regular backups.
      - {series: 'conclave_shard_has_leader{job="conclave-hourly", shard="1"}', values: '1+0x50'}
      - {series: 'process_start_time_seconds{job="conclave-hourly"}', values: '0+0x50'}
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-hourly", scope="cluster"}', values: '0+3600x50'}
      - {series: 'conclave_backup_overdue_timestamp_seconds{job="conclave-hourly"}', values: '93600+3600x50'}
      # Hourly backups that report their period, and stop at 20h.
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-stopped", scope="cluster"}', values: '0+3600x20 72000+0x29'}
      - {series: 'conclave_backup_overdue_timestamp_seconds{job="conclave-stopped"}', values: '8100+3600x20 80100+0x29'}
      # Another node has confirmed a manual backup at 19h.
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-stopped", instance="b", scope="cluster"}', values: '_x19 68400+0x30'}
      - {series: 'conclave_backup_overdue_timestamp_seconds{job="conclave-stopped", instance="b"}', values: '_x19 162000+0x30'}
      # A standby, with a Prometheus of its own.
      - {series: 'conclave_shard_has_leader{job="conclave-standby", shard="1"}', values: '1+0x50'}
      - {series: 'process_start_time_seconds{job="conclave-standby"}', values: '0+0x50'}
      - {series: 'conclave_learner_lag_seconds{job="conclave-standby"}', values: '1+0x50'}
      # Weekly backups that report their period.
      - {series: 'conclave_backup_last_success_timestamp_seconds{job="conclave-weekly", scope="cluster"}', values: '0+0x50'}
      - {series: 'conclave_backup_overdue_timestamp_seconds{job="conclave-weekly"}', values: '1210500+0x50'}
      # An application that is not a cluster.
      - {series: 'process_start_time_seconds{job="conclave-worker"}', values: '0+0x50'}
    promql_expr_test:
      - expr: count by (job) (ALERTS{alertname="ConclaveBackupOverdue", alertstate="firing"})
        eval_time: 22h
        exp_samples: []
      - expr: count by (job) (ALERTS{alertname="ConclaveBackupOverdue", alertstate="firing"})
        eval_time: 25h
        exp_samples:
          - {labels: '{job="conclave-stopped"}', value: 1}
      - expr: count by (job) (ALERTS{alertname="ConclaveBackupOverdue", alertstate="firing"})
        eval_time: 29h
        exp_samples:
          - {labels: '{job="conclave-never"}', value: 1}
          - {labels: '{job="conclave-partial"}', value: 1}
          - {labels: '{job="conclave-stopped"}', value: 1}
      - expr: count by (job) (ALERTS{alertname="ConclaveBackupOverdue", alertstate="firing"})
        eval_time: 49h
        exp_samples:
          - {labels: '{job="conclave-never"}', value: 1}
          - {labels: '{job="conclave-partial"}', value: 1}
          - {labels: '{job="conclave-stopped"}', value: 1}
          - {labels: '{job="conclave-replaced"}', value: 1}
