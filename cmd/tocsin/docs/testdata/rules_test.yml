# Each block says which alerts fire, and that no other does:
# promtool test rules testdata/rules_test.yml
rule_files: [../rules/alertmanager.yml, ../rules/tocsin.yml]
evaluation_interval: 1m
tests:
- name: a healthy cluster is quiet
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '1x180' }
  - { series: 'up{job="tocsin",instance="b"}', values: '1x180' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x180' }
  - { series: 'process_start_time_seconds{job="tocsin",instance="a"}', values: '1x180' }
  - { series: 'alertmanager_config_last_reload_successful{job="tocsin",instance="a"}', values: '1x180' }
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="a"}', values: '3x180' }
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="b"}', values: '3x180' }
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="c"}', values: '3x180' }
  - { series: 'alertmanager_cluster_failed_peers{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'alertmanager_config_hash{job="tocsin",instance="a"}', values: '7x180' }
  - { series: 'alertmanager_config_hash{job="tocsin",instance="b"}', values: '7x180' }
  - { series: 'alertmanager_config_hash{job="tocsin",instance="c"}', values: '7x180' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="webhook"}', values: '0+9x180' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="webhook"}', values: '0x180' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="webhook",reason="other"}', values: '0x180' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="b",integration="webhook",reason="other"}', values: '0x180' }
  - { series: 'tocsin_raft_quorum{job="tocsin",instance="a"}', values: '1x180' }
  - { series: 'tocsin_degraded{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_raft_voters{job="tocsin",instance="a"}', values: '3x180' }
  - { series: 'tocsin_raft_voters_reachable{job="tocsin",instance="a"}', values: '3x180' }
  - { series: 'tocsin_raft_voters{job="tocsin",instance="alone"}', values: '1x180' }
  - { series: 'tocsin_raft_voters_reachable{job="tocsin",instance="alone"}', values: '1x180' }
  - { series: 'tocsin_raft_commit_index{job="tocsin",instance="a"}', values: '0+400x180' }
  - { series: 'tocsin_raft_commit_index{job="tocsin",instance="b"}', values: '0+400x180' }
  - { series: 'tocsin_raft_applied_index{job="tocsin",instance="a"}', values: '0+400x180' }
  - { series: 'tocsin_raft_applied_index{job="tocsin",instance="b"}', values: '0 0+400x179' }
  - { series: 'tocsin_raft_storage_failed{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_alert_saves_failed_total{job="tocsin",instance="a"}', values: '3x180' }
  - { series: 'tocsin_alert_posts_refused_total{job="tocsin",instance="a",reason="no_token"}', values: '7x180' }
  - { series: 'tocsin_clock_own_skew_seconds{job="tocsin",instance="a"}', values: '0.2x180' }
  - { series: 'tocsin_clock_skew_seconds{job="tocsin",instance="a",peer="b"}', values: '-1.5x180' }
  - { series: 'tocsin_deliveries_pending{job="tocsin",instance="a"}', values: '0 5 3 0 0 7 0 0 0 0 3 5 2 1 0 3 1 0 0 5 3 0 0 7 0 0 0 0 3 5 2 1 0 3 1 0x145' }
  - { series: 'tocsin_deliveries_pending{job="tocsin",instance="b"}', values: '1x180' }
  - { series: 'tocsin_overlays_pending{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_exchange_peers_behind{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_config_file_differs{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_backup_last_success_timestamp_seconds{job="tocsin",instance="a"}', values: '0x180' }
  - { series: 'tocsin_archive_outdated_files{job="tocsin",instance="a"}', values: '0x10 1x40 0x130' }
  - { series: 'tocsin_certificate_expiry_timestamp_seconds{job="tocsin",instance="a"}', values: '2592000x180' }
  - { series: 'up{job="node",instance="elsewhere"}', values: '0x180' }
  promql_expr_test:
  - { eval_time: 30m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - { eval_time: 2h, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - { eval_time: 3h, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }

- name: a configuration that cannot be loaded
  interval: 1m
  input_series:
  - { series: 'alertmanager_config_last_reload_successful{job="alertmanager",instance="a"}', values: '1x5 0x40' }
  - { series: 'alertmanager_config_last_reload_successful{job="alertmanager",instance="b"}', values: '1x45' }
  promql_expr_test:
  - { eval_time: 12m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - eval_time: 30m
    expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="AlertmanagerFailedReload",instance="a",severity="critical"}', value: 1 }]
  alert_rule_test:
  - eval_time: 30m
    alertname: AlertmanagerFailedReload
    exp_alerts:
    - exp_labels: { severity: critical, job: alertmanager, instance: a }
      exp_annotations:
        summary: A node could not load its configuration.
        description: "a failed to load a configuration and still runs the previous one. Check its log, or validate the file with `tocsin config check`. See `tocsin help runbooks`."

- name: a node that does not see the others, and the others have lost it
  interval: 1m
  input_series:
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="a"}', values: '3x40' }
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="b"}', values: '3x40' }
  - { series: 'alertmanager_cluster_members{job="tocsin",instance="c"}', values: '1x40' }
  - { series: 'alertmanager_cluster_failed_peers{job="tocsin",instance="c"}', values: '2x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="AlertmanagerMembersInconsistent",instance="c",severity="critical"}', value: 1 }
    - { labels: '{alertname="AlertmanagerClusterFailedPeers",instance="c",severity="warning"}', value: 1 }

