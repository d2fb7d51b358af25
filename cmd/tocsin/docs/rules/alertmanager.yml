# Alerts with the same names and meanings as Alertmanager's standard alerts.
groups:
- name: alertmanager
  rules:
  - alert: AlertmanagerFailedReload
    # max_over_time covers missed scrapes.
    expr: max_over_time(alertmanager_config_last_reload_successful{job=~"alertmanager|tocsin"}[5m]) == 0
    for: 10m
    labels:
      severity: critical
    annotations:
      summary: A node could not load its configuration.
      description: "{{ $labels.instance }} failed to load a configuration and still runs the previous one. Check its log, or validate the file with `tocsin config check`. See `tocsin help runbooks`."
  - alert: AlertmanagerMembersInconsistent
    expr: |
      max_over_time(alertmanager_cluster_members{job=~"alertmanager|tocsin"}[5m])
        < on (job) group_left ()
      count by (job) (max_over_time(alertmanager_cluster_members{job=~"alertmanager|tocsin"}[5m]))
    for: 15m
    labels:
      severity: critical
    annotations:
      summary: A node does not see all members of its cluster.
      description: "{{ $labels.instance }} sees {{ $value }} nodes of {{ $labels.job }}, itself included. `tocsin doctor` finds blocked ports and wrong addresses. See `tocsin help runbooks`."
  - alert: AlertmanagerFailedToSendAlerts
    expr: |
      rate(alertmanager_notifications_failed_total{job=~"alertmanager|tocsin"}[15m])
        / ignoring (reason) group_left ()
      rate(alertmanager_notifications_total{job=~"alertmanager|tocsin"}[15m])
        > 0.01
    for: 5m
    labels:
      severity: warning
    annotations:
      summary: A node fails to send notifications.
      description: "{{ $labels.instance }} fails to send {{ $value | humanizePercentage }} of its {{ $labels.integration }} notifications ({{ $labels.reason }}). Run `tocsin doctor` and `tocsin deliveries --outcome failed` for details. See `tocsin help runbooks`."
  - alert: AlertmanagerClusterFailedToSendAlerts
    # A node with nothing to send has no failure ratio (0 / 0), so min ignores it. The ratio stays
    # high for 15 minutes after an outage, so a recent failure is required too. A rejected
    # notification is retried once per group_interval, and 7 minutes cover the default of 5.
    expr: |
      min by (job, integration) (
        sum by (job, instance, integration) (rate(alertmanager_notifications_failed_total{job=~"alertmanager|tocsin"}[15m]))
          /
        sum by (job, instance, integration) (rate(alertmanager_notifications_total{job=~"alertmanager|tocsin"}[15m]))
      ) > 0.01
        and
      sum by (job, integration) (rate(alertmanager_notifications_failed_total{job=~"alertmanager|tocsin"}[7m])) > 0
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: Some notifications fail on every node that sends them.
      description: "In the last 15 minutes, at least {{ $value | humanizePercentage }} of the {{ $labels.integration }} notifications failed on each node of {{ $labels.job }} that sent any. Run `tocsin deliveries --outcome failed` for details. See `tocsin help runbooks`."
  - alert: AlertmanagerConfigInconsistent
    expr: count by (job) (count_values by (job) ("config_hash", alertmanager_config_hash{job=~"alertmanager|tocsin"})) != 1
    for: 20m
    labels:
      severity: critical
    annotations:
      summary: The nodes of a cluster run different configurations.
      description: "The nodes of {{ $labels.job }} run {{ $value }} different configurations. `tocsin status` shows which node runs which version. See `tocsin help runbooks`."
  - alert: AlertmanagerClusterDown
    # On Kubernetes, the job also scrapes the sidecars that reload the configuration. They are not nodes.
    expr: |
      count by (job) (avg_over_time(up{job=~"alertmanager|tocsin",container!~".*reload.*"}[5m]) < 0.5)
        /
      count by (job) (up{job=~"alertmanager|tocsin",container!~".*reload.*"})
        >= 0.5
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: At least half of the nodes are down.
      description: "{{ $value | humanizePercentage }} of the nodes of {{ $labels.job }} were up for less than half of the last five minutes. See `tocsin help runbooks`."
  - alert: AlertmanagerClusterCrashlooping
    expr: |
      count by (job) (changes(process_start_time_seconds{job=~"alertmanager|tocsin",container!~".*reload.*"}[10m]) > 4)
        /
      count by (job) (up{job=~"alertmanager|tocsin",container!~".*reload.*"})
        >= 0.5
    for: 5m
    labels:
      severity: critical
    annotations:
      summary: At least half of the nodes are crash looping.
      description: "{{ $value | humanizePercentage }} of the nodes of {{ $labels.job }} were started five times or more within ten minutes. See `tocsin help runbooks`."
  - alert: AlertmanagerClusterFailedPeers
    expr: max_over_time(alertmanager_cluster_failed_peers{job=~"alertmanager|tocsin"}[5m]) > 0
    for: 15m
    labels:
      severity: warning
    annotations:
      summary: A node cannot reach some of its peers.
      description: "{{ $labels.instance }} cannot reach {{ $value }} of its peers. If a node is gone permanently, remove it with `tocsin raft remove-peer`. See `tocsin help runbooks`."
