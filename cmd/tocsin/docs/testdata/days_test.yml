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
  - { series: 'tocsin_archive_outdated_files{job="tocsin",instance="a"}', values: '2x900' }
  - { series: 'tocsin_archive_outdated_files{job="tocsin",instance="b"}', values: '0x900' }
  - { series: 'tocsin_certificate_expiry_timestamp_seconds{job="tocsin",instance="a"}', values: '432000x900' }
  promql_expr_test:
  - eval_time: 72h
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinTeamFileLeftOut",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinReceiverBroken",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinConfigFileDiffers",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinBackupTooOld",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinArchiveOutdated",job="tocsin"}', value: 1 }
    - { labels: '{alertname="TocsinCertificateEnding",job="tocsin"}', value: 1 }
- name: a schedule that has never succeeded, one that was turned off, and one that works on another node
  interval: 5m
  input_series:
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="tocsin",instance="a"}', values: '0x900' }
  - { series: 'tocsin_backup_failures_total{job="tocsin",instance="a"}', values: '0+5x620 3100x280' }
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="alertmanager",instance="a"}', values: '0x900' }
  - { series: 'tocsin_backup_failures_total{job="alertmanager",instance="a"}', values: '0+5x900' }
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="alertmanager",instance="b"}', values: '1+300x900' }
  promql_expr_test:
  - eval_time: 2h
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinBackupTooOld",job="tocsin"}', value: 1 }
  - eval_time: 72h
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples: []
