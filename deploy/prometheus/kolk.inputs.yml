# Alerts for inputs that make joins find old rows. Load it beside kolk.rules.yml and kolk.results.yml.
groups:
  - name: kolk-inputs
    rules:
      - alert: KolkSlowProducer
        # One record is enough, so there is no "for". increase() misses what a task has counted before its first scrape,
        # so the second part takes the series that are new.
        expr: >-
          max by (application, topic) (
            increase(kolk_input_overdue_records_total[1h]) > 0
            or (
              max_over_time(kolk_input_overdue_records_total[1h]) > 0
              unless last_over_time(kolk_input_overdue_records_total[10m] offset 1h)
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "records of {{ $labels.topic }} reached Kafka too late or out of order, so joins or sessions of {{ $labels.application }} may be wrong"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkslowproducer

      - alert: KolkGlobalTableStuck
        # resets() counts how often the lag has fallen. It does so in a table that is loading, or that keeps up with a busy topic.
        expr: >-
          max by (application, instance) (
            (kolk_global_lag_records > 0 and resets(kolk_global_lag_records[5m]) == 0)
            or kolk_notices_by_kind{kind="denied-topic"} > 0
          )
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "a global table of {{ $labels.application }} on {{ $labels.instance }} has stopped following its topic"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkglobaltablestuck
