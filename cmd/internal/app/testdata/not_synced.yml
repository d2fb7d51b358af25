# The rule by which many who run Prometheus look for instances whose
# configurations differ: it waits for nothing.
groups:
  - name: synced
    rules:
      - alert: PrometheusAlertmanagerConfigNotSynced
        expr: count(count_values("config_hash", alertmanager_config_hash)) > 1
        for: 0m
        labels:
          severity: warning
