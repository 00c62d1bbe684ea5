# Has the Prometheus Operator scrape the run of job.yaml. Add the labels that your Prometheus's podMonitorSelector asks for.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: circlet
spec:
  # Pod 0 coordinates, and fetches the metrics of all workers. The label of the index needs Kubernetes 1.28.
  selector:
    matchLabels:
      batch.kubernetes.io/job-name: circlet
      batch.kubernetes.io/job-completion-index: '0'
  podMetricsEndpoints:
    - &endpoint
      port: metrics
      path: /metrics
      interval: 15s
      # 'true' adds histogram buckets, the series of each link and gradient bucket, and Node's metrics.
      params: { detail: ['false'] }
      authorization:
        credentials: { name: circlet, key: metrics-token }
      # A restarted pod has another name and address, and would otherwise begin new series.
      relabelings:
        - { targetLabel: instance, replacement: circlet-0.circlet }
        - { action: labeldrop, regex: pod }
    - <<: *endpoint
      path: /metrics/workers
      relabelings:
        - { targetLabel: instance, replacement: circlet-0.circlet }
        - { action: labeldrop, regex: pod }
        - { targetLabel: job, replacement: circlet-workers }
