package load

import (
	"fmt"
	"strings"
)

// RoutesConfig returns a configuration with n routes, each with a regular expression and a webhook of
// its own. Only the first route has the given group_wait, so changing it is a small edit.
func RoutesConfig(n int, webhookURL, groupWait string) string {
	var routes, receivers strings.Builder
	for i := range n {
		fmt.Fprintf(&routes, "  - matchers: [service=\"s%[1]d\", severity=~\"page|critical\"]\n    receiver: r%[1]d\n", i)
		if i == 0 {
			fmt.Fprintf(&routes, "    group_wait: %s\n", groupWait)
		}
		fmt.Fprintf(&receivers, "- name: r%[1]d\n  webhook_configs:\n  - url: %[2]s/%[1]d\n", i, webhookURL)
	}
	return "route:\n  receiver: r0\n  group_by: [alertname]\n  routes:\n" + routes.String() + "receivers:\n" + receivers.String()
}
