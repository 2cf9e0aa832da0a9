# Recording rules for autoscalers, which read the last one: see docs/scaling.md#autoscaling. Without KEDA, give that
# series to a HorizontalPodAutoscaler as an external metric, with an averageValue of 1.
#
# The rules aim at workers that are 70 % busy over five minutes. Busy time covers records, timers and the disk, including
# blocking calls in your functions. It leaves out restores, standbys, and waits for brokers, commits and LookUpAsync.
# With slow or distant brokers, lower the 0.7 below: workers that wait for over 30 % of the time reach it only once they
# lag, and over 50 % never. An instance that was added for the lag may be removed again when it has caught up.
#
# Full workers hide further demand, so a large rise takes several steps. The number never falls below Standbys + 1. It
# holds during a start, a stop, a restore, a warm-up, a pause or an outage, and for five more minutes. It also holds for
# up to an hour while an instance cannot be scraped. If no instance runs, the series is absent, and KEDA changes nothing.
# The rules assume instances of one size, and application names that are unique within one Prometheus.
#
# Keep the rules in one group and in this order, because each uses those before it. "a > b or b" is the larger of two
# values, and "a < b or b" the smaller.
groups:
  - name: kolk-autoscaling
    rules:
      - record: application:kolk_instances:scraped
        expr: count by (application) (kolk_state{state="running"})

      # 1 while busy time says nothing about the demand, else 0. An instance of 0.4.0 has no kolk_workers.
      - record: application:kolk_instances:unsettled
        expr: >-
          group by (application) (
            kolk_state{state="running"} == 0
            or kolk_planned_moves > 0
            or kolk_paused == 1
            or kolk_brokers_unreachable == 1
            or (kolk_state{state="running"} unless ignoring (state) kolk_workers)
            or (last_over_time(kolk_workers[1h]) and on (job, instance) up == 0)
            or (application:kolk_instances:scraped unless
              application:kolk_instances:scraped == application:kolk_instances:scraped offset 1m)
          )
          or 0 * application:kolk_instances:scraped

      # A task that has moved has a series from each owner.
      - record: task:kolk_task_busy_seconds:rate5m
        expr: sum by (application, topic, partition) (rate(kolk_task_busy_seconds_total[5m]))

      # While its instance stays behind, a worker that is over half busy counts as full: the rest goes into commits.
      - record: worker:kolk_worker_load:rate5m
        expr: >-
          (
            clamp_min(rate(kolk_worker_busy_seconds_total[5m]) > 0.5, 1)
            and on (application, job, instance) min_over_time(kolk_input_lag_seconds[5m]) > 60
          )
          or rate(kolk_worker_busy_seconds_total[5m])

      # The instances whose workers would be 70 % busy, but no more than can get tasks.
      - record: application:kolk_instances:for_load
        expr: >-
          ceil(
            (
              sum by (application) (worker:kolk_worker_load:rate5m) / 0.7
              < sum by (application) (kolk_tasks) or sum by (application) (kolk_tasks)
            ) / avg by (application) (kolk_workers > 0)
          )

      # Beyond this number, the busiest task is the limit. That is no reason to remove an instance: its tasks could
      # slow the busiest one down, which would raise this number again.
      - record: application:kolk_instances:useful
        expr: >-
          ceil(
            sum by (application) (task:kolk_task_busy_seconds:rate5m)
            / max by (application) (task:kolk_task_busy_seconds:rate5m > 0)
            / avg by (application) (kolk_workers > 0)
          ) > application:kolk_instances:scraped or application:kolk_instances:scraped

      # It has a value only if the application was settled throughout the window of the rates.
      - record: application:kolk_instances:needed
        expr: >-
          (
            (application:kolk_instances:useful < application:kolk_instances:for_load or application:kolk_instances:for_load)
            > max by (application) (kolk_standbys_configured + 1) or max by (application) (kolk_standbys_configured + 1)
          )
          and max_over_time(application:kolk_instances:unsettled[5m]) == 0

      # The Unix time since which there is an instance to spare. Workers that wait for a service or a broker are not
      # busy, so lag and failed commits restart the wait. So does a standby that could not take over yet.
      - record: application:kolk_instances:spare_since
        expr: >-
          (application:kolk_instances:spare_since or 0 * application:kolk_instances:needed + time())
          and application:kolk_instances:needed < application:kolk_instances:scraped
          unless on (application) (
            min_over_time(kolk_input_lag_seconds[2m]) > 60
            or increase(kolk_commit_duration_seconds_count{result="failed"}[5m]) > 0
            or kolk_standbys{state!="warm"} > 0
          )

      # One step down, after three restore forecasts and at least 15 minutes. The step is over 10 %, because Kubernetes
      # ignores smaller ones. Up to nine instances, it is one instance.
      - record: application:kolk_instances:step_down
        expr: >-
          floor(0.89 * application:kolk_instances:scraped)
          and time() - application:kolk_instances:spare_since
          >= clamp_min(3 * max by (application) (kolk_restore_forecast_seconds), 900)

      # Without a step, the last value holds. Holding the scraped number would adopt the extra pod of a rolling update.
      - record: application:kolk_instances:kept
        expr: >-
          application:kolk_instances:step_down
          or (last_over_time(application:kolk_instances:wanted[1h]) and application:kolk_instances:scraped)
          or (application:kolk_instances:scraped and application:kolk_instances:needed)

      - record: application:kolk_instances:wanted
        expr: >-
          application:kolk_instances:needed >= application:kolk_instances:scraped
          or application:kolk_instances:needed > application:kolk_instances:kept
          or application:kolk_instances:kept
