# Replace each value with the output of `openssl rand -hex 32`. Circlet refuses the placeholders, because they are too short.
apiVersion: v1
kind: Secret
metadata:
  name: circlet
stringData:
  job-secret: CHANGE-ME
  metrics-token: CHANGE-ME
