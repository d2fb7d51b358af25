package load

import (
	"encoding/pem"
	"fmt"
	"strings"
	"time"
)

// A burst has BurstGroups groups of two alerts, which are all due BurstWait after their start.
const (
	BurstGroups = 1000
	BurstWait   = 10 * time.Second
	burstTeams  = 10
)

// BurstConfig returns the configuration for a burst. It needs Template, and a Slack from
// NewRemoteSlack.
func BurstConfig(slack *Slack) string {
	var b strings.Builder
	fmt.Fprintf(&b, `global: {http_config: {tls_config: {ca: %q}}}
templates: [%s]
route:
  receiver: nobody
  group_by: [namespace, alertname]
  group_wait: %s
  routes:
`, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: slack.Certificate().Raw}), TemplateFile, BurstWait)
	Company{Teams: burstTeams}.writeTeams(&b, slack.URL)
	return b.String()
}

// BurstAlerts returns the alerts of a burst.
func BurstAlerts(start time.Time) Alerts {
	return batchAlerts(2*BurstGroups, func(b []byte, i int) []byte {
		const value = 90
		group := i / 2
		namespace := fmt.Sprintf("team-%d-prod", group%burstTeams)
		return fmt.Appendf(b, alertFormat, podName(i), value, formatTime(start), group/burstTeams, namespace, i, "warning", "prometheus")
	})
}
