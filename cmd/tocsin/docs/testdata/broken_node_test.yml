# Scenarios for TocsinNodeCannotNotify. A node makes up to two requests in each of its turns.
# Those that take more than a day are in days_test.yml.
# promtool test rules testdata/broken_node_test.yml
rule_files: [../rules/tocsin.yml]
evaluation_interval: 1m
tests:
- name: a wrong mail password on one node, until its first success
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="email"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="email"}', values: '0+2x20 43+3x99' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="email"}', values: '0x20 4+4x69 280x29' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="email"}', values: '0+2x20 40x69 41+2x29' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="email"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="email"}', values: '0+2x20 43+3x99' }
  promql_expr_test:
  - { eval_time: 50m, expr: 'max_over_time(ALERTS{alertstate="firing"}[50m])', exp_samples: [] }
  - eval_time: 56m
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  - eval_time: 90m
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  - { eval_time: 91m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - { eval_time: 2h, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  alert_rule_test:
  - eval_time: 1h
    alertname: TocsinNodeCannotNotify
    exp_alerts:
    - exp_labels: { severity: warning, job: tocsin, instance: b, integration: email }
      exp_annotations:
        summary: A node cannot send notifications that other nodes can.
        description: 'b fails to send email notifications. Other nodes send them instead, possibly late. Run `tocsin doctor` on any node to see the receiver and the error. For the fix, see "One node can''t deliver" in `tocsin help failures`.'

- name: a node that is restarted while it is broken
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+3x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x59 0 1x59' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0+4x59 _ 0+4x59' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x59 _ 0x59' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0+3x120' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  - eval_time: 62m
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]

- name: two broken nodes of three
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x10 6+6x109' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+2x10 20x109' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x10 6+6x109' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0+2x10 20x109' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0+2x10 26+6x109' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="a"}', value: 1 }, { labels: '{instance="b"}', value: 1 }]

- name: a broken node while the receiver fails now and then for all
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+15x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0+20x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x120' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0+1x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0+15x120' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]

- name: a broken pod, which is then removed
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",namespace="monitoring",pod="tocsin-0",container="tocsin",instance="10.0.0.1:9093"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",namespace="monitoring",pod="tocsin-0",container="tocsin",instance="10.0.0.1:9093",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",namespace="monitoring",pod="tocsin-0",container="tocsin",instance="10.0.0.1:9093",integration="webhook"}', values: '0+3x120' }
  - { series: 'up{job="tocsin",namespace="monitoring",pod="tocsin-1",container="tocsin",instance="10.0.0.2:9093"}', values: '1x60 stale' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",namespace="monitoring",pod="tocsin-1",container="tocsin",instance="10.0.0.2:9093",integration="webhook"}', values: '0+4x60 stale' }
  - { series: 'alertmanager_notifications_total{job="tocsin",namespace="monitoring",pod="tocsin-1",container="tocsin",instance="10.0.0.2:9093",integration="webhook"}', values: '0x60 stale' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="10.0.0.2:9093"}', value: 1 }]
  - { eval_time: 70m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }

- name: with receiver names, one node fails for one receiver, and all nodes for another
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook",receiver_name="shop"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook",receiver_name="shop"}', values: '0+3x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook",receiver_name="shop"}', values: '0+4x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook",receiver_name="shop"}', values: '0x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook",receiver_name="db"}', values: '0x20 6x99' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook",receiver_name="db"}', values: '0x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook",receiver_name="db"}', values: '0x20 6x99' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook",receiver_name="db"}', values: '0x120' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  alert_rule_test:
  - eval_time: 1h
    alertname: TocsinNodeCannotNotify
    exp_alerts:
    - exp_labels: { severity: warning, job: tocsin, instance: b, integration: webhook, receiver_name: shop }
      exp_annotations:
        summary: A node cannot send notifications that other nodes can.
        description: 'b fails to send webhook notifications to shop. Other nodes send them instead, possibly late. Run `tocsin doctor` on any node to see the receiver and the error. For the fix, see "One node can''t deliver" in `tocsin help failures`.'

- name: a short outage of a busy integration
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x40 20 40 60x77' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+2x40 80 80 88+2x77' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x40 20 40 60x77' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0+2x40 80 80 88+2x77' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x40 20 40 60x77' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0+2x40 80 80 88+2x77' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }

- name: a long outage
  # After a group_interval, each failed turn counts as a completed notification.
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x180' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x30 12+2x59 130x89' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x30 30x4 31+1x54 86+1x89' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x180' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x30 12+2x59 130x89' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x35 1+1x54 55x89' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x180' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x30 10+2x59 128x89' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0x35 1+1x54 55x89' }
  promql_expr_test:
  - { eval_time: 3h, expr: 'max_over_time(ALERTS{alertstate="firing"}[3h])', exp_samples: [] }

- name: a single node
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x40 12+4x79' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x10 10x109' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }

- name: a flaky receiver
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+4x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x20 2x29 4x69' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x9 1x59 2x50' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x50 2x69' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0x20 1x29 2x69' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }

- name: a pod that was replaced after an outage
  # The new pod has never failed, and sends the next notification. Node b has had no turn since the outage.
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x10 8x109' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0x10 1x109' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x10 8x109' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x120' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x15 stale' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x10 6x4 stale' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0x15 stale' }
  - { series: 'up{job="tocsin",instance="new-c"}', values: '_x17 1x103' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="new-c",integration="webhook"}', values: '_x17 0x103' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="new-c",integration="webhook"}', values: '_x17 0x2 1x100' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }

- name: another cluster that delivers
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0+4x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0x120' }
  - { series: 'up{job="alertmanager",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="alertmanager",instance="b",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="alertmanager",instance="b",integration="webhook"}', values: '0+3x120' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }

- name: a permanent error for one node, beside a group that all nodes fail to send
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+9x120' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="webhook",reason="clientError"}', values: '0+1x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0+8x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0+8x120' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="b",integration="webhook",reason="clientError"}', values: '0+8x120' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0+1x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0+9x120' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="c",integration="webhook",reason="clientError"}', values: '0+1x120' }
  promql_expr_test:
  - eval_time: 1h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]

- name: a short hang, in which only one node sends three requests
  interval: 70s # the range is no multiple of it, so increase extrapolates
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x40 3x79' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0x120' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x120' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x120' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x40 3x79' }
  promql_expr_test:
  - { eval_time: 2h, expr: 'max_over_time(ALERTS{alertstate="firing"}[2h])', exp_samples: [] }
