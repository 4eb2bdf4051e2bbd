rule_files: [../../../../deploy/monitoring/alerts.yaml]
evaluation_interval: 5m
tests:
  - interval: 5m
    input_series:
      - {series: 'conclave_queue_jobs{job="conclave", ns="a", name="old", state="dead"}', values: '7x60'}
      # A gap, as during an election, an hour before the check.
      - {series: 'conclave_queue_jobs{job="conclave", ns="a", name="gap", state="dead"}', values: '7x23 stale _ _ 7x33'}
      # The others get a dead job at 3h.
      - {series: 'conclave_queue_jobs{job="conclave", ns="a", name="more", state="dead"}', values: '7x35 8x24'}
      - {series: 'conclave_queue_jobs{job="conclave", ns="a", name="purged", state="dead"}', values: '7x33 0 0 1x24'}
      - {series: 'conclave_queue_jobs{job="conclave", ns="a", name="new", state="dead"}', values: '_x36 1x24'}
      - {series: 'conclave_history_bytes{instance="large"}', values: '2e9x60'}
      - {series: 'conclave_keys_bytes{instance="large"}', values: '1e6x60'}
      - {series: 'conclave_history_bytes{instance="many-keys"}', values: '2e9x60'}
      - {series: 'conclave_keys_bytes{instance="many-keys"}', values: '1e9x60'}
      - {series: 'conclave_history_bytes{instance="small"}', values: '1e8x60'}
      - {series: 'conclave_keys_bytes{instance="small"}', values: '1e6x60'}
    promql_expr_test:
      - expr: count by (name) (ALERTS{alertname="ConclaveDeadJobs"})
        eval_time: 3h5m
        exp_samples: &new
          - {labels: '{name="more"}', value: 1}
          - {labels: '{name="purged"}', value: 1}
          - {labels: '{name="new"}', value: 1}
      - expr: count by (name) (ALERTS{alertname="ConclaveDeadJobs", alertstate="firing"})
        eval_time: 3h30m
        exp_samples: *new
      - expr: ALERTS{alertname="ConclaveDeadJobs"}
        eval_time: 4h15m
        exp_samples: []
      - expr: count by (instance) (ALERTS{alertname="ConclaveLargeHistory", alertstate="firing"})
        eval_time: 2h
        exp_samples:
          - {labels: '{instance="large"}', value: 1}
