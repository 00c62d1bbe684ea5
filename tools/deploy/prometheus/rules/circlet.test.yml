# promtool test rules circlet.test.yml
rule_files: [circlet.yml]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - series: 'circlet_host_worker_lost_timestamp_seconds{run="r", instance="c", host="b"}'
        values: '_x7 35x60'
      - series: 'circlet_workers_lost_total{run="r", instance="c", code="CIRCLET_COORDINATOR_WORKER_LOST"}'
        values: '0x6 1x60'
      - series: 'circlet_images_total{run="r", instance="c"}'
        values: '0+500x60'
      - series: 'circlet_workers_phase_seconds_total{run="r", instance="c", phase="gradients"}'
        values: '0+8x60'
      - series: 'circlet_workers_phase_seconds_total{run="r", instance="c", phase="waiting for data"}'
        values: '0+2x60'
      - series: 'circlet_workers_waiting_seconds_total{run="r", instance="c", for="data"}'
        values: '0+2x60'
      - series: 'circlet_workers_all_reduce_seconds_total{run="r", instance="c", part="hidden"}'
        values: '0+1x60'
      - series: 'circlet_workers_all_reduce_seconds_total{run="r", instance="c", part="exposed"}'
        values: '0+1x60'
      - series: 'circlet_workers_flops_total{run="r", instance="c"}'
        values: '0+500x60'
      - series: 'circlet_workers_hardware_limit_flops{run="r", instance="c"}'
        values: '400x60'
      - series: 'circlet_workers_collective_bus_bytes_total{run="r", instance="c", algorithm="ring"}'
        values: '0+1000x60'
      - series: 'circlet_workers_collective_seconds_total{run="r", instance="c", algorithm="ring"}'
        values: '0+2x60'
    promql_expr_test:
      - expr: circlet:images_per_second
        eval_time: 2m
        exp_samples: [{ labels: 'circlet:images_per_second{run="r", instance="c"}', value: 100 }]
      - expr: circlet:input_wait_share
        eval_time: 2m
        exp_samples: [{ labels: 'circlet:input_wait_share{run="r", instance="c"}', value: 0.2 }]
      - expr: circlet:overlap_share
        eval_time: 2m
        exp_samples: [{ labels: 'circlet:overlap_share{run="r", instance="c"}', value: 0.5 }]
      - expr: circlet:hardware_limit_share
        eval_time: 2m
        exp_samples: [{ labels: 'circlet:hardware_limit_share{run="r", instance="c"}', value: 0.25 }]
      - expr: round(circlet:bus_bytes_per_second, 0.5)
        eval_time: 2m
        exp_samples: [{ labels: '{run="r", instance="c", algorithm="ring"}', value: 500 }]
    alert_rule_test:
      - alertname: CircletWorkerLost
        eval_time: 20s
        exp_alerts: []
      - alertname: CircletWorkerLost
        eval_time: 1m
        exp_alerts:
          - exp_labels: { run: r, instance: c, severity: warning }
            exp_annotations:
              summary: 'r: a worker was lost in the last 5 minutes on b'
              action: The event "worker lost" in events.jsonl has the reason.
              runbook_url: ''
      - alertname: CircletInputTooSlow
        eval_time: 1m
        exp_alerts: []

  # The coordinators of these runs vanish after a minute. The value of a state is the time of its scrape.
  - interval: 5s
    external_labels: { circlet_docs: 'https://example.com/docs' }
    input_series:
      - series: 'circlet_run_state_timestamp_seconds{run="killed", instance="c", host="a", state="training"}'
        values: '0+5x12 stale'
      # Another run began from a checkpoint of "killed" while that was still training.
      - series: 'circlet_run_state_timestamp_seconds{run="fork", instance="d", state="training"}'
        values: '_x6 30+5x120'
      - series: 'circlet_run_info{run="fork", instance="d", resumed_from="killed"}'
        values: '_x6 1x120'
      - series: 'circlet_run_state_timestamp_seconds{run="finished", instance="e", state="training"}'
        values: '0+5x11 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="finished", instance="e", state="complete"}'
        values: '_x12 60 stale'
      # This run continues in its own folder on another host, and is stopped there.
      - series: 'circlet_run_state_timestamp_seconds{run="moved", instance="f", state="training"}'
        values: '0+5x12 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="moved", instance="g", state="stopped"}'
        values: '_x20 100 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="resumed", instance="h", state="failed"}'
        values: '0+5x12 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="successor", instance="h", state="complete"}'
        values: '_x20 100 stale'
      - series: 'circlet_run_info{run="successor", instance="h", resumed_from="resumed"}'
        values: '_x20 1 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="short", instance="i", state="waiting"}'
        values: '0+5x120'
      - series: 'circlet_host_workers_missing{run="short", instance="i", host="b"}'
        values: '3x60 0x60'
      - series: 'circlet_host_workers_missing{run="short", instance="i", host="c"}'
        values: '0x120'
      - series: 'circlet_workers_wanted{run="short", instance="i"}'
        values: '4x120'
      - series: 'circlet_workers_connected{run="short", instance="i"}'
        values: '1x60 4x60'
    promql_expr_test:
      - expr: count by (alertname, run) (ALERTS{alertstate="firing"})
        eval_time: 90s
        exp_samples: [{ labels: '{alertname="CircletRunFailed", run="resumed"}', value: 1 }]
      - expr: count by (alertname, run) (ALERTS)
        eval_time: 8m
        exp_samples: [{ labels: '{alertname="CircletRunDied", run="killed"}', value: 1 }]
    alert_rule_test:
      - alertname: CircletRunDied
        eval_time: 130s
        exp_alerts:
          - exp_labels: { run: killed, instance: c, host: a, state: training, severity: critical }
            exp_annotations:
              summary: 'killed: the coordinator on a stopped answering in the state "training"'
              action: Check its host, and then take the run over or resume it.
              runbook_url: https://example.com/docs/troubleshooting.md#a-run-has-died
      - alertname: CircletWorkersMissing
        eval_time: 130s
        exp_alerts:
          - exp_labels: { run: short, instance: i, severity: critical }
            exp_annotations:
              summary: 'short: the run still lacks 3 of its workers on b'
              action: Check those hosts and their logs. docs/troubleshooting.md says how the workers return under each launcher.
              runbook_url: https://example.com/docs/troubleshooting.md#workers-are-missing

  # The host of a sharded run is back at once, but the head is only re-sharded over it after five minutes.
  - interval: 1m
    input_series:
      - series: 'circlet_run_state_timestamp_seconds{run="shrunk", instance="c", state="training"}'
        values: '0+60x10'
      - series: 'circlet_workers_wanted{run="shrunk", instance="c"}'
        values: '16x10'
      - series: 'circlet_workers_connected{run="shrunk", instance="c"}'
        values: '8 16x9'
      - series: 'circlet_workers_missing{run="shrunk", instance="c"}'
        values: '8x4 0x5'
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{ labels: '{alertname="CircletWorkersMissing"}', value: 1 }]
      - expr: ALERTS
        eval_time: 6m
        exp_samples: []

  # These jobs die before and after training. The job without --run-dir on "l" only gets its name.
  - interval: 5s
    input_series:
      - series: 'circlet_run_state_timestamp_seconds{run="new run", instance="j", state="rendezvous"}'
        values: '_x24 120+5x12 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="saving", instance="k", state="stopping"}'
        values: '0+5x12 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="new run", instance="l", state="starting"}'
        values: '0+5x3 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="named", instance="l", state="training"}'
        values: '_x4 20+5x120'
    promql_expr_test:
      - expr: count by (alertname, run) (ALERTS)
        eval_time: 110s
        exp_samples: [{ labels: '{alertname="CircletRunDied", run="saving"}', value: 1 }]
      - expr: count by (alertname, state) (ALERTS{alertstate="firing"})
        eval_time: 5m
        exp_samples:
          - { labels: '{alertname="CircletRunDied", state="stopping"}', value: 1 }
          - { labels: '{alertname="CircletRunDied", state="rendezvous"}', value: 1 }

  # This Prometheus scrapes once a minute, and misses the scrape of the tenth minute.
  - interval: 1m
    input_series:
      - series: 'circlet_images_total{run="r", instance="c"}'
        values: '0+6000x9 _ 66000+6000x10'
      - series: 'circlet_workers_waiting_seconds_total{run="r", instance="c", for="data"}'
        values: '0+30x9 _ 330+30x10'
      - series: 'circlet_workers_phase_seconds_total{run="r", instance="c", phase="gradients"}'
        values: '0+60x9 _ 660+60x10'
      - series: 'circlet_workers_lost_total{run="r", instance="c", code="CIRCLET_COORDINATOR_WORKER_LOST"}'
        values: '0x9 _ 1x10'
      - series: 'circlet_batches_refused_total{run="r", instance="c"}'
        values: '0x9 _ 5x10'
    promql_expr_test:
      - expr: round(circlet:images_per_second)
        eval_time: 690s
        exp_samples: [{ labels: '{run="r", instance="c"}', value: 100 }]
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 690s
        exp_samples:
          - { labels: '{alertname="CircletInputTooSlow"}', value: 1 }
          - { labels: '{alertname="CircletNotFinite"}', value: 1 }
          - { labels: '{alertname="CircletWorkerLost"}', value: 1 }

  # Runs on --hosts, at one scrape a minute. Both are preempted after five minutes, and only one has a launcher.
  - interval: 1m
    input_series:
      - series: 'circlet_run_state_timestamp_seconds{run="kept", instance="c", host="a", state="training"}'
        values: '0+60x4 stale _x9 900+60x15'
      - series: 'circlet_run_state_timestamp_seconds{run="kept", instance="c", host="a", state="preempted"}'
        values: '_x5 300 stale'
      - series: 'circlet_launcher_connected{run="kept", instance="c"}'
        values: '1x5 stale _x8 1x15'
      - series: 'circlet_run_state_timestamp_seconds{run="alone", instance="d", host="b", state="training"}'
        values: '0+60x4 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="alone", instance="d", host="b", state="preempted"}'
        values: '_x5 300 stale'
      - series: 'circlet_launcher_connected{run="alone", instance="d"}'
        values: '1 0x4 stale'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 4m
        exp_samples:
          - labels: 'ALERTS{alertname="CircletLauncherGone", alertstate="firing", run="alone", instance="d", severity="warning"}'
            value: 1
      - expr: count by (alertname, run, severity) (ALERTS{alertstate="firing"})
        eval_time: 14m
        exp_samples:
          - { labels: '{alertname="CircletRunPreempted", run="kept", severity="critical"}', value: 1 }
          - { labels: '{alertname="CircletRunPreempted", run="alone", severity="critical"}', value: 1 }
          - { labels: '{alertname="CircletLauncherGone", run="alone", severity="warning"}', value: 1 }
      - expr: ALERTS{run="kept"}
        eval_time: 16m
        exp_samples: []

  # Two runs on Kubernetes are evicted after five minutes. One starts again ten minutes later, in a pod with another address.
  - interval: 1m
    input_series:
      - series: 'circlet_run_state_timestamp_seconds{run="back", instance="c", state="preempted"}'
        values: '_x5 300 stale'
      - series: 'circlet_run_state_timestamp_seconds{run="back", instance="e", state="training"}'
        values: '_x15 900+60x15'
      - series: 'circlet_run_state_timestamp_seconds{run="pending", instance="d", state="preempted"}'
        values: '_x5 300 stale'
    promql_expr_test:
      - expr: ALERTS{alertstate="firing"}
        eval_time: 14m
        exp_samples: []
      - expr: count by (alertname, run, alertstate) (ALERTS)
        eval_time: 21m
        exp_samples: [{ labels: '{alertname="CircletRunEvicted", run="pending", alertstate="firing"}', value: 1 }]

  # One run waits for its network, and the other for its images, for half of each step.
  - interval: 1m
    input_series:
      - { series: 'circlet_workers{run="link", instance="c"}', values: '8x10' }
      - { series: 'circlet_step_time_seconds_total{run="link", instance="c", part="computing"}', values: '0+30x10' }
      - { series: 'circlet_step_time_seconds_total{run="link", instance="c", part="images"}', values: '0x10' }
      - { series: 'circlet_step_time_seconds_total{run="link", instance="c", part="network"}', values: '0+30x10' }
      - { series: 'circlet_step_time_seconds_total{run="disk", instance="d", part="computing"}', values: '0+24x10' }
      - { series: 'circlet_step_time_seconds_total{run="disk", instance="d", part="images"}', values: '0+30x10' }
      - { series: 'circlet_step_time_seconds_total{run="disk", instance="d", part="network"}', values: '0+6x10' }
    promql_expr_test:
      # Like runs of an earlier release, these have no circlet_training_seconds_total.
      - expr: count(circlet:time_share == circlet:step_time_share)
        eval_time: 9m
        exp_samples: [{ labels: '{}', value: 6 }]
      - expr: round(circlet:input_wait_share, 0.5)
        eval_time: 9m
        exp_samples:
          - { labels: '{run="link", instance="c"}', value: 0 }
          - { labels: '{run="disk", instance="d"}', value: 0.5 }
      - expr: count by (run, alertname) (ALERTS{alertstate="firing"})
        eval_time: 9m
        exp_samples:
          - { labels: '{run="link", alertname="CircletNetworkTooSlow"}', value: 1 }
          - { labels: '{run="disk", alertname="CircletInputTooSlow"}', value: 1 }
