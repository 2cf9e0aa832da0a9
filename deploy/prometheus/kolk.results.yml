# The alert for wrong results. Load it beside kolk.rules.yml. docs/notices.md lists the kinds.
groups:
  - name: kolk-results
    rules:
      - alert: KolkWrongResults
        # One sample is enough, so there is no "for". The hour outlasts a restart, which ends most notices but corrects nothing.
        expr: max by (application, kind) (max_over_time(kolk_notices_by_kind{wrong_results="true"}[1h])) > 0
        labels:
          severity: warning
        annotations:
          summary: "results of {{ $labels.application }} may be wrong: it has had the notice {{ $labels.kind }}"
          runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkwrongresults
