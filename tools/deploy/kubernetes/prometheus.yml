# Scrapes the run of job.yaml from a Prometheus in the same namespace, which mounts the Secret at /run/secrets/circlet.
# The coordinator lists the present workers at /sd and relays their metrics, so only its port must be reachable.
global:
  scrape_interval: 15s

scrape_configs:
  - job_name: circlet-coordinator
    authorization: { type: Bearer, credentials_file: /run/secrets/circlet/metrics-token }
    static_configs:
      - targets: ['circlet-0.circlet:9464']

  - job_name: circlet-workers
    authorization: { type: Bearer, credentials_file: /run/secrets/circlet/metrics-token }
    http_sd_configs:
      - url: http://circlet-0.circlet:9464/sd
        refresh_interval: 15s
        authorization: { type: Bearer, credentials_file: /run/secrets/circlet/metrics-token }
