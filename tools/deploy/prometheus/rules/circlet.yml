# The rules need a scrape at least once a minute, which is Prometheus's default. A rate needs two scrapes in its window, so
# the windows span three minutes, in which one scrape may fail. A speed prefers a window of one minute if that has two
# scrapes, because a window that reaches back before the run's start understates the speed.
#
# docs/troubleshooting.md has a section for each alert. An alert links to that section if the external label circlet_docs
# is the URL of a site that renders the docs folder, such as your Git host.
groups:
  - name: circlet-recorded
    rules:
      - record: circlet:images_per_second
        expr: rate(circlet_images_total[1m]) or rate(circlet_images_total[3m])
      - record: circlet:steps_per_second
        expr: rate(circlet_steps_total[1m]) or rate(circlet_steps_total[3m])
      # Where the time of a step goes, without the pauses between steps. The shares add up to 1.
      - record: circlet:step_time_share
        expr: |
          rate(circlet_step_time_seconds_total[3m])
            / on (run, instance) group_left () (sum by (run, instance) (rate(circlet_step_time_seconds_total[3m])) > 0)
      # The same with validations and checkpoints, as in the log and the report. A run of an earlier release has only the steps.
      - record: circlet:time_share
        expr: |
          rate(circlet_training_seconds_total[3m])
            / on (run, instance) group_left () (sum by (run, instance) (rate(circlet_training_seconds_total[3m])) > 0)
            or on (run, instance) circlet:step_time_share
      # A run of an earlier release has only the mean wait of its workers.
      - record: circlet:input_wait_share
        expr: |
          sum by (run, instance) (circlet:step_time_share{part="images"})
            or rate(circlet_workers_waiting_seconds_total{for="data"}[3m])
              / on (run, instance) sum by (run, instance) (rate(circlet_workers_phase_seconds_total[3m]))
      # Shares of the time of all workers, 0 to 1.
      - record: circlet:phase_share
        expr: |
          rate(circlet_workers_phase_seconds_total[3m])
            / on (run, instance) group_left sum by (run, instance) (rate(circlet_workers_phase_seconds_total[3m]))
      # Of the time in which gradients are summed, that which the backward pass hides.
      - record: circlet:overlap_share
        expr: |
          rate(circlet_workers_all_reduce_seconds_total{part="hidden"}[3m])
            / on (run, instance) sum by (run, instance) (rate(circlet_workers_all_reduce_seconds_total[3m]) > 0)
      # Of what large matrix products reach on the same hardware.
      - record: circlet:hardware_limit_share
        expr: |
          (rate(circlet_workers_flops_total[1m]) or rate(circlet_workers_flops_total[3m]))
            / (circlet_workers_hardware_limit_flops > 0)
      # Of one rank, in the mean, waiting for slower ones included.
      - record: circlet:bus_bytes_per_second
        expr: |
          rate(circlet_workers_collective_bus_bytes_total[3m])
            / (rate(circlet_workers_collective_seconds_total[3m]) > 0)
      # Over all codes: one that comes up for the first time has no 0 to increase from.
      - record: circlet:workers_lost
        expr: sum by (run, instance) (circlet_workers_lost_total)
      # The 20 links on which a rank waits the largest share of its time. This needs the detailed metrics.
      - record: circlet:edge_waiting_share
        expr: topk by (run, instance) (20, rate(circlet_workers_edge_waiting_seconds_total[3m]))

  # The rules of a group are evaluated in order, so the alerts see the state of the same moment.
  - name: circlet-alerts
    rules:
      # When another run began that continues this one in a new folder.
      - record: circlet:run_resumed_timestamp_seconds
        expr: |
          max by (run) (label_replace(
            max by (resumed_from) (
              max by (run, resumed_from) (last_over_time(circlet_run_info{resumed_from!=""}[1d]))
                * on (run) group_left min by (run) (min_over_time(circlet_run_state_timestamp_seconds[1d]))
            ), "run", "$1", "resumed_from", "(.*)"))
      # The last known state of each run, for a day after its coordinator has gone. The value is the time of that news.
      # A job without --run-dir is called "new run" until its folder gives it a name.
      - record: circlet:run_state
        expr: |
          topk by (run) (1, last_over_time(circlet_run_state_timestamp_seconds[1d])
            or label_replace(circlet:run_resumed_timestamp_seconds, "state", "resumed", "", ""))
            unless (last_over_time(circlet_run_state_timestamp_seconds{run="new run"}[1d])
              < on (instance) group_left max by (instance) (last_over_time(circlet_run_state_timestamp_seconds[1d])))
      - record: circlet:run_unreachable
        expr: |
          circlet:run_state{state!~"complete|stopped|preempted|failed|resumed"}
            unless on (run) circlet_run_state_timestamp_seconds

      - alert: CircletRunDied
        expr: circlet:run_unreachable
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the coordinator{{ with $labels.host }} on {{ . }}{{ end }} stopped answering in the state "{{ $labels.state }}"'
          action: Check its host, and then take the run over or resume it.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-run-has-died{{ end }}'
      - alert: CircletRunFailed
        expr: circlet:run_state{state="failed"}
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the run has ended with an error{{ with $labels.host }} on {{ . }}{{ end }}'
          action: Read the error at the end of its log, correct the cause, and resume it.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-run-has-died{{ end }}'
      - alert: CircletRunPreempted
        expr: circlet:run_state{state="preempted"} and on (run, instance) last_over_time(circlet_launcher_connected[1d])
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the job{{ with $labels.host }} on {{ . }}{{ end }} has exited because one of its hosts was shut down, and has not restarted'
          action: Bring that host back. Only a running launcher restarts the job, and circlet status says whether there is one.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-run-was-preempted{{ end }}'
      # Kubernetes may wait for ten minutes before it replaces a pod.
      - alert: CircletRunEvicted
        expr: circlet:run_state{state="preempted"} unless on (run, instance) last_over_time(circlet_launcher_connected[1d])
        for: 15m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the job has exited because one of its pods was evicted, and has not restarted'
          action: Look for pods that are Pending or Terminating, with kubectl describe.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-run-was-evicted{{ end }}'
      # The second part keeps the alert after the coordinator has gone, which is when the launcher is needed.
      - alert: CircletLauncherGone
        expr: |
          (circlet_launcher_connected == 0
            unless on (run, instance) circlet:run_state{state=~"complete|stopped"})
          or (last_over_time(circlet_launcher_connected[1d]) == 0
            and on (run, instance) (circlet:run_state{state=~"preempted|failed"} or circlet:run_unreachable))
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: the launcher of --hosts is gone, so nothing restarts the job or its tasks'
          action: Wake or reconnect its machine. If the launcher has exited, stop the run and resume it.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-run-was-preempted{{ end }}'
      # A run of an earlier release has no circlet_workers_missing.
      - alert: CircletWorkersMissing
        expr: |
          (circlet_workers_missing or circlet_workers_wanted - circlet_workers_connected) > 0
            and on (run, instance) circlet_run_state_timestamp_seconds{state!~"stopping|complete|stopped|preempted|failed"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the run still lacks {{ $value }} of its workers{{ range $at, $one := printf `circlet_host_workers_missing{run=%q} > 0` $labels.run | query }}{{ if $at }},{{ else }} on{{ end }} {{ $one.Labels.host }}{{ end }}'
          action: Check those hosts and their logs. docs/troubleshooting.md says how the workers return under each launcher.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#workers-are-missing{{ end }}'
      - alert: CircletNodesMissing
        expr: circlet_run_state_timestamp_seconds{state="rendezvous"}
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the job has not started, because its task{{ with $labels.host }} on {{ . }}{{ end }} still waits for others'
          action: Check that the scheduler has started all tasks, and that they reach task 0.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#workers-are-missing{{ end }}'
      - alert: CircletNothingMoves
        expr: circlet_hang_seconds > 60
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the run has made no progress for {{ $value | humanizeDuration }}'
          action: The log and the flight record name the worker that the others wait for.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#training-hangs{{ end }}'
      - alert: CircletWorkerLost
        expr: increase(circlet:workers_lost[5m]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: a worker was lost in the last 5 minutes{{ range $at, $one := printf `circlet_host_worker_lost_timestamp_seconds{run=%q} > time() - 300` $labels.run | query }}{{ if $at }},{{ else }} on{{ end }} {{ $one.Labels.host }}{{ end }}'
          action: The event "worker lost" in events.jsonl has the reason.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-worker-crashes{{ end }}'
      - alert: CircletWorkersLostAgainAndAgain
        expr: changes(circlet:workers_lost[1h]) - resets(circlet:workers_lost[1h]) > 5
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: workers were lost on {{ $value }} occasions in the last hour{{ range $at, $one := printf `circlet_host_worker_lost_timestamp_seconds{run=%q} > time() - 3600` $labels.run | query }}{{ if $at }},{{ else }} on{{ end }} {{ $one.Labels.host }}{{ end }}'
          action: Look in events.jsonl for a host that recurs, and run doctor on it.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-worker-crashes{{ end }}'
      - alert: CircletNotFinite
        expr: increase(circlet_batches_refused_total[10m]) > 3
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the loss or gradient was not finite in several batches of the last 10 minutes'
          action: Lower the learning rate or lengthen its warm-up. refused.jsonl lists the images of these batches.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#the-model-does-not-learn{{ end }}'
      - alert: CircletEmbeddingsCollapsed
        expr: circlet_embeddings_collapsed == 1
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the embeddings have collapsed, and the model no longer tells classes apart'
          action: Lower the learning rate, add a warm-up, or start from pretrained weights.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#the-model-does-not-learn{{ end }}'
      - alert: CircletReplicasDiffer
        expr: increase(circlet_replica_differences_total[1h]) > 0
        labels: { severity: critical }
        annotations:
          summary: '{{ $labels.run }}: the weights of the workers differed in the last hour ({{ $labels.outcome }})'
          action: The log names the rank. Run doctor on its host, whose memory or processor may be faulty.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#the-weights-of-workers-differ{{ end }}'
      - alert: CircletCheckpointFailed
        expr: increase(circlet_checkpoints_total{outcome="failed"}[1h]) > 0
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: a checkpoint could not be written in the last hour'
          action: The log has the reason. Check the free space and the permissions of the run's folder.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#a-checkpoint-cannot-be-written{{ end }}'
      - alert: CircletStraggler
        expr: |
          circlet_straggler > 1.2
            and on (run, instance) circlet_run_state_timestamp_seconds{state=~"training|validating"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: the other workers wait for rank {{ $labels.straggler }}{{ with $labels.host }} on {{ . }}{{ end }} ({{ $labels.cause }})'
          action: docs/troubleshooting.md has a remedy for each cause.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#training-is-slow{{ end }}'
      - alert: CircletInputTooSlow
        expr: circlet:input_wait_share > 0.05
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: the workers wait for data for {{ $value | humanizePercentage }} of the time'
          action: Raise --decoders and give them free cores, use faster storage, or prepare the data.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#training-is-slow{{ end }}'
      # More workers wait longer even on a good network, so the limit is 25% for 4 workers, and rises by an eighth with each
      # doubling. It is 50% if the number of workers is unknown, and 25% at any size if a link is saturated.
      - alert: CircletNetworkTooSlow
        expr: |
          circlet:step_time_share{part="network"}
            > on (run, instance) group_left () clamp(log2(max by (run, instance) (max_over_time(circlet_workers[3m]))) / 8, 0.25, 0.75)
          or (circlet:step_time_share{part="network"} > 0.5 unless on (run, instance) max_over_time(circlet_workers[3m]))
          or (circlet:step_time_share{part="network"} > 0.25 and on (run, instance) avg_over_time(circlet_link_backlog_ratio[3m]) >= 0.4)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: the workers wait for the network for {{ $value | humanizePercentage }} of each step'
          action: The log names the interfaces in use, and hosts whose link is saturated or whose cores are scarce. Give the job more cores, choose a faster network with --rendezvous=ADDRESS, or raise --batch-size.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#training-is-slow{{ end }}'
      - alert: CircletStrangers
        expr: sum by (run, instance) (increase(circlet_strangers_total[10m])) > 100
        labels: { severity: warning }
        annotations:
          summary: '{{ $labels.run }}: the coordinator rejected about {{ $value | printf "%.0f" }} connections or requests in the last 10 minutes'
          action: The log says why. Correct the client, or close the ports to it.
          runbook_url: '{{ with $externalLabels.circlet_docs }}{{ . }}/troubleshooting.md#connections-are-rejected{{ end }}'