- name: one node fails to send and another takes over
  interval: 1m
  input_series:
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="slack"}', values: '0+10x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="slack",reason="other"}', values: '0+5x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="slack",reason="clientError"}', values: '0x40' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="slack"}', values: '0+10x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="b",integration="slack",reason="other"}', values: '0x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance, reason) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="AlertmanagerFailedToSendAlerts",instance="a",reason="other"}', value: 1 }]

- name: no node that sends gets through; a third has nothing to send
  interval: 1m
  input_series:
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="slack"}', values: '0+10x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="slack",reason="other"}', values: '0+5x40' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="b",integration="slack"}', values: '0+10x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="b",integration="slack",reason="other"}', values: '0+9x40' }
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="c",integration="slack"}', values: '0x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="c",integration="slack",reason="other"}', values: '0x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, integration, severity) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="AlertmanagerFailedToSendAlerts",integration="slack",severity="warning"}', value: 2 }
    - { labels: '{alertname="AlertmanagerClusterFailedToSendAlerts",integration="slack",severity="critical"}', value: 1 }

- name: an outage that ended 8 minutes ago is not critical
  interval: 1m
  input_series:
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="slack"}', values: '0+10x40' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="slack",reason="other"}', values: '0+10x20 200x20' }
  promql_expr_test:
  - eval_time: 28m
    expr: count by (alertname) (ALERTS)
    exp_samples: [{ labels: '{alertname="AlertmanagerFailedToSendAlerts"}', value: 1 }]

- name: a notification that is rejected at each group_interval is critical
  interval: 1m
  input_series:
  - { series: 'alertmanager_notifications_total{job="tocsin",instance="a",integration="slack"}', values: '0x4 1x4 2x4 3x4 4x4' }
  - { series: 'alertmanager_notifications_failed_total{job="tocsin",instance="a",integration="slack",reason="clientError"}', values: '0x4 1x4 2x4 3x4 4x4' }
  promql_expr_test:
  - eval_time: 20m
    expr: count by (alertname) (ALERTS{alertstate="firing",severity="critical"})
    exp_samples: [{ labels: '{alertname="AlertmanagerClusterFailedToSendAlerts"}', value: 1 }]

- name: configurations that differ
  interval: 1m
  input_series:
  - { series: 'alertmanager_config_hash{job="tocsin",instance="a"}', values: '7x40' }
  - { series: 'alertmanager_config_hash{job="tocsin",instance="b"}', values: '8x40' }
  - { series: 'alertmanager_config_hash{job="alertmanager",instance="x"}', values: '9x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="AlertmanagerConfigInconsistent",job="tocsin"}', value: 1 }]

- name: half of the nodes are down, or start again and again
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a"}', values: '0x40' }
  - { series: 'up{job="tocsin",instance="b"}', values: '0x40' }
  - { series: 'up{job="tocsin",instance="c"}', values: '1x40' }
  - { series: 'up{job="alertmanager",instance="x"}', values: '1x40' }
  - { series: 'process_start_time_seconds{job="alertmanager",instance="x"}', values: '0+10x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="AlertmanagerClusterDown",job="tocsin"}', value: 1 }
    - { labels: '{alertname="AlertmanagerClusterCrashlooping",job="alertmanager"}', value: 1 }

