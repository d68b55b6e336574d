# critical: records are refused, or soon will be. warning: look at it within the day.
groups:
  - name: chronik
    rules:
      - alert: ChronikDown
        expr: up{job="chronik"} == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'See its log, and whether the machine is up. In a cluster, the others serve on while most of the nodes are up.'
      # These two cover each code of chronik-problems(7) that has no alert of its own.
      - alert: ChronikError
        expr: chronik_problems{severity="error", code!~"fenced|disk-full|data-damaged|partition-leaderless|store-lacking|link-stopped|connections-refused"} > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.code }}'
          description: 'chronik-ctl check gives the cause and the remedy.'
      - alert: ChronikWarning
        expr: chronik_problems{severity="warning", code!~"restart-loop|node-down|under-replicated|packs-failing|upload-failing|view-paused|view-waiting|link-waiting"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has the problem {{ $labels.code }}'
          description: 'chronik-ctl check gives the cause and the remedy.'
      - alert: ChronikFenced
        expr: chronik_fenced == 1
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} accepts nothing, since a write or a sync has failed'
          description: 'See the log and the state of the disk. A restart recovers all that was acknowledged.'
      # A fenced node exits within a second, so most scrapes miss it. An embedded node does not report restart-loop.
      - alert: ChronikRestarts
        expr: changes(process_start_time_seconds{job="chronik"}[1h]) > 2 or on (instance) chronik_problems{code="restart-loop"} > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} keeps restarting'
          description: 'Read its log before each start, and dmesg. Look for failed writes and the OOM killer.'
      - alert: ChronikDiskFull
        expr: chronik_wal_full == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} has no room on its disk, and refuses records'
          description: 'Make room, or shorten the retention of large topics: chronik-ctl config set TOPIC retention.ms=1d'
      - alert: ChronikDiskFillsUp
        expr: predict_linear(chronik_disk_free_bytes[1h], 6 * 3600) < 0 and chronik_disk_free_bytes < 0.4 * chronik_disk_size_bytes
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.instance }} will be full within six hours'
          description: 'Enlarge it, or shorten the retention of large topics: chronik-ctl topic list --long'
      - alert: ChronikPartitionsLeaderless
        expr: max by (job) (chronik_partitions_leaderless) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} partitions have no leader'
          description: 'chronik-ctl check gives the cause and the remedy.'
      - alert: ChronikElectionsRepeat
        expr: sum by (job) (increase(chronik_elections_total[10m])) > max by (job) (chronik_partitions)
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Partitions keep changing their leaders'
          description: 'Look for slow disks, pauses, restarts and a bad network.'
      - alert: ChronikGroupLags
        expr: min_over_time(chronik_group_lag_records[15m]) > max_over_time(chronik_group_lag_records[15m] offset 30m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Group {{ $labels.group }} is falling behind in {{ $labels.topic }}'
          description: 'See chronik-ctl group describe GROUP. Start or add consumers, or delete a group that is unused.'
      - alert: ChronikQueueBacklog
        expr: min_over_time(chronik_queue_backlog_records[15m]) > max_over_time(chronik_queue_backlog_records[15m] offset 30m)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Queue {{ $labels.group }} is falling behind in {{ $labels.topic }}'
          description: 'See chronik-ctl group describe GROUP. Start or add workers.'
      - alert: ChronikNotReady
        expr: chronik_ready == 0 and chronik_fenced == 0 and chronik_wal_full == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} runs, and does not serve'
          description: 'It may still recover, or wait for the other nodes. Its log says for what.'
      - alert: ChronikNodesDown
        expr: max by (job) (chronik_nodes - chronik_nodes_up) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} of the nodes are down, as others see them'
          description: 'Start them again. To give up a disk that is lost for good: chronik-ctl cluster replace-node ID'
      - alert: ChronikReplicasMissing
        expr: sum by (job) (chronik_replicas_missing) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} replicas are missing, so some records are on fewer nodes than they should be'
          description: 'chronik-ctl cluster status names the partitions.'
      - alert: ChronikDamage
        expr: chronik_problems{code="data-damaged"} > 0
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has records that cannot be read, and that no replica repairs'
          description: 'chronik-ctl check names them, and gives the remedy.'
      - alert: ChronikDiskCorrupts
        expr: chronik_damaged_places_total > 0 unless chronik_damaged_places_total == chronik_damaged_places_total offset 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has found damage on its disk in the last hour'
          description: 'Check the disk. A cluster repairs its replicas by itself; chronik-ctl check lists any damage that is left.'
      - alert: ChronikPacksPaused
        expr: chronik_packs_paused == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot move records out of its write-ahead log'
          description: 'The log says why. Once the write-ahead log is full, records are refused.'
      - alert: ChronikLogIsFull
        expr: rate(chronik_wal_room_refused_total[5m]) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Producers have to wait for room in the write-ahead log of {{ $labels.instance }}'
          description: 'More comes than the disk takes. A larger wal.budget.bytes helps against peaks.'
      - alert: ChronikSlowDisk
        expr: histogram_quantile(0.99, sum by (le, instance) (rate(chronik_wal_sync_latency_seconds_bucket[10m]))) > 0.25
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'One sync in a hundred takes longer than {{ $value | humanizeDuration }} on {{ $labels.instance }}'
          description: 'Every producer waits for syncs. See what else uses the disk.'
      - alert: ChronikUploadsFail
        expr: increase(chronik_store_upload_failures_total[15m]) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} cannot put records into the object store'
          description: 'They stay on the disk until it can. To see why: chronikd store check'
      - alert: ChronikStoreLacking
        expr: chronik_store_lacking == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has another object store than its cluster, or none'
          description: 'It cannot serve old records. Its log has the reason; correct object.store.url.'
      - alert: ChronikCopyIsOld
        expr: time() - (chronik_backup_timestamp_seconds > 0) > 900
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The object store has a copy of {{ $labels.instance }} that is {{ $value | humanizeDuration }} old'
          description: 'If its disk is lost, newer records are lost too. See the log, and object.store.upload.rate.'
      - alert: ChronikTransactionHangs
        expr: max by (job, topic) (chronik_topic_transaction_wait_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: 'Readers of {{ $labels.topic }} have waited {{ $value | humanizeDuration }} for an open transaction'
          description: 'Its producer has neither committed nor aborted it, and transaction.timeout.ms is long.'
      - alert: ChronikViewPaused
        expr: max by (job, view) (chronik_view_paused) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The view {{ $labels.view }} is paused'
          description: 'SHOW VIEWS gives the reason. Resume it before its sources delete the records that it needs.'
      - alert: ChronikViewWaits
        expr: max by (job, view) (chronik_view_waiting) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The view {{ $labels.view }} cannot read or write'
          description: 'The log of its leader gives the reason.'
      - alert: ChronikLinkStopped
        expr: sum by (job, link, state) (chronik_link_partitions{state!~"starting|following|forwarding|paused|waiting"}) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'Partitions of the link {{ $labels.link }} have stopped: {{ $labels.state }}'
          description: 'chronik-ctl link status gives the reason and the remedy.'
      - alert: ChronikLinkWaits
        expr: sum by (job, link) (chronik_link_partitions{state=~"starting|waiting"} or chronik_link_problems) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The link {{ $labels.link }} cannot do all its work'
          description: 'The other side may be unreachable. chronik-ctl link status gives the reason.'
      - alert: ChronikLinkLags
        expr: sum by (job, link) (chronik_link_lag_records) > 300 * sum by (job, link) (rate(chronik_link_records_total[10m]))
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The link {{ $labels.link }} is more than five minutes behind'
          description: 'A forced promotion would lose these records, and a backlog may fill up. Check the line, paused and bytes.per.second.'
      - alert: ChronikLinkLostRecords
        expr: sum by (job, link) (increase(chronik_link_lost_records_total[1h])) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The link {{ $labels.link }} has left records out'
          description: 'The log names their offsets.'
      - alert: ChronikLinkSourceStillWritten
        expr: max by (job, link) (chronik_link_late_records) > 0
        labels: {severity: critical}
        annotations:
          summary: 'The source of the link {{ $labels.link }} has got records since the promotion'
          description: 'They are not copied. Find the producer, and move it here.'
      - alert: ChronikConnectionsRefused
        expr: increase(chronik_closed_connections_total{reason=~"connections|memory"}[10m]) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} turns clients away, for want of {{ $labels.reason }}'
          description: 'connections: see max.connections. memory: chronik_memory_refused_total tells which budget is used up.'
      - alert: ChronikFewDescriptors
        expr: process_open_fds{job="chronik"} / process_max_fds{job="chronik"} > 0.8
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of the files that it may open'
          description: 'Raise the limit of the service: LimitNOFILE, ulimit -n'
