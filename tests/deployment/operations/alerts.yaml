# `promtool test rules` plays these series through the alerts. Each case ends with the alerts that fire then.

rule_files:
  - ../../../conf/monitoring/alerts.yaml

evaluation_interval: 1m

tests:
  - name: an ensemble that is well, and a server that stands alone, are silent
    interval: 1m
    input_series:
      - { series: 'up{job="zk", instance="a"}', values: '1x60' }
      - { series: 'up{job="zk", instance="b"}', values: '1x60' }
      - { series: 'up{job="single", instance="c"}', values: '1x60' }
      - { series: 'up{job="others", instance="d"}', values: '0x60' }
      - { series: 'looking_count{job="zk", instance="a"}', values: '1x60' }
      - { series: 'looking_count{job="zk", instance="b"}', values: '1x60' }
      - { series: 'looking_count{job="single", instance="c"}', values: '0x60' }
      - { series: 'uptime{job="zk", instance="a"}', values: '0+60000x60' }
      - { series: 'uptime{job="zk", instance="b"}', values: '0+60000x60' }
      - { series: 'uptime{job="single", instance="c"}', values: '0+60000x60' }
      - { series: 'quorum_size{job="zk", instance="a"}', values: '2x60' }
      - { series: 'quorum_size{job="zk", instance="b"}', values: '2x60' }
      - { series: 'synced_followers{job="zk", instance="a"}', values: '1x60' }
      - { series: 'leader_uptime{job="zk", instance="a"}', values: '0+60000x60' }
      - { series: 'disk_free_bytes{job="zk", instance="a", key="data"}', values: '50000000000x60' }
      - { series: 'fsynctime_sum{job="zk", instance="a"}', values: '0+500x60' }
      - { series: 'fsynctime_count{job="zk", instance="a"}', values: '0+100x60' }
      - { series: 'certificate_expires_in_days{job="zk", instance="a", key="clients"}', values: '90x60' }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 1h, exp_samples: [] }

  - name: without a leader the whole ensemble is an alert, and a server that died another one
    interval: 1m
    input_series:
      - { series: 'up{job="zk", instance="a"}', values: '1x30' }
      - { series: 'up{job="zk", instance="b"}', values: '1x10 0x20' }
      - { series: 'looking_count{job="zk", instance="a"}', values: '1x10 2x20' }
      - { series: 'looking_count{job="zk", instance="b"}', values: '1x10 stale' }
      - { series: 'quorum_size{job="zk", instance="a"}', values: '2x30' }
      - { series: 'uptime{job="zk", instance="a"}', values: '0+60000x10 stale' }
      - { series: 'leader_uptime{job="zk", instance="a"}', values: '0+60000x10 stale' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 25m
        exp_samples:
          - { labels: '{alertname="TskeeperNoQuorum"}', value: 1 }
          - { labels: '{alertname="TskeeperServerDown"}', value: 1 }
          - { labels: '{alertname="TskeeperNotServing"}', value: 1 }

  - name: an archive serves no clients, and only its lag is an alert
    interval: 1m
    input_series:
      - { series: 'looking_count{job="zk", instance="d"}', values: '1x60' }
      - { series: 'archive{job="zk", instance="d"}', values: '1x60' }
      - { series: 'archive_lag_time{job="zk", instance="a", key="4"}', values: '900x30 60000+60000x30' }
      - { series: 'archive_gaps{job="zk", instance="a", key="4"}', values: '0x30 1x30' }
    promql_expr_test:
      - { expr: 'ALERTS{alertstate="firing"}', eval_time: 30m, exp_samples: [] }
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - { labels: '{alertname="TskeeperArchiveBehind"}', value: 1 }
          - { labels: '{alertname="TskeeperArchiveIncomplete"}', value: 1 }

  - name: two leaders, a missing voter and many elections
    interval: 1m
    input_series:
      - { series: 'leader_uptime{job="zk", instance="a"}', values: '0+60000x60' }
      - { series: 'leader_uptime{job="zk", instance="b"}', values: '0+60000x60' }
      - { series: 'quorum_size{job="zk", instance="a"}', values: '3x60' }
      - { series: 'synced_followers{job="zk", instance="a"}', values: '1x60' }
      - { series: 'looking_count{job="zk", instance="a"}', values: '0+1x60' }
      - { series: 'uptime{job="zk", instance="a"}', values: '1x60' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="TskeeperSeveralLeaders"}', value: 1 }
          - { labels: '{alertname="TskeeperMemberMissing"}', value: 1 }
          - { labels: '{alertname="TskeeperManyElections"}', value: 1 }

  - name: what runs out is told before it is gone
    interval: 1m
    input_series:
      - { series: 'looking_count{job="zk", instance="a"}', values: '1x60' }
      - { series: 'uptime{job="zk", instance="a"}', values: '1x60' }
      - { series: 'disk_free_bytes{job="zk", instance="a", key="log"}', values: '200000000x60' }
      - { series: 'process_resident_memory_bytes{job="zk", instance="a"}', values: '9x60' }
      - { series: 'process_max_memory_bytes{job="zk", instance="a"}', values: '10x60' }
      - { series: 'process_resident_memory_bytes{job="others", instance="x"}', values: '9x60' }
      - { series: 'process_max_memory_bytes{job="others", instance="x"}', values: '10x60' }
      - { series: 'process_open_fds{job="zk", instance="a"}', values: '95x60' }
      - { series: 'process_max_fds{job="zk", instance="a"}', values: '100x60' }
      - { series: 'quota_bytes_usage_per_namespace{job="zk", instance="a", key="app"}', values: '95x60' }
      - { series: 'quota_bytes_limit_per_namespace{job="zk", instance="a", key="app"}', values: '100x60' }
      - { series: 'quota_count_usage_per_namespace{job="zk", instance="a", key="app"}', values: '95x60' }
      - { series: 'quota_count_limit_per_namespace{job="zk", instance="a", key="app"}', values: '-1x60' }
      - { series: 'sequence_counter_max{job="zk", instance="a"}', values: '1073741824x60' }
      - { series: 'sequence_counter_max{job="zk", instance="b"}', values: '0x60' }
      - { series: 'certificate_expires_in_days{job="zk", instance="a", key="servers"}', values: '12x60' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="TskeeperDiskFull"}', value: 1 }
          - { labels: '{alertname="TskeeperDiskFills"}', value: 1 }
          - { labels: '{alertname="TskeeperMemoryFull"}', value: 1 }
          - { labels: '{alertname="TskeeperFilesFull"}', value: 1 }
          - { labels: '{alertname="TskeeperQuotaNearlyUsed"}', value: 1 }
          - { labels: '{alertname="TskeeperSequenceRunsOut"}', value: 1 }
          - { labels: '{alertname="TskeeperCertificateExpires"}', value: 1 }

  - name: a repair of files is an alert for an hour
    interval: 1m
    input_series:
      - { series: 'disk_repairs_count{job="zk", instance="a"}', values: '0x80 1x20' }
      - { series: 'disk_repairs_count{job="zk", instance="b"}', values: '0x10 1x90' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 90m
        exp_samples:
          - { labels: '{alertname="TskeeperFilesDamaged", instance="a"}', value: 1 }

  - name: a disk that hangs is an alert at once, and a sync of some seconds is none
    interval: 1m
    input_series:
      - { series: 'disk_pending_time{job="zk", instance="a"}', values: '0x9 35000' }
      - { series: 'disk_pending_time{job="zk", instance="b"}', values: '4000x10' }
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 10m
        exp_samples:
          - { labels: '{alertname="TskeeperDiskHangs", instance="a"}', value: 1 }

  - name: slow disks, slow writes, a crowd of clients and data that differ
    interval: 1m
    input_series:
      - { series: 'fsynctime_sum{job="zk", instance="a"}', values: '0+6000x60' }
      - { series: 'fsynctime_count{job="zk", instance="a"}', values: '0+100x60' }
      - { series: 'updatelatency{job="zk", instance="a", quantile="0.99"}', values: '2000x60' }
      - { series: 'updatelatency{job="zk", instance="a", quantile="0.5"}', values: '2000x60' }
      - { series: 'outstanding_requests{job="zk", instance="a"}', values: '5000x60' }
      - { series: 'connection_rejected{job="zk", instance="a"}', values: '0+1x60' }
      - { series: 'digest_mismatches_count{job="zk", instance="a"}', values: '0x30 1x30' }
      - { series: 'failed_side_jobs{job="zk", instance="a"}', values: '0x60' }
      - { series: 'digest_mismatches_count{job="zk", instance="apache-after-snapshot"}', values: '0x30 4x30' }
      - { series: 'digest_mismatches_count{job="zk", instance="apache-damaged"}', values: '0+1x60' }
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - { labels: '{alertname="TskeeperSlowDisk"}', value: 1 }
          - { labels: '{alertname="TskeeperSlowWrites"}', value: 1 }
          - { labels: '{alertname="TskeeperRequestsWait"}', value: 1 }
          - { labels: '{alertname="TskeeperClientsRefused"}', value: 1 }
          - { labels: '{alertname="TskeeperDataDiffer"}', value: 2 }

  - name: a stuck, a paused and a failing queue are alerts, but a backlog, a short pause and old failures are not
    interval: 1m
    input_series:
      - { series: 'queue_oldest_age_seconds{queue="/stuck"}', values: '0+60x120' }
      - { series: 'queue_paused{queue="/stuck"}', values: '0x100 1x10 0x3 1x10' }
      - { series: 'queue_paused{queue="/paused"}', values: '0x80 1x40' }
      - { series: 'queue_jobs{queue="/failing", state="failed"}', values: '0x100 1x20' }
      - { series: 'queue_jobs{queue="/failing-after-requeue", state="failed"}', values: '50x90 0x10 2x20' }
      - { series: 'queue_oldest_age_seconds{queue="/well"}', values: '600x117 90000x2' }
      - { series: 'queue_paused{queue="/well"}', values: '0x100 1x20' }
      - { series: 'queue_jobs{queue="/well", state="waiting"}', values: '0+100x120' }
      - { series: 'queue_jobs{queue="/well", state="failed"}', values: '0x10 7x90 3x20' }
    promql_expr_test:
      - expr: 'count by (alertname, queue) (ALERTS{alertstate="firing"})'
        eval_time: 2h
        exp_samples:
          - { labels: '{alertname="TskeeperQueueStuck", queue="/stuck"}', value: 1 }
          - { labels: '{alertname="TskeeperQueuePaused", queue="/paused"}', value: 1 }
          - { labels: '{alertname="TskeeperQueueFailing", queue="/failing"}', value: 1 }
          - { labels: '{alertname="TskeeperQueueFailing", queue="/failing-after-requeue"}', value: 1 }
