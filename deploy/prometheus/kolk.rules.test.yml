# promtool test rules kolk.rules.test.yml
rule_files: [kolk.rules.yml]
evaluation_interval: 1m
tests:
  - name: a failure is an alert at once
    interval: 1m
    input_series:
      - series: kolk_state{application="shop",instance="a",state="failed"}
        values: 0 0 1
    alert_rule_test:
      - {alertname: KolkFailed, eval_time: 1m, exp_alerts: []}
      - alertname: KolkFailed
        eval_time: 2m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, state: failed, severity: critical}
            exp_annotations:
              summary: shop on a has stopped with an error
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkfailed

  - name: one instance ends, then the other is taken away
    interval: 1m
    input_series:
      - series: kolk_state{application="shop",job="j",instance="a",state="running"}
        values: 1x5 stale
      - series: up{job="j",instance="a"}
        values: 1x5 0x40
      - series: kolk_state{application="shop",job="j",instance="b",state="running"}
        values: 1x20 stale
      - series: up{job="j",instance="b"}
        values: 1x20 stale
    alert_rule_test:
      - {alertname: KolkInstanceDown, eval_time: 9m, exp_alerts: []}
      - {alertname: KolkDown, eval_time: 24m, exp_alerts: []}
      - alertname: KolkInstanceDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {application: shop, job: j, instance: a, severity: warning}
            exp_annotations:
              summary: shop on a cannot be scraped
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinstancedown
      - alertname: KolkDown
        eval_time: 30m
        exp_alerts:
          - exp_labels: {application: shop, severity: critical}
            exp_annotations:
              summary: no instance of shop runs
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkdown

  - name: a restore of ten minutes is no alert, one of twenty is
    interval: 1m
    input_series:
      - series: kolk_state{application="shop",instance="a",state="restoring"}
        values: 1x10 0x20
      - series: kolk_state{application="shop",instance="b",state="restoring"}
        values: 1x30
    alert_rule_test:
      - alertname: KolkNotRunning
        eval_time: 20m
        exp_alerts:
          - exp_labels: {application: shop, instance: b, severity: warning}
            exp_annotations:
              summary: shop on b has not run for 15 minutes
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolknotrunning

  - name: an input is stuck if it has records and none is taken
    interval: 1m
    input_series:
      - series: kolk_input_lag_records{application="shop",instance="a",topic="orders",partition="0"}
        values: 5x30
      - series: kolk_input_records_total{application="shop",instance="a",topic="orders",partition="0"}
        values: 100x30
      - series: kolk_input_lag_records{application="shop",instance="a",topic="orders",partition="1"}
        values: 5x30
      - series: kolk_input_records_total{application="shop",instance="a",topic="orders",partition="1"}
        values: 100+10x30
      - series: kolk_input_lag_records{application="shop",instance="a",topic="orders",partition="2"}
        values: 0x30
      - series: kolk_input_records_total{application="shop",instance="a",topic="orders",partition="2"}
        values: 100x30
    alert_rule_test:
      - alertname: KolkInputStuck
        eval_time: 20m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, topic: orders, partition: "0", severity: critical}
            exp_annotations:
              summary: shop takes no records from orders/0, though there are some
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinputstuck

  - name: the slowest partition of a topic counts
    interval: 1m
    input_series:
      - series: kolk_input_lag_seconds{application="shop",instance="a",topic="orders",partition="0"}
        values: 0x30
      - series: kolk_input_lag_seconds{application="shop",instance="b",topic="orders",partition="1"}
        values: 3600x30
    alert_rule_test:
      - alertname: KolkInputLate
        eval_time: 15m
        exp_alerts:
          - exp_labels: {application: shop, topic: orders, severity: warning}
            exp_annotations:
              summary: shop is 1h 0m 0s behind in orders
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkinputlate

  - name: duplicates are no loss, and one late record in a thousand is none
    interval: 1m
    input_series:
      - series: kolk_operator_records_total{application="shop",instance="a",operator="totals",partition="0"}
        values: 0+1000x30
      - series: kolk_dropped_records_total{application="shop",instance="a",operator="totals",partition="0",reason="late"}
        values: 0+1x30
      - series: kolk_operator_records_total{application="shop",instance="a",operator="once",partition="0"}
        values: 0+1000x30
      - series: kolk_dropped_records_total{application="shop",instance="a",operator="once",partition="0",reason="duplicate"}
        values: 0+500x30
      - series: kolk_operator_records_total{application="shop",instance="a",operator="hourly",partition="0"}
        values: 0+1000x30
      - series: kolk_dropped_records_total{application="shop",instance="a",operator="hourly",partition="0",reason="late"}
        values: 0+200x30
    alert_rule_test:
      - alertname: KolkRecordsDropped
        eval_time: 25m
        exp_alerts:
          - exp_labels: {application: shop, operator: hourly, severity: warning}
            exp_annotations:
              summary: shop drops 20% of the records of hourly
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkrecordsdropped

  - name: dead letters, commits that fail, evictions and notices
    interval: 1m
    input_series:
      - series: kolk_dead_letters_total{application="shop",instance="a",operator="parse",partition="0"}
        values: 0x10 1x20
      - series: kolk_commit_duration_seconds_count{application="shop",instance="a",result="failed"}
        values: 0+60x30
      - series: kolk_commit_duration_seconds_count{application="shop",instance="a",result="ok"}
        values: 1000x30
      - series: kolk_commit_duration_seconds_count{application="shop",instance="b",result="failed"}
        values: 0+1x30
      - series: kolk_commit_duration_seconds_count{application="shop",instance="b",result="ok"}
        values: 1000+600x30
      - series: kolk_rebalances_total{application="shop",instance="a",cause="evicted"}
        values: 0 1 2 3x30
      - series: kolk_rebalances_total{application="shop",instance="b",cause="members"}
        values: 0 1 2 3x30
      - series: kolk_notices{application="shop",instance="a"}
        values: 2x30
    alert_rule_test:
      - alertname: KolkDeadLetters
        eval_time: 15m
        exp_alerts:
          - exp_labels: {application: shop, operator: parse, severity: warning}
            exp_annotations:
              summary: shop sends records of parse to a topic for dead letters
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkdeadletters
      - {alertname: KolkDeadLetters, eval_time: 25m, exp_alerts: []}
      - alertname: KolkCommitsFail
        eval_time: 15m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: critical}
            exp_annotations:
              summary: shop on a cannot commit
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkcommitsfail
      - alertname: KolkEvicted
        eval_time: 15m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: warning}
            exp_annotations:
              summary: shop on a loses its tasks again and again
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkevicted
      - alertname: KolkNotice
        eval_time: 20m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: info}
            exp_annotations:
              summary: shop on a has 2 notices
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolknotice

  - name: a restore that moves or waits for others is no alert
    interval: 1m
    input_series:
      - series: kolk_restore_remaining_records{application="shop",instance="a",store="totals",partition="0"}
        values: 100000-100x30
      - series: kolk_restore_remaining_records{application="shop",instance="a",store="totals",partition="1"}
        values: 100000x30
      - series: kolk_restore_remaining_records{application="shop",instance="a",store="totals",partition="2"}
        values: 0x30
      - series: kolk_restore_remaining_records{application="shop",instance="a",store="totals",partition="3"}
        values: 100000x30
      - series: kolk_restore_duration_seconds{application="shop",instance="a",store="totals",partition="0"}
        values: 0+60x30
      - series: kolk_restore_duration_seconds{application="shop",instance="a",store="totals",partition="1"}
        values: 0+60x30
      - series: kolk_restore_duration_seconds{application="shop",instance="a",store="totals",partition="2"}
        values: 60x30
      - series: kolk_restore_duration_seconds{application="shop",instance="a",store="totals",partition="3"}
        values: 0x30
    alert_rule_test:
      - alertname: KolkRestoreStuck
        eval_time: 15m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, store: totals, partition: "1", severity: critical}
            exp_annotations:
              summary: shop does not get on with the restore of totals, partition 1
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkrestorestuck

  - name: a standby that stays behind is an alert, one that catches up and a warm-up are not
    interval: 1m
    input_series:
      - series: kolk_standby_lag_seconds{application="shop",instance="a",kind="standby"}
        values: 1+60x20
      - series: kolk_standby_lag_seconds{application="shop",instance="b",kind="standby"}
        values: 1x7 61 121 181 1x10
      - series: kolk_standby_lag_seconds{application="shop",instance="c",kind="warmup"}
        values: 1+60x20
    alert_rule_test:
      - {alertname: KolkStandbyLate, eval_time: 5m, exp_alerts: []}
      - alertname: KolkStandbyLate
        eval_time: 10m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: warning}
            exp_annotations:
              summary: shop on a has a standby that is more than a minute behind
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkstandbylate

  - name: standbys that have no instance or never get warm are an alert, a load of twenty minutes is not
    interval: 1m
    input_series:
      - series: kolk_standbys_missing{application="shop",instance="a"}
        values: 2x40
      - series: kolk_standbys_missing{application="shop",instance="b"}
        values: 0x40
      - series: kolk_standbys{application="shop",instance="b",kind="standby",state="loading"}
        values: 1x9 0x30
      - series: kolk_standbys{application="shop",instance="b",kind="standby",state="failed"}
        values: 0x9 1x30
      - series: kolk_standbys{application="shop",instance="c",kind="standby",state="loading"}
        values: 1x19 0x20
      - series: kolk_standbys{application="shop",instance="c",kind="standby",state="warm"}
        values: 0x19 1x20
    alert_rule_test:
      - {alertname: KolkStandbyMissing, eval_time: 29m, exp_alerts: []}
      - alertname: KolkStandbyMissing
        eval_time: 35m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: warning}
            exp_annotations:
              summary: shop on a lacks standbys, or has some that are not warm
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkstandbymissing
          - exp_labels: {application: shop, instance: b, severity: warning}
            exp_annotations:
              summary: shop on b lacks standbys, or has some that are not warm
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkstandbymissing

  - name: planned moves are an alert only if none of them ends
    interval: 1m
    input_series:
      - series: kolk_planned_moves{application="shop",instance="a"}
        values: 2x40
      - series: kolk_planned_moves{application="shop",instance="b"}
        values: 3x15 2x15 1x15
      - series: kolk_planned_moves{application="shop",instance="c"}
        values: 0x40
    alert_rule_test:
      - {alertname: KolkMoveStuck, eval_time: 29m, exp_alerts: []}
      - alertname: KolkMoveStuck
        eval_time: 35m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, severity: warning}
            exp_annotations:
              summary: shop on a has waited for a warm-up for more than 30 minutes
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkmovestuck

  - name: a pause is neither stuck nor late, and is not forgotten
    interval: 1m
    input_series:
      - series: kolk_paused{application="shop",instance="a"}
        values: 1x70
      - series: kolk_input_lag_records{application="shop",instance="a",topic="orders",partition="0"}
        values: 5x70
      - series: kolk_input_records_total{application="shop",instance="a",topic="orders",partition="0"}
        values: 9x70
      - series: kolk_input_lag_seconds{application="shop",instance="a",topic="orders",partition="0"}
        values: 900x70
    alert_rule_test:
      - {alertname: KolkInputStuck, eval_time: 30m, exp_alerts: []}
      - {alertname: KolkInputLate, eval_time: 30m, exp_alerts: []}
      - {alertname: KolkPaused, eval_time: 30m, exp_alerts: []}
      - alertname: KolkPaused
        eval_time: 65m
        exp_alerts:
          - exp_labels: {application: shop, severity: warning}
            exp_annotations:
              summary: shop has been paused for an hour
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkpaused

  - name: one sink stands still, one crawls, one leaves all out, and one has a rival
    interval: 1m
    input_series:
      - series: kolk_sink_lag_seconds{application="shop",instance="a",sink="stuck",topic="out",partition="0"}
        values: 0+60x30
      - series: kolk_sink_rows_total{application="shop",instance="a",sink="stuck",topic="out",partition="0"}
        values: 7x30
      - series: kolk_sink_lag_seconds{application="shop",instance="a",sink="slow",topic="out",partition="0"}
        values: 600x30
      - series: kolk_sink_rows_total{application="shop",instance="a",sink="slow",topic="out",partition="0"}
        values: 0+70x30
      - series: kolk_sink_lag_seconds{application="shop",instance="a",sink="filter",topic="out",partition="0"}
        values: 5x30
      - series: kolk_sink_rows_total{application="shop",instance="a",sink="filter",topic="out",partition="0"}
        values: 0x30
      - series: kolk_sink_notices{application="shop",instance="a",sink="filter"}
        values: 0 1 1 0x27
      - series: kolk_sink_notices{application="shop",instance="a",sink="shared"}
        values: 1x30
    alert_rule_test:
      - {alertname: KolkSinkStuck, eval_time: 5m, exp_alerts: []}
      - alertname: KolkSinkStuck
        eval_time: 12m
        exp_alerts:
          - exp_labels: {application: shop, instance: a, sink: stuck, topic: out, partition: "0", severity: critical}
            exp_annotations:
              summary: sink stuck of shop writes no records of out/0, though there are some
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinkstuck
      - alertname: KolkSinkLate
        eval_time: 12m
        exp_alerts:
          - exp_labels: {application: shop, sink: slow, severity: warning}
            exp_annotations:
              summary: sink slow of shop is 10m 0s behind
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinklate
      - alertname: KolkSinkNotice
        eval_time: 6m
        exp_alerts:
          - exp_labels: {application: shop, sink: shared, severity: warning}
            exp_annotations:
              summary: sink shared of shop waits, or its table may be wrong
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolksinknotice

  - name: one sample fires at once, and for five minutes
    interval: 1m
    input_series:
      - series: &order 'kolk_notices_by_kind{application="shop",instance="a",kind="out-of-order",severity="warning",wrong_results="true"}'
        values: 0x9 1 0x80
    alert_rule_test:
      - {alertname: KolkWrongResults, eval_time: 9m, exp_alerts: []}
      - alertname: KolkWrongResults
        eval_time: 10m
        exp_alerts: &fires
          - exp_labels: {application: shop, kind: out-of-order, severity: warning}
            exp_annotations: &annotations
              summary: "results of shop may be wrong: it has had the notice out-of-order"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults
      - {alertname: KolkWrongResults, eval_time: 14m, exp_alerts: *fires}
      - {alertname: KolkWrongResults, eval_time: 16m, exp_alerts: []}

  - name: a new instance has the notice at its first scrape, and then ends
    interval: 1m
    input_series:
      - {series: *order, values: _x10 1 stale}
    alert_rule_test:
      - {alertname: KolkWrongResults, eval_time: 9m, exp_alerts: []}
      - {alertname: KolkWrongResults, eval_time: 10m, exp_alerts: *fires}
      - {alertname: KolkWrongResults, eval_time: 14m, exp_alerts: *fires}

  - name: several instances give one alert, and other kinds give none
    interval: 1m
    input_series:
      - {series: *order, values: 1x20}
      - series: 'kolk_notices_by_kind{application="shop",instance="b",kind="out-of-order",severity="warning",wrong_results="true"}'
        values: 2x20
      - series: 'kolk_notices_by_kind{application="shop",instance="a",kind="keys",severity="warning",wrong_results="true"}'
        values: 0x20
      - series: 'kolk_notices_by_kind{application="shop",instance="a",kind="brokers",severity="critical",wrong_results="false"}'
        values: 1x20
    alert_rule_test:
      - {alertname: KolkWrongResults, eval_time: 20m, exp_alerts: *fires}

  - name: each application and kind has its alert, whatever the severity of the notice
    interval: 1m
    input_series:
      - {series: *order, values: 1x5}
      - series: 'kolk_notices_by_kind{application="bank",instance="c",kind="second-writer",severity="critical",wrong_results="true"}'
        values: 1x5
    alert_rule_test:
      - alertname: KolkWrongResults
        eval_time: 5m
        exp_alerts:
          - {exp_labels: {application: shop, kind: out-of-order, severity: warning}, exp_annotations: *annotations}
          - exp_labels: {application: bank, kind: second-writer, severity: warning}
            exp_annotations:
              summary: "results of bank may be wrong: it has had the notice second-writer"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults

  - name: the lag of a global table grows, stays, and ends
    interval: 1m
    input_series:
      - series: &rates 'kolk_global_lag_records{application="shop",instance="a",store="rates"}'
        values: 0x9 1+1x4 5x14 0x5
    alert_rule_test:
      - {alertname: KolkGlobalTableStuck, eval_time: 19m, exp_alerts: []}
      - alertname: KolkGlobalTableStuck
        eval_time: 20m
        exp_alerts: &stuck
          - exp_labels: {application: shop, instance: a, severity: warning}
            exp_annotations:
              summary: "a global table of shop on a has stopped following its topic"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkglobaltablestuck
      - {alertname: KolkGlobalTableStuck, eval_time: 30m, exp_alerts: []}

  - name: a table that loads, or follows a busy topic, is not stuck
    interval: 1m
    input_series:
      - {series: *rates, values: 9000-100x20}
      - series: 'kolk_global_lag_records{application="shop",instance="a",store="busy"}'
        values: 3+1x6 2+1x6 4+1x6
    alert_rule_test:
      - {alertname: KolkGlobalTableStuck, eval_time: 20m, exp_alerts: []}

  - name: a table that may not read its topic has no lag to show
    interval: 1m
    input_series:
      - series: 'kolk_notices_by_kind{application="shop",instance="a",kind="denied-topic",severity="info",wrong_results="false"}'
        values: 0x4 1x15 0x5
      - series: 'kolk_notices_by_kind{application="shop",instance="b",kind="out-of-order",severity="warning",wrong_results="true"}'
        values: 1x25
    alert_rule_test:
      - {alertname: KolkGlobalTableStuck, eval_time: 14m, exp_alerts: []}
      - {alertname: KolkGlobalTableStuck, eval_time: 15m, exp_alerts: *stuck}
      - {alertname: KolkGlobalTableStuck, eval_time: 22m, exp_alerts: []}

  - name: a dead letter from before the first scrape fires, and missed scrapes do not fire again
    interval: 1m
    input_series:
      - series: kolk_dead_letters_total{application="shop",instance="a",operator="parse"}
        values: _x10 1x20 stale _x15 1x20
    alert_rule_test:
      - {alertname: KolkDeadLetters, eval_time: 9m, exp_alerts: []}
      - alertname: KolkDeadLetters
        eval_time: 10m
        exp_alerts:
          - exp_labels: {application: shop, operator: parse, severity: warning}
            exp_annotations:
              summary: shop sends records of parse to a topic for dead letters
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkdeadletters
      - {alertname: KolkDeadLetters, eval_time: 21m, exp_alerts: []}
      - {alertname: KolkDeadLetters, eval_time: 50m, exp_alerts: []}
