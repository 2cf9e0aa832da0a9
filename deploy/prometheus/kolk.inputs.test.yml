# promtool test rules kolk.inputs.test.yml
rule_files: [kolk.inputs.yml]
evaluation_interval: 1m
tests:
  - name: one slow record fires at once, and for an hour; partitions give one alert
    interval: 1m
    input_series:
      - series: &prices 'kolk_input_overdue_records_total{application="shop",instance="a",topic="prices",partition="0"}'
        values: 0x69 1x80
      - series: 'kolk_input_overdue_records_total{application="shop",instance="b",topic="prices",partition="1"}'
        values: 0x69 4x80
      - series: 'kolk_input_overdue_records_total{application="shop",instance="a",topic="orders",partition="0"}'
        values: 0x150
    alert_rule_test:
      - {alertname: KolkSlowProducer, eval_time: 69m, exp_alerts: []}
      - alertname: KolkSlowProducer
        eval_time: 70m
        exp_alerts: &slow
          - exp_labels: {application: shop, topic: prices, severity: warning}
            exp_annotations:
              summary: "records of prices reached Kafka too late or out of order, so joins or sessions of shop may be wrong"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkslowproducer
      - {alertname: KolkSlowProducer, eval_time: 128m, exp_alerts: *slow}
      - {alertname: KolkSlowProducer, eval_time: 131m, exp_alerts: []}

  - name: the counter is above 0 at its first scrape
    interval: 1m
    input_series:
      - {series: *prices, values: _x10 3x80}
    alert_rule_test:
      - {alertname: KolkSlowProducer, eval_time: 9m, exp_alerts: []}
      - {alertname: KolkSlowProducer, eval_time: 10m, exp_alerts: *slow}
      - {alertname: KolkSlowProducer, eval_time: 71m, exp_alerts: []}

  - name: the task moves away after one scrape
    interval: 1m
    input_series:
      - {series: *prices, values: _x10 3 stale}
    alert_rule_test:
      - {alertname: KolkSlowProducer, eval_time: 60m, exp_alerts: *slow}

  - name: a task that reopens fires only if it counts again, and missed scrapes do not fire
    interval: 1m
    input_series:
      - {series: *prices, values: 5x69 stale _x6 5x62 0x9 2x5}
    alert_rule_test:
      - {alertname: KolkSlowProducer, eval_time: 135m, exp_alerts: []}
      - {alertname: KolkSlowProducer, eval_time: 145m, exp_alerts: []}
      - {alertname: KolkSlowProducer, eval_time: 152m, exp_alerts: *slow}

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
      - series: 'kolk_notices_by_kind{application="shop",instance="b",kind="order",severity="info",wrong_results="true"}'
        values: 1x25
    alert_rule_test:
      - {alertname: KolkGlobalTableStuck, eval_time: 14m, exp_alerts: []}
      - {alertname: KolkGlobalTableStuck, eval_time: 15m, exp_alerts: *stuck}
      - {alertname: KolkGlobalTableStuck, eval_time: 22m, exp_alerts: []}
