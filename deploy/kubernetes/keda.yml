# Scales deployment.yml by the rules in ../prometheus/kolk.autoscaling.yml: see docs/scaling.md#autoscaling. Remove
# "replicas" from that manifest, or each "kubectl apply" resets the number.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: shop
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: shop} # for statefulset.yml, the kind is StatefulSet
  minReplicaCount: 2 # Config.Standbys + 1, or more if the state needs their disks; never 0, as only pods have metrics
  maxReplicaCount: 12
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleDown:
          stabilizationWindowSeconds: 0 # the rules have waited already
          policies: # scaling ignores the PodDisruptionBudget, and must not take a task and its standby at once
            - {type: Pods, value: 1, periodSeconds: 900}
  triggers:
    - type: prometheus
      metricType: AverageValue # with a threshold of 1, the result of the query is the number of pods
      metadata:
        serverAddress: http://prometheus.monitoring.svc:9090
        query: application:kolk_instances:wanted{application="shop"}
        threshold: "1"
        ignoreNullValues: "false" # an empty result leaves the pods alone; by default, it counts as 0
