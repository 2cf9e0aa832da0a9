# A savepoint of examples/shop every night, for deployment.yml or statefulset.yml. The volume has the newest one in
# /backup/latest, and the 13 before it in /backup/nightly-TIME. After a night that failed, take the last of those.
# See ../../docs/savepoints.md.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: shop-savepoints
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 200Gi}} # 14 times the size that "savepoint create" prints, and room to grow
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: shop-savepoint
spec:
  schedule: "0 3 * * *" # the application pauses for a moment
  timeZone: Etc/UTC
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3 # a deploy during the copy makes it fail
      activeDeadlineSeconds: 21600 # a job that hangs would prevent all later ones
      template:
        metadata:
          labels: {app: shop-savepoint} # the Service and the PodDisruptionBudget of the instances must not select it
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
          initContainers:
            - name: rotate # the image of shop has no shell
              image: busybox:1.37
              workingDir: /backup
              # Only a finished savepoint has the checksum, so nights that fail delete nothing. "savepoint create"
              # overwrites an unfinished one.
              command:
                - sh
                - -ec
                - |
                  if [ -f latest/manifest.sha256 ]; then
                    mv latest "nightly-$(date -u -r latest/manifest.sha256 +%Y%m%dT%H%M%SZ)"
                  fi
                  ls -r | grep '^nightly-[0-9]*T[0-9]*Z$' | tail -n +14 | xargs rm -rf
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: 100m, memory: 64Mi}
                limits: {cpu: 100m, memory: 64Mi}
              volumeMounts:
                - {name: backup, mountPath: /backup}
          containers:
            - name: savepoint
              image: example.com/shop:1 # the build of the instances: change it with each deploy
              args: [savepoint, create, /backup/latest, --execute]
              env:
                - {name: KOLK_BROKERS, value: "kafka:9092"}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              resources:
                requests: {cpu: "1", memory: 1Gi}
                limits: {cpu: "1", memory: 1Gi}
              volumeMounts:
                - {name: backup, mountPath: /backup}
          volumes:
            - name: backup
              persistentVolumeClaim: {claimName: shop-savepoints}
