package dev

import "fmt"

// demoConfig returns a configuration that routes every alert to the sink.
func demoConfig(sinkURL string) string {
	return fmt.Sprintf(`# Demo configuration. The intervals are short so that you can watch them pass.
route:
  receiver: team
  group_by: [alertname]
  group_wait: 1s
  group_interval: 5s
  repeat_interval: 1h
  routes:
    - matchers: [severity="critical"]
      receiver: oncall
receivers:
  - name: team
    webhook_configs:
      - url: %[1]s
  - name: oncall
    webhook_configs:
      - url: %[1]s
inhibit_rules:
  - source_matchers: [severity="critical"]
    target_matchers: [severity="warning"]
    equal: [instance]
`, sinkURL)
}
