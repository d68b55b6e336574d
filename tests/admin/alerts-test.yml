# What promtool plays to the alerts of examples/monitoring (check_monitoring): each series, and which alerts it raises.
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: a node that serves
    interval: 1m
    input_series:
      - {series: 'up{job="chronik", instance="a"}', values: '1x60'}
      - {series: 'chronik_ready{job="chronik", instance="a"}', values: '1x60'}
      - {series: 'chronik_fenced{job="chronik", instance="a"}', values: '0x60'}
      - {series: 'chronik_wal_full{job="chronik", instance="a"}', values: '0x60'}
      - {series: 'chronik_nodes{job="chronik", instance="a"}', values: '3x60'}
      - {series: 'chronik_nodes_up{job="chronik", instance="a"}', values: '3x60'}
      - {series: 'chronik_replicas_missing{job="chronik", instance="a"}', values: '0x60'}
    promql_expr_test:
      - {expr: 'ALERTS', eval_time: 60m}
  - name: a node that is gone, as it and the others see it
    interval: 1m
    input_series:
      - {series: 'up{job="chronik", instance="a"}', values: '0x60'}
      - {series: 'chronik_nodes{job="chronik", instance="b"}', values: '3x60'}
      - {series: 'chronik_nodes_up{job="chronik", instance="b"}', values: '3 2x59'}
      - {series: 'chronik_replicas_missing{job="chronik", instance="b"}', values: '0 4x59'}
    promql_expr_test:
      - expr: 'count by (alertname, severity) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChronikDown", severity="critical"}', value: 1}
          - {labels: '{alertname="ChronikNodesDown", severity="warning"}', value: 1}
          - {labels: '{alertname="ChronikReplicasMissing", severity="warning"}', value: 1}
  - name: a copy that falls behind, one that keeps up, and a node without a store
    interval: 1m
    input_series:
      - {series: 'chronik_backup_timestamp_seconds{job="chronik", instance="a"}', values: '1x60'}
      - {series: 'chronik_backup_timestamp_seconds{job="chronik", instance="b"}', values: '1+60x60'}
      - {series: 'chronik_backup_timestamp_seconds{job="chronik", instance="c"}', values: '0x60'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChronikCopyIsOld", instance="a"}', value: 1}
  - name: a disk that is full, then slow
    interval: 1m
    input_series:
      - {series: 'chronik_ready{job="chronik", instance="a"}', values: '0x60'}
      - {series: 'chronik_fenced{job="chronik", instance="a"}', values: '0x60'}
      - {series: 'chronik_wal_full{job="chronik", instance="a"}', values: '1x60'}
      - {series: 'chronik_wal_sync_latency_seconds_bucket{job="chronik", instance="a", le="0.1"}', values: '0+50x60'}
      - {series: 'chronik_wal_sync_latency_seconds_bucket{job="chronik", instance="a", le="1"}', values: '0+60x60'}
      - {series: 'chronik_wal_sync_latency_seconds_bucket{job="chronik", instance="a", le="+Inf"}', values: '0+60x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ChronikDiskFull"}', value: 1}
          - {labels: '{alertname="ChronikSlowDisk"}', value: 1}
  - name: a disk that fills, one that stays, problems, and elections
    interval: 1m
    input_series:
      - {series: 'chronik_disk_free_bytes{job="chronik", instance="a"}', values: '300-1x60'}
      - {series: 'chronik_disk_size_bytes{job="chronik", instance="a"}', values: '1000x60'}
      - {series: 'chronik_disk_free_bytes{job="chronik", instance="b"}', values: '300x60'}
      - {series: 'chronik_disk_size_bytes{job="chronik", instance="b"}', values: '1000x60'}
      - {series: 'chronik_problems{job="chronik", instance="a", code="store-stalled", severity="error"}', values: '1x60'}
      - {series: 'chronik_problems{job="chronik", instance="a", code="partition-leaderless", severity="error"}', values: '1x60'}
      - {series: 'chronik_problems{job="chronik", instance="a", code="disk-low", severity="warning"}', values: '1x60'}
      - {series: 'chronik_partitions_leaderless{job="chronik", instance="a"}', values: '2x60'}
      - {series: 'chronik_partitions{job="chronik", instance="a"}', values: '12x60'}
      - {series: 'chronik_elections_total{job="chronik", instance="a"}', values: '0+6x60'}
    promql_expr_test:
      - expr: 'count by (alertname) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="ChronikDiskFillsUp"}', value: 1}
          - {labels: '{alertname="ChronikError"}', value: 1}
          - {labels: '{alertname="ChronikWarning"}', value: 1}
          - {labels: '{alertname="ChronikPartitionsLeaderless"}', value: 1}
          - {labels: '{alertname="ChronikElectionsRepeat"}', value: 1}
  - name: a node that keeps restarting, one that is upgraded, and one that restarts between scrapes
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="chronik", instance="a"}', values: '1x9 600x9 1200x9 1800x30'}
      - {series: 'process_start_time_seconds{job="chronik", instance="b"}', values: '1x9 600x50'}
      - {series: 'chronik_problems{instance="c", code="restart-loop", severity="warning"}', values: '0x38 1x9'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 40m
        exp_samples:
          - {labels: '{alertname="ChronikRestarts", instance="a"}', value: 1}
          - {labels: '{alertname="ChronikRestarts", instance="c"}', value: 1}
  - name: damage that was repaired, damage that stays, and new damage
    interval: 1m
    input_series:
      - {series: 'chronik_damaged_places_total{instance="a"}', values: '0 1x90'}
      - {series: 'chronik_problems{instance="b", code="data-damaged", severity="error"}', values: '1x90'}
      - {series: 'chronik_damaged_places_total{instance="c"}', values: '0x70 1x20'}
    promql_expr_test:
      - expr: 'count by (alertname, instance) (ALERTS{alertstate="firing"})'
        eval_time: 80m
        exp_samples:
          - {labels: '{alertname="ChronikDamage", instance="b"}', value: 1}
          - {labels: '{alertname="ChronikDiskCorrupts", instance="c"}', value: 1}
  - name: lags that grow, stay and shrink
    interval: 1m
    input_series:
      - {series: 'chronik_group_lag_records{group="grows"}', values: '0+10x60'}
      - {series: 'chronik_group_lag_records{group="stays"}', values: '50x60'}
      - {series: 'chronik_group_lag_records{group="shrinks"}', values: '900-10x60'}
      - {series: 'chronik_queue_backlog_records{group="dead"}', values: '0x20 499x40'}
    promql_expr_test:
      - expr: 'count by (alertname, group) (ALERTS{alertstate="firing"})'
        eval_time: 50m
        exp_samples:
          - {labels: '{alertname="ChronikGroupLags", group="grows"}', value: 1}
          - {labels: '{alertname="ChronikQueueBacklog", group="dead"}', value: 1}
  - name: a view that is paused, one that was resumed, and one that waits
    interval: 1m
    input_series:
      - {series: 'chronik_view_paused{job="chronik", instance="a", view="u"}', values: '1x60'}
      - {series: 'chronik_view_paused{job="chronik", instance="a", view="v"}', values: '1x10 0x50'}
      - {series: 'chronik_view_waiting{job="chronik", instance="a", view="w"}', values: '1x60'}
    promql_expr_test:
      - expr: 'count by (alertname, view) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChronikViewPaused", view="u"}', value: 1}
          - {labels: '{alertname="ChronikViewWaits", view="w"}', value: 1}
  - name: links
    interval: 1m
    input_series:
      - {series: 'chronik_link_partitions{job="chronik", instance="a", link="well", state="following"}', values: '6x60'}
      - {series: 'chronik_link_partitions{job="chronik", instance="a", link="well", state="waiting"}', values: '0x25 6x35'}
      - {series: 'chronik_link_lag_records{job="chronik", instance="a", link="well"}', values: '500x60'}
      - {series: 'chronik_link_records_total{job="chronik", instance="a", link="well"}', values: '0+6000x60'}
      - {series: 'chronik_link_partitions{job="chronik", instance="a", link="old", state="diverged"}', values: '1x60'}
      - {series: 'chronik_link_partitions{job="chronik", instance="a", link="old", state="waiting"}', values: '0x60'}
      - {series: 'chronik_link_problems{job="chronik", instance="a", link="old"}', values: '1x60'}
      - {series: 'chronik_link_late_records{job="chronik", instance="a", link="old"}', values: '3x60'}
      - {series: 'chronik_link_partitions{job="chronik", instance="a", link="hq", state="waiting"}', values: '1x60'}
      - {series: 'chronik_link_lag_records{job="chronik", instance="a", link="hq"}', values: '1+10x60'}
      - {series: 'chronik_link_records_total{job="chronik", instance="a", link="hq"}', values: '7x60'}
      - {series: 'chronik_link_lost_records_total{job="chronik", instance="a", link="hq"}', values: '0x20 9x40'}
    promql_expr_test:
      - expr: 'count by (alertname, link) (ALERTS{alertstate="firing"})'
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="ChronikLinkStopped", link="old"}', value: 1}
          - {labels: '{alertname="ChronikLinkWaits", link="old"}', value: 1}
          - {labels: '{alertname="ChronikLinkSourceStillWritten", link="old"}', value: 1}
          - {labels: '{alertname="ChronikLinkWaits", link="hq"}', value: 1}
          - {labels: '{alertname="ChronikLinkLags", link="hq"}', value: 1}
          - {labels: '{alertname="ChronikLinkLostRecords", link="hq"}', value: 1}
