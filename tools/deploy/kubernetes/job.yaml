# One run on two nodes of eight GPUs, for Kubernetes 1.31 or later.
# To resize it, change completions, parallelism and --nodes together, and give the recipe a batch that suits the GPUs.
# It expects the Secret of secret.yaml and two claims that all nodes can mount: circlet-data (ReadOnlyMany, with
# recipe.yaml and images/) and circlet-runs (ReadWriteMany). On NFS, which ignores fsGroup, user 1000 must own the latter.
# docs/scale/kubernetes.md has the command that writes a recipe for faces.
apiVersion: v1
kind: Service
metadata:
  name: circlet
spec:
  # A headless Service gives each pod the DNS name circlet-INDEX.circlet.
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    batch.kubernetes.io/job-name: circlet
  ports:
    - name: metrics
      port: 9464
---
apiVersion: batch/v1
kind: Job
metadata:
  name: circlet
spec:
  completionMode: Indexed
  completions: 2
  parallelism: 2
  # A pod exits with 0 only when the whole run has finished or was stopped, so no other pod is waited for.
  successPolicy:
    rules:
      - succeededCount: 1
  # Any exit code without a rule below is retried and counted here, such as 1 for a timeout or a fault of one node. With one
  # count for the whole Job, each pod that exits with the others would use up a retry, and double the delay before the restart.
  backoffLimitPerIndex: 12
  maxFailedIndexes: 0
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions:
          - type: DisruptionTarget
      # When one pod is evicted, all save a checkpoint and exit with 75. Their replacements resume from it.
      - action: Ignore
        onExitCodes: { containerName: circlet, operator: In, values: [75] }
      # The command, the recipe or the data is wrong, which no restart fixes.
      - action: FailJob
        onExitCodes: { containerName: circlet, operator: In, values: [2] }
  template:
    spec:
      subdomain: circlet
      restartPolicy: Never
      # This must cover one step and one checkpoint.
      terminationGracePeriodSeconds: 120
      automountServiceAccountToken: false
      # Many clusters taint their GPU nodes.
      tolerations:
        - { key: nvidia.com/gpu, operator: Exists, effect: NoSchedule }
      # The pods meet the Pod Security Standard "restricted". The image runs as any user.
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        # The kubelet gives this group the Secret and the run's volume.
        fsGroup: 1000
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      containers:
        - name: circlet
          # Build it from tools/deploy/Dockerfile, and push it to your registry.
          image: circlet:0.7.0
          command: [circlet, launch]
          args:
            - --nodes=2
            - --rendezvous=circlet-0.circlet
            # After an eviction, a pod may wait for a node for hours. The others must not fail the Job meanwhile.
            - --rendezvous-timeout=86400
            - --recipe=/mnt/data/recipe.yaml
            - --data=/mnt/data/images
            - --run-dir=/mnt/runs/circlet
            # A run in S3 works in this folder.
            - --runs=/mnt/runs
            - --log-format=json
            - --metrics-host=0.0.0.0
            - --metrics-port=9464
            - --metrics-token-file=/run/secrets/circlet/metrics-token
          env:
            - name: CIRCLET_SECRET
              valueFrom:
                secretKeyRef: { name: circlet, key: job-secret }
            # With one id for all restarts, `circlet stop` also ends a Job that is between two of them.
            - name: CIRCLET_JOB_ID
              valueFrom:
                fieldRef: { fieldPath: "metadata.labels['batch.kubernetes.io/controller-uid']" }
          ports:
            - name: metrics
              containerPort: 9464
          securityContext:
            allowPrivilegeEscalation: false
            capabilities: { drop: [ALL] }
          resources:
            # Each GPU gets 8 hardware threads and 16 GiB here. Raise them if the GPUs wait for images.
            requests:
              cpu: 64
              memory: 128Gi
            limits:
              memory: 128Gi
              nvidia.com/gpu: 8
          volumeMounts:
            - { name: data, mountPath: /mnt/data, readOnly: true }
            - { name: runs, mountPath: /mnt/runs }
            # A restarted pod finds the index of a RecordIO set here. If NFS squashes root, create the folder first.
            - { name: runs, mountPath: /var/cache/circlet/data, subPath: cache }
            - { name: secret, mountPath: /run/secrets/circlet, readOnly: true }
            - { name: shm, mountPath: /dev/shm }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: circlet-data, readOnly: true }
        # With --run-dir=s3://…, this can be an emptyDir.
        - name: runs
          persistentVolumeClaim: { claimName: circlet-runs }
        - name: secret
          secret:
            secretName: circlet
            defaultMode: 0440
            items: [{ key: metrics-token, path: metrics-token }]
        # A container's /dev/shm has only 64 MB by default.
        - name: shm
          emptyDir: { medium: Memory }
