# Scrapes the run of job.yaml from a Prometheus in the same namespace. Mount the Secret at /run/secrets/circlet, and
# ../prometheus/rules as the folder `rules` beside this file. With the Prometheus Operator, apply pod-monitor.yaml and
# prometheus-rule.yaml instead.
global:
  scrape_interval: 15s
  evaluation_interval: 15s
  # To link each alert to the troubleshooting guide, name the URL at which your Git host shows Circlet's docs folder:
  # external_labels: { circlet_docs: 'https://git.example.com/circlet/blob/main/docs' }

rule_files: [rules/circlet.yml]

scrape_configs:
  - job_name: circlet-coordinator
    authorization: &token { type: Bearer, credentials_file: /run/secrets/circlet/metrics-token }
    # 'true' adds histogram buckets, the series of each link and gradient bucket, and Node's metrics.
    params: &params { detail: ['false'] }
    static_configs: &runs
      - targets: ['circlet-0.circlet:9464']

  # The coordinator fetches the metrics of all workers, so only its port must be reachable.
  - job_name: circlet-workers
    metrics_path: /metrics/workers
    authorization: *token
    params: *params
    static_configs: *runs
