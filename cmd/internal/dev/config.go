package dev

import "fmt"

// mainConfig returns the demo's alertmanager.yml. Every receiver posts to the sink.
func mainConfig(sinkURL string) string {
	return fmt.Sprintf(`# Demo configuration. The intervals are short so that you can watch them pass.
route:
  receiver: team
  group_by: [alertname]
  group_wait: 1s
  group_interval: 5s
  repeat_interval: 1h
  routes:
    - matchers: [alertname="Watchdog"]
      receiver: no-one
    - matchers: [severity="critical"]
      receiver: oncall
    - matchers: [namespace!=""]  # as in kube-prometheus-stack, several rules share a group
      group_by: [namespace]
receivers:
  - name: no-one
  - name: team
    webhook_configs:
      - url: %[1]s
  - name: oncall  # a rotation; see tocsin.yml
  - name: ann
    webhook_configs:
      - url: %[1]s
  - name: bob
    webhook_configs:
      - url: %[1]s
  - name: leads
    webhook_configs:
      - url: %[1]s
  - name: sms
    webhook_configs:
      - url: %[1]s
inhibit_rules:
  - source_matchers: [severity="critical", instance!=""]
    target_matchers: [severity="warning"]
    equal: [instance]
`, sinkURL)
}

// extensionsConfig is the demo's tocsin.yml.
const extensionsConfig = `# Tocsin's own features. See "tocsin help tocsin-yml".
messages: tocsin
receivers:
  oncall:
    rotation: {members: [ann, bob], start: 2026-01-05 09:00, shift: 1d}
    escalate: [{after: 1m, to: leads}]  # if nobody acknowledges
  ann:
    fallback: {after: 15s, to: sms}     # if notifications to ann keep failing
  bob:
    fallback: {after: 15s, to: sms}
heartbeats:
  - {name: prometheus, matchers: [alertname="Watchdog"], by: [cluster], after: 2m, labels: {severity: critical}}
`
