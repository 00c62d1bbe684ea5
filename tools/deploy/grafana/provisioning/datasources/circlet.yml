apiVersion: 1
datasources:
  - name: Circlet
    uid: circlet-prometheus
    type: prometheus
    url: http://127.0.0.1:9090
    jsonData: { timeInterval: 15s }
