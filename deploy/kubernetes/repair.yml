# Runs one command of examples/shop with the volume of savepoint.yml. Put the command in place of ARGS, with commas
# between its words. See ../../docs/backfill.md#on-kubernetes.
apiVersion: batch/v1
kind: Job
metadata:
  name: shop-repair
spec:
  backoffLimit: 0 # read why it has failed; the same command can then be run again
  template:
    metadata:
      labels: {app: shop-repair} # the Service and the PodDisruptionBudget of the instances must not select it
    spec:
      restartPolicy: Never
      enableServiceLinks: false # a Service named kolk-* would set KOLK_ variables
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532 # only the owner can read a savepoint
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: repair
          image: example.com/shop:1 # the build of the instances, with the fix
          args: [ARGS]
          workingDir: /backup # "backfill" writes its two savepoints here; delete them when you no longer need them
          env:
            - {name: KOLK_BROKERS, value: "kafka:9092"}
            - {name: TMPDIR, value: /scratch}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: "2", memory: 2Gi}
            limits: {cpu: "2", memory: 2Gi}
          volumeMounts:
            - {name: backup, mountPath: /backup}
            - {name: scratch, mountPath: /scratch}
      volumes:
        - name: backup
          persistentVolumeClaim: {claimName: shop-savepoints}
        - name: scratch # for the state of all tasks, the changelogs and the outputs
          emptyDir: {}
