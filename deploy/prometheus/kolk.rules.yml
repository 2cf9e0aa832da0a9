# Alerts for kolk. Change the thresholds to what your service promises.
groups:
  - name: kolk
    rules:
      - alert: KolkFailed
        expr: kolk_state{state="failed"} == 1
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} has stopped with an error"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkfailed

      - alert: KolkDown
        # A process that has ended has no series, and one that fails at each start gets no further than joining.
        expr: >-
          group by (application) (last_over_time(kolk_state{state="running"}[1d]))
          unless on (application) kolk_state{state=~"restoring|running"} == 1
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "no instance of {{ $labels.application }} runs"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkdown

      - alert: KolkInstanceDown
        expr: >-
          group by (application, job, instance) (last_over_time(kolk_state{state="running"}[1d]))
          and on (job, instance) up == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} cannot be scraped"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinstancedown

      - alert: KolkNotRunning
        expr: sum by (application, instance) (kolk_state{state=~"joining|restoring"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} has not run for 15 minutes"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolknotrunning

      - alert: KolkInputStuck
        # The short pause of a savepoint does not end an alert.
        expr: >-
          kolk_input_lag_records > 0 and rate(kolk_input_records_total[5m]) == 0
          unless on (application) min_over_time(kolk_paused[2m]) == 1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.application }} takes no records from {{ $labels.topic }}/{{ $labels.partition }}, though there are some"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinputstuck

      - alert: KolkInputLate
        expr: >-
          max by (application, topic) (kolk_input_lag_seconds) > 300
          unless on (application) min_over_time(kolk_paused[2m]) == 1
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} is {{ $value | humanizeDuration }} behind in {{ $labels.topic }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinputlate

      - alert: KolkPaused
        expr: max by (application) (kolk_paused) == 1
        for: 1h
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} has been paused for an hour"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkpaused

      - alert: KolkRecordsDropped
        expr: sum by (application, operator) (rate(kolk_dropped_records_total{reason!~"duplicate|unmatched|stale"}[10m])) / sum by (application, operator) (rate(kolk_operator_records_total[10m])) > 0.01
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} drops {{ $value | humanizePercentage }} of the records of {{ $labels.operator }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkrecordsdropped

      - alert: KolkDeadLetters
        # increase() misses what a task has counted before its first scrape, so the second part takes the series that are new.
        expr: >-
          sum by (application, operator) (
            increase(kolk_dead_letters_total[10m]) > 0
            or (
              max_over_time(kolk_dead_letters_total[10m]) > 0
              unless last_over_time(kolk_dead_letters_total[1h] offset 10m)
            )
          )
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} sends records of {{ $labels.operator }} to a topic for dead letters"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkdeadletters

      - alert: KolkCommitsFail
        expr: sum by (application, instance) (rate(kolk_commit_duration_seconds_count{result="failed"}[5m])) / sum by (application, instance) (rate(kolk_commit_duration_seconds_count[5m])) > 0.5
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} cannot commit"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkcommitsfail

      - alert: KolkCheckpointsSlower
        # The same hour a week ago has about the same load. The upper bound catches growth that is slower still.
        expr: >-
          sum by (application) (rate(kolk_checkpoint_duration_seconds_sum{result="ok"}[1h]))
          / sum by (application) (rate(kolk_checkpoint_duration_seconds_count{result="ok"}[1h]))
          > clamp(1.25 * (
            sum by (application) (rate(kolk_checkpoint_duration_seconds_sum{result="ok"}[1h] offset 7d))
            / sum by (application) (rate(kolk_checkpoint_duration_seconds_count{result="ok"}[1h] offset 7d)) > 0
            or sum by (application) (rate(kolk_checkpoint_duration_seconds_sum{result="ok"}[1h] offset 1d))
            / sum by (application) (rate(kolk_checkpoint_duration_seconds_count{result="ok"}[1h] offset 1d)) > 0
          ), 1, 10)
        for: 3h
        labels:
          severity: warning
        annotations:
          summary: "checkpoints of {{ $labels.application }} take ever longer, now {{ $value | humanizeDuration }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkcheckpointsslower

      - alert: KolkRestoreStuck
        # The duration is 0 while a restore waits for others.
        expr: >-
          kolk_restore_remaining_records > 0 and changes(kolk_restore_remaining_records[5m]) == 0
          and kolk_restore_duration_seconds > 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.application }} does not get on with the restore of {{ $labels.store }}, partition {{ $labels.partition }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkrestorestuck

      - alert: KolkStandbyLate
        expr: max by (application, instance) (kolk_standby_lag_seconds{kind="standby"}) > 60
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} has a standby that is more than a minute behind"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkstandbylate

      - alert: KolkStandbyMissing
        expr: >-
          sum by (application, instance) (kolk_standbys_missing or kolk_standbys{kind="standby",state!="warm"}) > 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} lacks standbys, or has some that are not warm"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkstandbymissing

      - alert: KolkMoveStuck
        expr: kolk_planned_moves > 0 and changes(kolk_planned_moves[5m]) == 0
        for: 30m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} has waited for a warm-up for more than 30 minutes"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkmovestuck

      - alert: KolkEvicted
        expr: sum by (application, instance) (increase(kolk_rebalances_total{cause="evicted"}[30m])) > 1
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} loses its tasks again and again"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkevicted

      - alert: KolkSinkStuck
        # A sink that leaves all its records out writes no rows, but they do not wait.
        expr: kolk_sink_lag_seconds > 60 and rate(kolk_sink_rows_total[5m]) == 0
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: "sink {{ $labels.sink }} of {{ $labels.application }} writes no records of {{ $labels.topic }}/{{ $labels.partition }}, though there are some"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinkstuck

      - alert: KolkSinkLate
        expr: max by (application, sink) (kolk_sink_lag_seconds) > 300
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "sink {{ $labels.sink }} of {{ $labels.application }} is {{ $value | humanizeDuration }} behind"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinklate

      - alert: KolkSinkNotice
        expr: max by (application, sink) (kolk_sink_notices) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "sink {{ $labels.sink }} of {{ $labels.application }} waits, or its table may be wrong"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinknotice

      - alert: KolkNotice
        expr: kolk_notices > 0
        for: 15m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.application }} on {{ $labels.instance }} has {{ $value }} notices"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolknotice

      - alert: KolkWrongResults
        # One sample is enough, so there is no "for". The range bridges a restart, in which no instance has the series.
        expr: max by (application, kind) (max_over_time(kolk_notices_by_kind{wrong_results="true"}[5m])) > 0
        labels:
          severity: warning
        annotations:
          summary: "results of {{ $labels.application }} may be wrong: it has had the notice {{ $labels.kind }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults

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
