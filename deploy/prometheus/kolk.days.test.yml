# promtool test rules kolk.days.test.yml
# These tests span days, so the rules are evaluated less often.
rule_files: [kolk.rules.yml]
evaluation_interval: 1h
tests:
  - name: checkpoints that take longer than before, but not steady ones, short ones or a burst
    interval: 30m
    input_series:
      - series: kolk_checkpoint_duration_seconds_sum{application="young",result="ok"}
        values: 0+200x47 9600+300x400
      - series: kolk_checkpoint_duration_seconds_count{application="young",result="ok"}
        values: 0+100x450
      - series: kolk_checkpoint_duration_seconds_sum{application="creeps",result="ok"}
        values: 0+200x99 20000+230x99 43000+260x250
      - series: kolk_checkpoint_duration_seconds_count{application="creeps",result="ok"}
        values: 0+100x450
      - series: kolk_checkpoint_duration_seconds_sum{application="steady",result="ok"}
        values: 0+400x450
      - series: kolk_checkpoint_duration_seconds_count{application="steady",result="ok"}
        values: 0+100x450
      - series: kolk_checkpoint_duration_seconds_sum{application="short",result="ok"}
        values: 0+10x47 480+90x400
      - series: kolk_checkpoint_duration_seconds_count{application="short",result="ok"}
        values: 0+100x450
      - series: kolk_checkpoint_duration_seconds_sum{application="burst",result="ok"}
        values: 0+200x55 20000+200x400
      - series: kolk_checkpoint_duration_seconds_count{application="burst",result="ok"}
        values: 0+100x450
    alert_rule_test:
      - alertname: KolkCheckpointsSlower
        eval_time: 29h
        exp_alerts:
          - exp_labels: {application: young, severity: warning}
            exp_annotations:
              summary: checkpoints of young take ever longer, now 3s
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkcheckpointsslower
      - alertname: KolkCheckpointsSlower
        eval_time: 200h
        exp_alerts:
          - exp_labels: {application: creeps, severity: warning}
            exp_annotations:
              summary: checkpoints of creeps take ever longer, now 2.6s
              runbook_url: https://github.com/kolkstreams/kolk/blob/main/docs/alerts.md#kolkcheckpointsslower
