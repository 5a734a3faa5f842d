# Alerts for ensembles and single servers. Load the file with `rule_files` in prometheus.yml.
#
# Servers with the same labels `job` and `namespace` are one ensemble, so give each ensemble a job of its own.
# docs/operating/runbook.md says what to do about each alert. The files of a release link to it with full addresses.

groups:
  - name: tskeeper
    rules:
      - alert: TskeeperNoQuorum
        expr: |-
          group by (namespace, job) (max_over_time(quorum_size[1d]))
          and on (namespace, job) group by (namespace, job) (up)
          unless on (namespace, job) group by (namespace, job) (leader_uptime)
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: 'The ensemble {{ $labels.job }} has no leader: clients cannot write'
          runbook_url: docs/operating/runbook.md#tskeepernoquorum
      - alert: TskeeperSeveralLeaders
        expr: count by (namespace, job) (leader_uptime) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: 'The ensemble {{ $labels.job }} has {{ $value }} leaders'
          runbook_url: docs/operating/runbook.md#tskeeperseveralleaders
      - alert: TskeeperServerDown
        expr: |-
          up == 0
          and on (namespace, job) group by (namespace, job) (max_over_time(looking_count[1d]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} does not answer'
          runbook_url: docs/operating/runbook.md#tskeeperserverdown
      - alert: TskeeperNotServing
        expr: looking_count unless on (namespace, job, instance) (uptime or archive)
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} runs, but serves no clients'
          runbook_url: docs/operating/runbook.md#tskeepernotserving
      - alert: TskeeperMemberMissing
        expr: quorum_size - 1 - synced_followers > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The ensemble {{ $labels.job }} is missing {{ $value }} of its voters'
          runbook_url: docs/operating/runbook.md#tskeepermembermissing
      - alert: TskeeperArchiveBehind
        expr: max by (namespace, job, key) (archive_lag_time) > 10000
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The archive {{ $labels.key }} of the ensemble {{ $labels.job }} is absent or behind'
          runbook_url: docs/operating/runbook.md#tskeeperarchivebehind
      - alert: TskeeperArchiveIncomplete
        expr: max by (namespace, job, key) (archive_gaps) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: 'The archive {{ $labels.key }} of the ensemble {{ $labels.job }} has lost moments within its retention'
          runbook_url: docs/operating/runbook.md#tskeeperarchiveincomplete
      - alert: TskeeperManyElections
        expr: increase(looking_count[30m]) > 3
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} lost its leader {{ $value | humanize }} times in half an hour'
          runbook_url: docs/operating/runbook.md#tskeepermanyelections
      - alert: TskeeperDiskFull
        expr: disk_free_bytes < 268435456
        labels:
          severity: critical
        annotations:
          summary: 'The server {{ $labels.instance }} has {{ $value | humanize1024 }}B left for its {{ $labels.key }} directory and will stop soon'
          runbook_url: docs/operating/runbook.md#tskeeperdiskfull
      - alert: TskeeperDiskFills
        expr: |-
          disk_free_bytes < 2147483648
          or predict_linear(disk_free_bytes[6h], 2 * 86400) < 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} for its {{ $labels.key }} directory will be full soon'
          runbook_url: docs/operating/runbook.md#tskeeperdiskfills
      - alert: TskeeperDiskHangs
        expr: disk_pending_time > 10000
        labels:
          severity: critical
        annotations:
          summary: 'A disk of {{ $labels.instance }} has not answered for {{ $value | humanize }} ms'
          runbook_url: docs/operating/runbook.md#tskeeperdiskhangs
      - alert: TskeeperSlowDisk
        expr: rate(fsynctime_sum[5m]) / rate(fsynctime_count[5m]) > 50
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'The disk of {{ $labels.instance }} needs {{ $value | humanize }} ms for a sync'
          runbook_url: docs/operating/runbook.md#tskeeperslowdisk
      - alert: TskeeperSlowWrites
        expr: 'updatelatency{quantile="0.99"} > 1000'
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: 'One of a hundred writes at {{ $labels.instance }} takes {{ $value | humanize }} ms or more'
          runbook_url: docs/operating/runbook.md#tskeeperslowwrites
      - alert: TskeeperRequestsWait
        expr: outstanding_requests > 1000
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'At {{ $labels.instance }} {{ $value }} requests wait'
          runbook_url: docs/operating/runbook.md#tskeeperrequestswait
      - alert: TskeeperClientsRefused
        expr: increase(connection_rejected[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} refuses clients: they have too many connections for its settings or its limit of open files'
          runbook_url: docs/operating/runbook.md#tskeeperclientsrefused
      - alert: TskeeperMemoryFull
        expr: |-
          process_resident_memory_bytes / process_max_memory_bytes > 0.75
          and on (namespace, job, instance) looking_count
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory'
          runbook_url: docs/operating/runbook.md#tskeepermemoryfull
      - alert: TskeeperFilesFull
        expr: |-
          process_open_fds / process_max_fds > 0.85
          and on (namespace, job, instance) looking_count
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'The server {{ $labels.instance }} has {{ $value | humanizePercentage }} of its files and sockets open'
          runbook_url: docs/operating/runbook.md#tskeeperfilesfull
      - alert: TskeeperQuotaNearlyUsed
        expr: |-
          quota_bytes_usage_per_namespace / (quota_bytes_limit_per_namespace > 0) > 0.9
          or quota_count_usage_per_namespace / (quota_count_limit_per_namespace > 0) > 0.9
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: 'The nodes below /{{ $labels.key }} use {{ $value | humanizePercentage }} of their quota'
          runbook_url: docs/operating/runbook.md#tskeeperquotanearlyused
      - alert: TskeeperSequenceRunsOut
        expr: sequence_counter_max / 2147483647 >= 0.5
        labels:
          severity: warning
        annotations:
          summary: 'A sequence counter on {{ $labels.instance }} has used {{ $value | humanizePercentage }} of its range'
          runbook_url: docs/operating/runbook.md#tskeepersequencerunsout
      - alert: TskeeperCertificateExpires
        expr: certificate_expires_in_days < 30
        labels:
          severity: warning
        annotations:
          summary: 'The certificate of {{ $labels.instance }} for {{ $labels.key }} expires in {{ $value }} days'
          runbook_url: docs/operating/runbook.md#tskeepercertificateexpires
      - alert: TskeeperFilesDamaged
        expr: increase(disk_repairs_count[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} has found damaged or missing files, and repairs them'
          runbook_url: docs/operating/runbook.md#tskeeperfilesdamaged
      - alert: TskeeperDataDiffer
        # Apache's members can count harmless mismatches after a snapshot, so their count must keep growing. They lack failed_side_jobs.
        expr: increase(digest_mismatches_count[1h]) > 0 and on (job, instance) (failed_side_jobs or changes(digest_mismatches_count[1h]) > 2)
        labels:
          severity: critical
        annotations:
          summary: 'The data of {{ $labels.instance }} and its leader differ. Either may be damaged: run tskeeper doctor'
          runbook_url: docs/operating/runbook.md#tskeeperdatadiffer

  # Servers do not export these metrics. A program does, with the code in docs/using/queues.md#list-and-monitor-jobs.
  - name: tskeeper-queues
    rules:
      - alert: TskeeperQueueStuck
        # A pause does not silence it: short pauses that keep returning would then raise no alert at all.
        expr: queue_oldest_age_seconds > 3600
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: 'A job of {{ $labels.queue }} has been unfinished for {{ $value | humanizeDuration }}'
          runbook_url: docs/operating/runbook.md#tskeeperqueuestuck
      - alert: TskeeperQueuePaused
        expr: queue_paused == 1
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: 'The queue {{ $labels.queue }} has been paused for half an hour'
          runbook_url: docs/operating/runbook.md#tskeeperqueuepaused
      - alert: TskeeperQueueFailing
        # The minimum, unlike delta, also shows the failures that follow a requeue of older ones.
        expr: queue_jobs{state="failed"} - min_over_time(queue_jobs{state="failed"}[1h]) > 0
        labels:
          severity: warning
        annotations:
          summary: '{{ $value }} jobs of {{ $labels.queue }} have failed within an hour'
          runbook_url: docs/operating/runbook.md#tskeeperqueuefailing