- name: sidecars do not count as nodes
  interval: 1m
  input_series:
  - { series: 'up{job="tocsin",instance="a:9093",container="alertmanager"}', values: '0x40' }
  - { series: 'up{job="tocsin",instance="b:9093",container="alertmanager"}', values: '0x40' }
  - { series: 'up{job="tocsin",instance="c:9093",container="alertmanager"}', values: '1x40' }
  - { series: 'up{job="tocsin",instance="a:8080",container="config-reloader"}', values: '1x40' }
  - { series: 'up{job="tocsin",instance="b:8080",container="config-reloader"}', values: '1x40' }
  - { series: 'up{job="tocsin",instance="c:8080",container="config-reloader"}', values: '1x40' }
  - { series: 'up{job="alertmanager",instance="x:9093",container="alertmanager"}', values: '1x40' }
  - { series: 'up{job="alertmanager",instance="x:8080",container="config-reloader"}', values: '0x40' }
  - { series: 'process_start_time_seconds{job="alertmanager",instance="x:8080",container="config-reloader"}', values: '0+10x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="AlertmanagerClusterDown",job="tocsin"}', value: 1 }]

- name: a node is cut off and sends alone; the others cannot lose another one
  interval: 1m
  input_series:
  - { series: 'tocsin_raft_quorum{job="tocsin",instance="a"}', values: '1x40' }
  - { series: 'tocsin_raft_quorum{job="tocsin",instance="c"}', values: '0x40' }
  - { series: 'tocsin_degraded{job="tocsin",instance="c"}', values: '1x40' }
  - { series: 'tocsin_raft_voters{job="tocsin",instance="a"}', values: '3x40' }
  - { series: 'tocsin_raft_voters_reachable{job="tocsin",instance="a"}', values: '2x40' }
  - { series: 'tocsin_exchange_peers_behind{job="tocsin",instance="c"}', values: '2x40' }
  - { series: 'tocsin_overlays_pending{job="tocsin",instance="c"}', values: '2x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinNoQuorum",instance="c",severity="critical"}', value: 1 }
    - { labels: '{alertname="TocsinDegraded",instance="c",severity="critical"}', value: 1 }
    - { labels: '{alertname="TocsinCannotLoseANode",instance="a",severity="warning"}', value: 1 }
    - { labels: '{alertname="TocsinExchangeBehind",instance="c",severity="warning"}', value: 1 }

- name: a node has no cluster, another one a forgotten start delay
  interval: 1m
  input_series:
  - { series: 'tocsin_raft_quorum{job="tocsin",instance="a"}', values: '0x40' }
  - { series: 'tocsin_degraded{job="tocsin",instance="a"}', values: '1x40' }
  - { series: 'tocsin_without_cluster{job="tocsin",instance="a"}', values: '1x40' }
  - { series: 'tocsin_notifications_paused{job="tocsin",instance="b"}', values: '1x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinWithoutCluster",instance="a",severity="critical"}', value: 1 }
    - { labels: '{alertname="TocsinNotificationsPaused",instance="b",severity="critical"}', value: 1 }

- name: back from a cut, but what was sent does not get into the ledger
  interval: 1m
  input_series:
  - { series: 'tocsin_raft_quorum{job="tocsin",instance="c"}', values: '1x40' }
  - { series: 'tocsin_overlays_pending{job="tocsin",instance="c"}', values: '2x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="TocsinOverlaysUnmerged",instance="c"}', value: 1 }]

- name: a node is behind, and its disk is out of use
  interval: 1m
  input_series:
  - { series: 'tocsin_raft_commit_index{job="tocsin",instance="a"}', values: '0+400x40' }
  - { series: 'tocsin_raft_applied_index{job="tocsin",instance="a"}', values: '0+400x40' }
  - { series: 'tocsin_raft_commit_index{job="tocsin",instance="b"}', values: '10x40' }
  - { series: 'tocsin_raft_applied_index{job="tocsin",instance="b"}', values: '10x40' }
  - { series: 'tocsin_raft_storage_failed{job="tocsin",instance="b"}', values: '1x40' }
  - { series: 'tocsin_alert_saves_failed_total{job="tocsin",instance="b"}', values: '0+1x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinNodeLagging",instance="b"}', value: 1 }
    - { labels: '{alertname="TocsinStorageFailed",instance="b"}', value: 1 }
    - { labels: '{alertname="TocsinAlertsNotSaved",instance="b"}', value: 1 }

