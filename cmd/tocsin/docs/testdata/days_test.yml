# Each block says which alerts fire, and that no other does:
# promtool test rules testdata/days_test.yml
rule_files: [../rules/alertmanager.yml, ../rules/tocsin.yml]
evaluation_interval: 30m
tests:
- name: a file that differs, no backup since three days, and a certificate that ends
  interval: 5m
  input_series:
  - { series: 'tocsin_team_config_ok{job="tocsin",instance="a",team="db"}', values: '0x900' }
  - { series: 'tocsin_receiver_broken{job="tocsin",instance="a",receiver="shop",effect="silent"}', values: '1x900' }
  - { series: 'tocsin_config_file_differs{job="tocsin",instance="a"}', values: '1x900' }
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="tocsin",instance="a"}', values: '60x900' }
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="tocsin",instance="b"}', values: '0x900' }
  - { series: 'tocsin_certificate_expiry_timestamp_seconds{job="tocsin",instance="a"}', values: '432000x900' }
  promql_expr_test:
  - eval_time: 72h
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinTeamFileLeftOut",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinReceiverBroken",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinConfigFileDiffers",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinBackupTooOld",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinCertificateEnding",job="tocsin"}', value: 1 }

- name: a broken node of a rarely used integration, until its first success
  # Node b fails after 3, 9, 21 and 26 hours, and succeeds after 33.
  interval: 5m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x481' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="pagerduty"}', values: '0x481' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="pagerduty"}', values: '0x35 1x143 2x143 3x157' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x481' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="pagerduty"}', values: '0x35 2x71 4x143 6x59 8x169' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="pagerduty"}', values: '0x399 1x81' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x481' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="pagerduty"}', values: '0x481' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="pagerduty"}', values: '0x107 1x143 2x229' }
  promql_expr_test:
  - { eval_time: 8h, expr: 'max_over_time(ALERTS{alertstate="firing"}[8h])', exp_samples: [] }
  - eval_time: 11h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  - eval_time: 33h
    expr: count by (instance) (ALERTS{alertname="TocsinNodeCannotNotify",alertstate="firing"})
    exp_samples: [{ labels: '{instance="b"}', value: 1 }]
  - { eval_time: 34h, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }

- name: a short outage of an integration with one group
  # Node a sends a watchdog alert every five minutes. The other nodes get a turn only when it fails.
  interval: 5m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x313' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="a",integration="webhook"}', values: '0x25 8x287' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+1x313' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x313' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="b",integration="webhook"}', values: '0x25 8x287' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x313' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x313' }
  - { series: 'alertmanager_notification_requests_failed_total{job="tocsin",instance="c",integration="webhook"}', values: '0x25 6x287' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="webhook"}', values: '0x313' }
  promql_expr_test:
  - { eval_time: 26h, expr: 'max_over_time(ALERTS{alertstate="firing"}[26h])', exp_samples: [] }
