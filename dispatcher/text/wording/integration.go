package wording

import (
	"cmp"
	"strconv"
	"strings"
)

// serviceNames has the types of integration whose service is not spelled as the capitalized type.
var serviceNames = map[string]string{
	"incidentio": "incident.io",
	"msteams":    "Teams",
	"msteamsv2":  "Teams",
	"opsgenie":   "OpsGenie",
	"pagerduty":  "PagerDuty",
	"rocketchat": "Rocket.Chat",
	"sns":        "SNS",
	"victorops":  "VictorOps",
	"wechat":     "WeChat",
}

// Integration returns the name that the web UI, reports and commands show for an integration's name in the API:
// "Webhook" for "webhook[0]", "Webhook 2" for "webhook[1]", and "Webhook (former)" if it has no position.
func Integration(public string) string {
	kind, rest, _ := strings.Cut(public, "[")
	name := cmp.Or(serviceNames[kind], Capitalize(kind), "Integration")
	position, err := strconv.Atoi(strings.TrimSuffix(rest, "]"))
	switch {
	case err != nil:
		return name + " (former)"
	case position > 0:
		return name + " " + strconv.Itoa(position+1)
	default:
		return name
	}
}

// IntegrationOf is Integration with the receiver, as in "Webhook 2 of ops".
func IntegrationOf(receiver, public string) string { return Integration(public) + " of " + receiver }