- name: a node's state differs, also after a restart, until the node is repaired
  interval: 1m
  input_series:
  - { series: 'tocsin_state_differs{job="tocsin",instance="a"}', values: '0x30' }
  - { series: 'tocsin_state_differs{job="tocsin",instance="b"}', values: '0x4 1x4 0 1x4 0x14' }
  promql_expr_test:
  - { eval_time: 4m, expr: 'ALERTS', exp_samples: [] }
  - eval_time: 5m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinStateDiffers",instance="b"}', value: 1 }
  - eval_time: 10m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinStateDiffers",instance="b"}', value: 1 }
  - { eval_time: 18m, expr: 'ALERTS', exp_samples: [] }

- name: a Prometheus without a token
  interval: 1m
  input_series:
  - { series: 'tocsin_alert_posts_refused_total{job="tocsin",instance="a",reason="no_token"}', values: '0x10 0+1x20 20x20' }
  - { series: 'tocsin_alert_posts_refused_total{job="tocsin",instance="a",reason="role"}', values: '0x50' }
  - { series: 'tocsin_alert_posts_refused_total{job="tocsin",instance="b",reason="no_token"}', values: '3x50' }
  promql_expr_test:
  - { eval_time: 10m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - eval_time: 20m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinAlertPostsRefused",instance="a"}', value: 1 }
  - { eval_time: 45m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }

- name: a team at its limit
  interval: 1m
  input_series:
  - { series: 'tocsin_alerts_dropped_total{job="tocsin",instance="a",reason="team_limit"}', values: '0x10 0+1x20 20x20' }
  - { series: 'tocsin_alerts_dropped_total{job="tocsin",instance="b",reason="invalid"}', values: '3x50' }
  promql_expr_test:
  - eval_time: 20m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinAlertsDropped",instance="a"}', value: 1 }
  - { eval_time: 45m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }

- name: partner
  interval: 1m
  input_series:
  - { series: 'tocsin_partner_taken_over{job="tocsin",instance="a"}', values: '1x10' }
  - { series: 'tocsin_partner_taken_over{job="tocsin",instance="b"}', values: '0x10' }
  promql_expr_test:
  - eval_time: 10m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinPartnerLost",instance="a"}', value: 1 }

- name: clocks
  interval: 1m
  input_series:
  - { series: 'tocsin_clock_own_skew_seconds{job="tocsin",instance="a"}', values: '-3600x40' }
  - { series: 'tocsin_clock_skew_seconds{job="tocsin",instance="b",peer="a"}', values: '-3600x40' }
  promql_expr_test:
  - eval_time: 30m
    expr: count by (alertname, instance) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinClockSkew",instance="a"}', value: 1 }
    - { labels: '{alertname="TocsinClocksApart",instance="b"}', value: 1 }

- name: notifications that do not get out
  interval: 1m
  input_series:
  - { series: 'tocsin_deliveries_pending{job="tocsin",instance="a"}', values: '2x40' }
  - { series: 'tocsin_deliveries_pending{job="tocsin",instance="b"}', values: '3x40' }
  promql_expr_test:
  - { eval_time: 4m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - eval_time: 30m
    expr: count by (alertname, job) (ALERTS{alertstate="firing"})
    exp_samples: [{ labels: '{alertname="TocsinDeliveriesPending",job="tocsin"}', value: 1 }]

- name: a node of the old members came back after a recovery
  interval: 1m
  input_series:
  - { series: 'tocsin_cluster_foreign_peers{job="tocsin",instance="a"}', values: '0x10 1x40' }
  - { series: 'tocsin_cluster_foreign_peers{job="tocsin",instance="b"}', values: '0x10 1x40' }
  - { series: 'tocsin_cluster_foreign_peers{job="tocsin",instance="c"}', values: '0x50' }
  promql_expr_test:
  - { eval_time: 9m, expr: 'ALERTS{alertstate="firing"}', exp_samples: [] }
  - eval_time: 30m
    expr: count by (alertname, instance, severity) (ALERTS{alertstate="firing"})
    exp_samples:
    - { labels: '{alertname="TocsinTwoClusters",instance="a",severity="critical"}', value: 1 }
    - { labels: '{alertname="TocsinTwoClusters",instance="b",severity="critical"}', value: 1 }
