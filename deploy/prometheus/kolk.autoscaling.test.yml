# promtool test rules kolk.autoscaling.test.yml
# Samples are a minute apart, so "0+57x60" is 95 % busy. Series that do not affect a case are left out.
rule_files: [kolk.autoscaling.yml]
evaluation_interval: 1m
tests:
  - name: full workers get another instance, once there is a whole window
    interval: 1m
    input_series: [
      &a {series: 'kolk_state{application="shop",instance="a",state="running"}', values: 1x60},
      &a-worker {series: 'kolk_workers{application="shop",instance="a"}', values: 1x60},
      &b {series: 'kolk_state{application="shop",instance="b",state="running"}', values: 1x60},
      &b-worker {series: 'kolk_workers{application="shop",instance="b"}', values: 1x60},
      &tasks {series: 'kolk_tasks{application="shop",instance="a",state="running"}', values: 4x60},
      &no-standby {series: 'kolk_standbys_configured{application="shop",instance="a"}', values: 0x60},
      &forecast {series: 'kolk_restore_forecast_seconds{application="shop",instance="a"}', values: 10x60},
      &a-full {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+57x60},
      &b-full {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+57x60},
      &task0 {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+28x60},
      &task1 {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="1"}', values: 0+28x60},
      &task2 {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="2"}', values: 0+28x60},
      &task3 {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="3"}', values: 0+28x60},
      ]
    promql_expr_test:
      - {expr: &wanted 'application:kolk_instances:wanted', eval_time: 3m, exp_samples: []}
      - {expr: *wanted, eval_time: 8m, exp_samples: [{labels: &shop 'application:kolk_instances:wanted{application="shop"}', value: 3}]}

  - name: all workers of an instance count
    interval: 1m
    input_series: [
      *a, *a-full, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3,
      {series: 'kolk_workers{application="shop",instance="a"}', values: 2x60},
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="1"}', values: 0+57x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 8m, exp_samples: [{labels: *shop, value: 2}]}

  - name: light load removes one instance at a time, each after 15 minutes
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast,
      {series: 'kolk_state{application="shop",instance="c",state="running"}', values: 1x24 stale},
      {series: 'kolk_workers{application="shop",instance="c"}', values: 1x24 stale},
      &a-light {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+6x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 19m, exp_samples: [{labels: *shop, value: 3}]}
      - {expr: *wanted, eval_time: 23m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 43m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 48m, exp_samples: [{labels: *shop, value: 1}]}

  - name: a peak restarts the wait
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast,
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0x10 57+57x4 285x45},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 28m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 35m, exp_samples: [{labels: *shop, value: 1}]}

  - name: large state waits for three restore forecasts
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *a-light,
      {series: 'kolk_restore_forecast_seconds{application="shop",instance="a"}', values: 600x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 34m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 38m, exp_samples: [{labels: *shop, value: 1}]}

  - name: an idle application keeps one instance
    interval: 1m
    input_series: [
      *a, *a-worker, *tasks, *no-standby, *forecast,
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 30m, exp_samples: [{labels: *shop, value: 1}]}

  - name: standbys keep their instances
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *forecast, *a-light,
      {series: 'kolk_standbys_configured{application="shop",instance="a"}', values: 1x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 30m, exp_samples: [{labels: *shop, value: 2}]}

  - name: standbys get the instances that they lack
    interval: 1m
    input_series: [
      *a, *a-worker, *tasks, *forecast, *a-light,
      {series: 'kolk_standbys_configured{application="shop",instance="a"}', values: 2x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 8m, exp_samples: [{labels: *shop, value: 3}]}

  - name: one hot task gets no further instance
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-full,
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+40x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+57x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="1"}', values: 0+40x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 8m, exp_samples: [{labels: *shop, value: 2}]}

  - name: one hot task costs no instance
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-full,
      &c {series: 'kolk_state{application="shop",instance="c",state="running"}', values: 1x60},
      &c-worker {series: 'kolk_workers{application="shop",instance="c"}', values: 1x60},
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+40x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+57x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="1"}', values: 0+40x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 30m, exp_samples: [{labels: *shop, value: 3}]}

  - name: an instance that can get no task goes
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *c, *c-worker, *no-standby, *forecast, *a-full, *b-full,
      {series: 'kolk_tasks{application="shop",instance="a",state="running"}', values: 2x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+57x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="1"}', values: 0+57x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 8m, exp_samples: [{labels: *shop, value: 3}]}
      - {expr: *wanted, eval_time: 23m, exp_samples: [{labels: *shop, value: 2}]}

  - name: a hot task that moves is still one task
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-full,
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+35x60},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+57x10 stale},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="0"}', values: _x10 0+57x50},
      {series: 'kolk_task_busy_seconds_total{application="shop",instance="b",topic="in",partition="1"}', values: 0+35x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 12m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 13m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 14m, exp_samples: [{labels: *shop, value: 2}]}

  - name: a restart between two scrapes resets the counters
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3, *a-full,
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+57x10 40+57x49},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 12m, exp_samples: [{labels: *shop, value: 3}]}

  - name: an instance that cannot be scraped is not given up
    interval: 1m
    input_series: [
      *a, *a-worker, *tasks, *no-standby, *forecast,
      {series: 'kolk_state{application="shop",instance="b",state="running"}', values: 1x10 stale},
      {series: 'kolk_workers{application="shop",instance="b"}', values: 1x10 stale},
      {series: 'up{instance="b"}', values: 1x10 0x49},
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+30x60},
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+30x10 stale},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 40m, exp_samples: [{labels: *shop, value: 2}]}

  - name: a warm-up holds the number
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3,
      &a-rises {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+30x10 357+57x49},
      &b-rises {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: 0+30x10 357+57x49},
      {series: 'kolk_planned_moves{application="shop",instance="a"}', values: 0x9 1x10 0x39},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 24m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 27m, exp_samples: [{labels: *shop, value: 3}]}

  - name: a restore holds the number
    interval: 1m
    input_series: [
      *a, *a-worker, *b-worker, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3, *a-rises, *b-rises,
      {series: 'kolk_state{application="shop",instance="b",state="running"}', values: 1x9 0x10 1x39},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 24m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 27m, exp_samples: [{labels: *shop, value: 3}]}

  - name: a pause holds the number
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast,
      &a-stops {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+57x10 570x49},
      {series: 'kolk_paused{application="shop",instance="a"}', values: 0x10 1x24 0x24},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 50m, exp_samples: [{labels: *shop, value: 2}]}
      - {expr: *wanted, eval_time: 58m, exp_samples: [{labels: *shop, value: 1}]}

  - name: a broker outage holds the number
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-stops,
      {series: 'kolk_brokers_unreachable{application="shop",instance="a"}', values: 0x10 1x49},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 50m, exp_samples: [{labels: *shop, value: 2}]}

  - name: failing commits remove no instance
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-stops,
      {series: 'kolk_commit_duration_seconds_count{application="shop",instance="a",result="failed"}', values: 0x10 1+1x49},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 50m, exp_samples: [{labels: *shop, value: 2}]}

  - name: lag removes no instance
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-stops,
      {series: 'kolk_input_lag_seconds{application="shop",instance="a",topic="in",partition="0"}', values: 0x10 60+60x49},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 50m, exp_samples: [{labels: *shop, value: 2}]}

  - name: a standby that loads removes no instance
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-light,
      {series: 'kolk_standbys{application="shop",instance="a",kind="standby",state="loading"}', values: 1x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 30m, exp_samples: [{labels: *shop, value: 2}]}

  - name: the extra pod of a rolling update is not adopted
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *a-full,
      {series: 'kolk_state{application="shop",instance="c",state="running"}', values: _x10 0x20},
      {series: 'kolk_workers{application="shop",instance="c"}', values: _x10 1x20},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 25m, exp_samples: [{labels: *shop, value: 2}]}

  - name: there is no value until the last instance of 0.4.0 is upgraded
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *a-full, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3,
      {series: 'kolk_workers{application="shop",instance="b"}', values: _x30 1x30},
      {series: 'kolk_worker_busy_seconds_total{application="shop",instance="b",worker="0"}', values: _x30 0+57x30},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 29m, exp_samples: []}
      - {expr: *wanted, eval_time: 36m, exp_samples: [{labels: *shop, value: 3}]}

  - name: there is no value without instances
    interval: 1m
    input_series: [
      *tasks, *no-standby, *forecast, *a-light,
      {series: 'kolk_state{application="shop",instance="a",state="running"}', values: 1x10 stale},
      {series: 'kolk_workers{application="shop",instance="a"}', values: 1x10 stale},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 10m, exp_samples: [{labels: *shop, value: 1}]}
      - {expr: *wanted, eval_time: 12m, exp_samples: []}

  - name: two applications in one process are apart
    interval: 1m
    input_series: [
      *a, *a-worker, *b, *b-worker, *tasks, *no-standby, *forecast, *task0, *task1, *task2, *task3, *a-rises, *b-rises,
      {series: 'kolk_state{application="bank",instance="a",state="running"}', values: 1x60},
      {series: 'kolk_workers{application="bank",instance="a"}', values: 1x60},
      {series: 'kolk_tasks{application="bank",instance="a",state="running"}', values: 4x60},
      {series: 'kolk_standbys_configured{application="bank",instance="a"}', values: 0x60},
      {series: 'kolk_worker_busy_seconds_total{application="bank",instance="a",worker="0"}', values: 0+6x60},
      {series: 'kolk_paused{application="bank",instance="a"}', values: 0x9 1x50},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 18m, exp_samples: [{labels: *shop, value: 3}, {labels: 'application:kolk_instances:wanted{application="bank"}', value: 1}]}

  - name: workers that stay behind are full, although commits take much of their time
    interval: 1m
    input_series: [
      *a, *a-worker, *tasks, *no-standby, *forecast,
      &a-commits {series: 'kolk_worker_busy_seconds_total{application="shop",instance="a",worker="0"}', values: 0+34x60},
      &falls-behind {series: 'kolk_input_lag_seconds{application="shop",instance="a",topic="in",partition="0"}', values: 0x10 90x49},
      &main-task {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="0"}', values: 0+33x60},
      &live-task {series: 'kolk_task_busy_seconds_total{application="shop",instance="a",topic="in",partition="1"}', values: 0+1x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 12m, exp_samples: [{labels: *shop, value: 1}]}
      - {expr: *wanted, eval_time: 18m, exp_samples: [{labels: *shop, value: 2}]}

  - name: a backlog beside idle workers gets no further instance
    interval: 1m
    input_series: [
      *a, *tasks, *no-standby, *forecast, *a-commits, *falls-behind, *main-task, *live-task,
      {series: 'kolk_workers{application="shop",instance="a"}', values: 4x60},
      ]
    promql_expr_test:
      - {expr: *wanted, eval_time: 18m, exp_samples: [{labels: *shop, value: 1}]}
