# The parts of a Deployment that matter to kolk. The program is examples/shop: its built-in server has the probes. A new
# pod has an empty disk and a new name, so it sets no Config.InstanceID.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  clusterIP: None # ../prometheus/scrape.yml finds each pod in DNS
  publishNotReadyAddresses: true # a pod that warms up or drains has metrics too
  selector: {app: shop}
  ports:
    - {name: http, port: 8080}
---
apiVersion: v1
kind: Service
metadata:
  name: shop-api # for clients: unlike "shop", it leads only to pods that are ready
spec:
  selector: {app: shop}
  ports:
    - {name: http, port: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
spec:
  replicas: 3
  strategy:
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0} # an old pod stops when the new one has warmed up
  progressDeadlineSeconds: 3600 # longer than a restore of all state
  selector:
    matchLabels: {app: shop}
  template:
    metadata:
      labels: {app: shop}
    spec:
      terminationGracePeriodSeconds: 60 # longer than preStop and Config.CloseTimeout, which includes the drain
      enableServiceLinks: false # a Service named kolk-* would set KOLK_ variables
      topologySpreadConstraints: # a standby on the same node dies with its task
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: {matchLabels: {app: shop}}
      securityContext: # with that of the container, it passes the Pod Security standard "restricted"
        runAsNonRoot: true
        runAsUser: 65532 # the user of ../Dockerfile
        runAsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: shop
          image: example.com/shop:1 # built by ../Dockerfile
          args: ["-listen=:8080", "-url=http://$(POD_IP):8080", "-state-dir=/state", "-standbys=1"]
          env:
            - name: POD_IP # kolk puts an IPv6 address into brackets if the URL has the port of -listen
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: KOLK_HTTP_METRICS_TOKEN # see ../prometheus/scrape.yml
              valueFrom: {secretKeyRef: {name: shop-metrics, key: token}}
            - name: KOLK_HTTP_TOKEN # for queries, the web UI and the command line
              valueFrom: {secretKeyRef: {name: shop, key: token}}
            - {name: KOLK_HTTP_COPY_STORES, value: "true"} # an empty disk is filled from another pod
            - {name: KOLK_BROKERS, value: "kafka:9092"}
          ports:
            - {name: http, containerPort: 8080}
          lifecycle:
            preStop: {sleep: {seconds: 5}} # requests still arrive until all nodes know that the pod is leaving
          startupProbe:
            httpGet: {path: /startupz, port: http}
            timeoutSeconds: 5
            periodSeconds: 5
            failureThreshold: 60
          livenessProbe:
            httpGet: {path: /livez, port: http}
            timeoutSeconds: 15 # a busy node is no reason for a restart
            periodSeconds: 20
            failureThreshold: 3
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            timeoutSeconds: 5
            periodSeconds: 5
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: "2", memory: 2Gi}
            # A program without cli.Main should set GOMEMLIMIT to four fifths of the memory limit,
            # and Config.Memory to a quarter.
            limits: {cpu: "2", memory: 2Gi} # workers and memory follow them: see docs/operations.md
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: state # for tasks, standbys and warm-ups
          emptyDir: {}
        - name: tmp # for commands such as reconcile
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: shop
spec:
  maxUnavailable: 1 # draining nodes must not take a task and its standby at once
  selector:
    matchLabels: {app: shop}
