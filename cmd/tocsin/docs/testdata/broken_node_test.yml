# Scenarios for TocsinNodeCannotNotify. A node that has just started doesn't export the gauge.
# promtool test rules testdata/broken_node_test.yml
rule_files: [../rules/tocsin.yml]
evaluation_interval: 1m
tests:
- name: a broken node, until its first success
  interval: 1m
  input_series:
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="a"}', values: '0x60' }
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="b"}', values: '0x9 1x29 0x20' }
  promql_expr_test:
  - { eval_time: 19m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - eval_time: 1h
    expr: sum by (instance) (count_over_time(ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"}[1h]))
    exp_samples: [{ labels: '{instance="b"}', value: 20 }]
  - { eval_time: 40m, expr: 'ALERTS', exp_samples: [] }
  alert_rule_test:
  - eval_time: 20m
    alertname: TocsinNodeCannotNotify
    exp_alerts:
    - exp_labels: { severity: warning, job: tocsin, instance: b }
      exp_annotations:
        summary: A node cannot send notifications that other nodes can.
        description: 'b cannot notify some receivers. Other nodes send its notifications, possibly late. Run `tocsin doctor` on any node to see the receivers and the errors. See `tocsin help runbooks`.'

- name: a node that is named for a few minutes
  interval: 1m
  input_series:
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="a"}', values: '0x9 1x7 0x42' }
  promql_expr_test:
  - { eval_time: 1h, expr: 'count_over_time(ALERTS{alertstate="firing"}[1h])', exp_samples: [] }

- name: a restart of 13 minutes, and a failed scrape
  interval: 1m
  input_series:
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="restarted"}', values: '1x19 stale _x12 1x27' }
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="unreachable"}', values: '1x19 stale 1x39' }
  promql_expr_test:
  # Each alert fires in every minute from 10 to 60.
  - eval_time: 1h
    expr: sum by (instance) (count_over_time(ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"}[1h]))
    exp_samples: [{ labels: '{instance="restarted"}', value: 51 }, { labels: '{instance="unreachable"}', value: 51 }]

- name: a pod that is replaced by a broken pod, and then by a working one
  interval: 1m
  input_series:
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="first"}', values: '1x19 stale' }
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="second"}', values: '_x21 1x18 stale' }
  - { series: 'tocsin_node_cannot_notify{job="tocsin",instance="third"}', values: '_x41 0x19' }
  promql_expr_test:
  # In every minute from 10 to 50, an alert fires.
  - eval_time: 50m
    expr: count_over_time(count(ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})[50m:1m])
    exp_samples: [{ labels: '{}', value: 41 }]
  - eval_time: 35m
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="second"}', value: 1 }]
  - { eval_time: 55m, expr: 'ALERTS', exp_samples: [] }
