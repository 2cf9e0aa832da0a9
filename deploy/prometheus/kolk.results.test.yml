# promtool test rules kolk.results.test.yml
rule_files: [kolk.results.yml]
evaluation_interval: 1m
tests:
  - name: one sample fires at once, and for an hour
    interval: 1m
    input_series:
      - series: &order 'kolk_notices_by_kind{application="shop",instance="a",kind="order",severity="info",wrong_results="true"}'
        values: 0x9 1 0x80
    alert_rule_test:
      - {alertname: KolkWrongResults, eval_time: 9m, exp_alerts: []}
      - alertname: KolkWrongResults
        eval_time: 10m
        exp_alerts: &fires
          - exp_labels: {application: shop, kind: order, severity: warning}
            exp_annotations: &annotations
              summary: "results of shop may be wrong: it has had the notice order"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults
      - {alertname: KolkWrongResults, eval_time: 69m, exp_alerts: *fires}
      - {alertname: KolkWrongResults, eval_time: 71m, exp_alerts: []}

  - name: a new instance has the notice at its first scrape, and then ends
    interval: 1m
    input_series:
      - {series: *order, values: _x10 1 stale}
    alert_rule_test:
      - {alertname: KolkWrongResults, eval_time: 9m, exp_alerts: []}
      - {alertname: KolkWrongResults, eval_time: 10m, exp_alerts: *fires}
      - {alertname: KolkWrongResults, eval_time: 60m, exp_alerts: *fires}

  - name: several instances give one alert, and other kinds give none
    interval: 1m
    input_series:
      - {series: *order, values: 1x20}
      - series: 'kolk_notices_by_kind{application="shop",instance="b",kind="order",severity="info",wrong_results="true"}'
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
          - {exp_labels: {application: shop, kind: order, severity: warning}, exp_annotations: *annotations}
          - exp_labels: {application: bank, kind: second-writer, severity: warning}
            exp_annotations:
              summary: "results of bank may be wrong: it has had the notice second-writer"
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults
