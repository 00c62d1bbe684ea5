# Scrapes the run that was started with --metrics-port=9464. For several runs, list all their addresses.
global:
  scrape_interval: 5s
  evaluation_interval: 5s
  # To link each alert to the troubleshooting guide, name the URL at which your Git host shows Circlet's docs folder:
  # external_labels: { circlet_docs: 'https://git.example.com/circlet/blob/main/docs' }

rule_files: [rules/circlet.yml]

# With --metrics-token-file and --metrics-cert, both jobs also need
#   scheme: https, tls_config: { ca_file: … }, authorization: { credentials_file: … }
scrape_configs:
  - job_name: circlet-coordinator
    # 'true' adds histogram buckets, the series of each link and gradient bucket, and Node's metrics.
    params: &params { detail: ['false'] }
    static_configs: &runs
      - targets: ['127.0.0.1:9464']

  # The coordinator fetches the metrics of all workers, so only its port must be reachable.
  - job_name: circlet-workers
    metrics_path: /metrics/workers
    scrape_interval: 15s
    params: *params
    static_configs: *runs
