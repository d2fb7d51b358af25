# Each block says which alerts fire, and that no other does:
# promtool test rules testdata/silences_test.yml
rule_files: [../rules/alertmanager.yml, ../rules/tocsin.yml]
evaluation_interval: 1m
tests:
- name: three nodes make one alert, without a gap in a rolling restart, until the silence is extended
  interval: 1m
  input_series:
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="a",namespace="ops",kind="ending",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://a/silence?id=s1"}', values: '80000x2 stale _x3 80000x13 stale' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="b",namespace="ops",kind="ending",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://b/silence?id=s1"}', values: '80000x7 stale _x3 80000x8 stale' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="c",namespace="ops",kind="ending",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://c/silence?id=s1"}', values: '80000x12 stale _x3 80000x3 stale' }
  promql_expr_test:
  - eval_time: 20m
    expr: ALERTS{alertstate="firing"}
    exp_samples:
    - { labels: 'ALERTS{alertname="TocsinSilenceEnding",alertstate="firing",severity="info",silence_first_id="s1",silence_team="db"}', value: 1 }
  - { eval_time: 20m, expr: 'sum(count_over_time(ALERTS[1h]))', exp_samples: [{ labels: '{}', value: 21 }] }
  - { eval_time: 20m, expr: 'count(count_over_time(ALERTS[1h]))', exp_samples: [{ labels: '{}', value: 1 }] }
  - { eval_time: 24m, expr: ALERTS, exp_samples: [] }
- name: an edit of the ID, the author and the comment reaches the nodes at different scrapes
  interval: 1m
  input_series:
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="a",namespace="ops",kind="forgotten",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://a/silence?id=s1"}', values: '60x4 stale' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="b",namespace="ops",kind="forgotten",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://b/silence?id=s1"}', values: '60x5 stale' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="a",namespace="ops",kind="forgotten",silence_first_id="s1",silence_id="s2",silence_author="bob",silence_comment="still waiting",silence_matchers="alertname=~\"Disk.*\"",silence_team="db",silence_url="http://a/silence?id=s2"}', values: '_x5 60x15' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="b",namespace="ops",kind="forgotten",silence_first_id="s1",silence_id="s2",silence_author="bob",silence_comment="still waiting",silence_matchers="alertname=~\"Disk.*\"",silence_team="db",silence_url="http://b/silence?id=s2"}', values: '_x6 60x14' }
  promql_expr_test:
  - eval_time: 5m
    expr: ALERTS{alertstate="firing"}
    exp_samples:
    - { labels: 'ALERTS{alertname="TocsinSilenceForgotten",alertstate="firing",severity="info",silence_first_id="s1",silence_team="db"}', value: 1 }
  - { eval_time: 20m, expr: 'sum(count_over_time(ALERTS[1h]))', exp_samples: [{ labels: '{}', value: 21 }] }
  - { eval_time: 20m, expr: 'count(count_over_time(ALERTS[1h]))', exp_samples: [{ labels: '{}', value: 1 }] }
- name: a single node restarts, and the texts name the silence
  interval: 1m
  input_series:
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="a",namespace="ops",kind="ending",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://a/silence?id=s1"}', values: '80000x4 stale 80000x5' }
  - { series: 'tocsin_silence_reminder_timestamp_seconds{job="tocsin",instance="a",namespace="ops",kind="forgotten",silence_first_id="s1",silence_id="s1",silence_author="ann",silence_comment="new disk",silence_matchers="alertname=\"DiskFull\"",silence_team="db",silence_url="http://a/silence?id=s1"}', values: '60x4 stale 60x5' }
  alert_rule_test:
  - eval_time: 5m
    alertname: TocsinSilenceEnding
    exp_alerts:
    - exp_labels: { severity: info, silence_first_id: s1, silence_team: db }
      exp_annotations:
        summary: 'A silence of alertname="DiskFull" by ann ends within a day: new disk'
        description: "The silence of team db ends at 1970-01-01 22:13:20 +0000 UTC, and still mutes firing alerts. To keep them muted, run `tocsin silence extend s1 +2d`, or open http://a/silence?id=s1 to edit it. See `tocsin help runbooks`."
  - eval_time: 5m
    alertname: TocsinSilenceForgotten
    exp_alerts:
    - exp_labels: { severity: info, silence_first_id: s1, silence_team: db }
      exp_annotations:
        summary: 'A silence of alertname="DiskFull" by ann has lasted over a week: new disk'
        description: "The silence of team db began at 1970-01-01 00:01:00 +0000 UTC, and mutes a critical alert. If it is no longer needed, run `tocsin silence expire s1`, or open http://a/silence?id=s1 to edit it. See `tocsin help runbooks`."
