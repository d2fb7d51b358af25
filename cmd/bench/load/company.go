package load

import (
	"fmt"
	"iter"
	"strings"
	"time"
)

// Company is the workload of a company whose teams share one configuration. Each team has its own
// routes, Slack channel, alerts and silences.
type Company struct {
	Teams int
	// ordinary trades the child routes and most silences for richer messages. See [Ordinary].
	ordinary bool
}

// Title names the company in tables.
func (c Company) Title() string {
	if c.ordinary {
		return "Ordinary"
	}
	return fmt.Sprintf("%d teams", c.Teams)
}

// Templates returns the contents of TemplateFile.
func (c Company) Templates() string {
	if c.ordinary {
		return ordinaryTemplates
	}
	return Template
}

const (
	groupsPerTeam   = 4
	alertsPerGroup  = 10
	alertsPerTeam   = groupsPerTeam * alertsPerGroup
	silencesPerTeam = 6
	teamsPerRule    = 5
)

// TemplateFile is the name under which a company's configuration expects its templates.
const TemplateFile = "slack.tmpl"

// Template renders the text of a company's Slack messages.
const Template = `{{ define "text" }}{{ range .Alerts }}*{{ .Annotations.summary }}* {{ .Annotations.description }}
{{ range .Labels.SortedPairs }} {{ .Name }}={{ .Value }}{{ end }}
{{ end }}{{ end }}`

// Each pattern selects one namespace or pod by its number. Their shapes differ, so that a shortcut
// for one shape doesn't decide the result.
var (
	namespacePatterns = []string{
		`team-%d(-.+)?`,
		`team-%d-.*`,
		`team-%d-(prod|staging|dev)`,
		`team-%[1]d-prod|legacy-%[1]d`,
		`(.+-)?team-%d-[a-z]+`,
		`.*-%d-.*`,
		`(?i)team-%d-.+`,
	}
	podPatterns = []string{
		`web-.*-%06d`,
		`web-7d9f8b6c5d-%06d.*`,
		`web-[a-z0-9]+-%06d`,
		`web-7d9f8b6c5d-%06[1]d|db-%[1]d`,
		`(web|api)-.+-%06d`,
		`.*%06d.*`,
		`(?i)web-.*-%06d`,
	}
)

// NumGroups returns the number of alert groups. All of them must be notified, because the first
// alert of a group is never silenced or inhibited.
func (c Company) NumGroups() int { return c.Teams * groupsPerTeam }

// NumAlerts returns the number of alerts.
func (c Company) NumAlerts() int { return c.Teams * alertsPerTeam }

// NumSilences returns the number of silences that exist before the alerts fire.
func (c Company) NumSilences() int {
	if c.ordinary {
		return ordinarySilences
	}
	return c.Teams * silencesPerTeam
}

// SilencesPerMinute returns the number of silences that are created in a steady minute.
func (c Company) SilencesPerMinute() int {
	if c.ordinary {
		return 1
	}
	return 20
}

// Config returns the configuration. Unless the company is ordinary, every alert is compared with the
// route of every team. The inhibition rules have to be evaluated, but inhibit nothing.
func (c Company) Config(slackURL, repeatInterval string) string {
	var b strings.Builder
	fmt.Fprintf(&b, `templates: [%s]
route:
  receiver: nobody
  group_by: [namespace, alertname]
  group_wait: 15s
  group_interval: 1m
  repeat_interval: %s
  routes:
`, TemplateFile, repeatInterval)
	c.writeTeams(&b, slackURL)
	const rule = `- source_matchers: ['%s=%q']
  target_matchers: ['severity=~"warning|info"']
  equal: [%s]
`
	b.WriteString("inhibit_rules:\n")
	fmt.Fprintf(&b, rule, "severity", "critical", "namespace, alertname, node")
	for i := range c.Teams / teamsPerRule {
		fmt.Fprintf(&b, rule, "alertname", fmt.Sprint("Down", i), "node")
	}
	return b.String()
}

// writeTeams writes the teams' routes, and then all receivers.
func (c Company) writeTeams(b *strings.Builder, slackURL string) {
	for team := range c.Teams {
		pattern := fmt.Sprintf(namespacePatterns[team%len(namespacePatterns)], team)
		fmt.Fprintf(b, `  - receiver: team-%d
    matchers: ['namespace=~%q']
`, team, pattern)
		if !c.ordinary {
			b.WriteString(`    continue: true
    routes:
    - matchers: ['severity="page"']
    - matchers: ['env=~"dev|test"']
`)
		}
	}
	b.WriteString("receivers:\n- name: nobody\n")
	for team := range c.Teams {
		fmt.Fprintf(b, `- name: team-%[1]d
  slack_configs:
  - api_url: %[2]s/%[1]d
    channel: '#team-%[1]d'
    send_resolved: true
    text: '{{ template "text" . }}'
`, team, slackURL)
		if c.ordinary {
			b.WriteString(ordinaryFields)
		}
	}
}

// alertFormat takes the pod, a value, the start, the problem, the namespace, the node, the severity
// and the host name of Prometheus.
const alertFormat = `{"annotations":{"description":"Pod %[1]s is at %[2]d%% of its limit.","summary":"A pod has a problem."},` +
	`"endsAt":"` + timeLayout + `","startsAt":"%[3]s","generatorURL":"http://%[8]s:9090/graph?g0.expr=up",` +
	`"labels":{"alertname":"Problem%[4]d","cluster":"eu1","env":"prod","job":"kube-state-metrics",` +
	`"namespace":"%[5]s","node":"node%[6]d","pod":"%[1]s","severity":"%[7]s"}}`

// Alerts returns one minute's posts of all alerts, in order. Their descriptions contain the value,
// like annotations that use $value in an alerting rule.
func (c Company) Alerts(start time.Time, value int) []Alerts {
	if c.ordinary {
		return c.pairAlerts(start, value)
	}
	return []Alerts{companyAlerts("prometheus", 0, c.NumAlerts(), start, value)}
}

// companyAlerts returns n alerts from the given Prometheus server, numbered from firstID.
func companyAlerts(host string, firstID, n int, start time.Time, value int) Alerts {
	const nodes = 997
	severities := []string{"critical", "warning", "info"}
	return batchAlerts(n, func(b []byte, i int) []byte {
		i += firstID
		pod := fmt.Sprintf("web-7d9f8b6c5d-%06d", i)
		problem := i / alertsPerGroup % groupsPerTeam
		severity := severities[i%alertsPerGroup%len(severities)]
		return fmt.Appendf(b, alertFormat, pod, value, formatTime(start), problem, namespaceOf(i), i%nodes, severity, host)
	})
}

// Silences yields the bodies of n silences, numbered from firstID. Each selects one pod with a
// regular expression, and three in four also name its namespace.
func (c Company) Silences(firstID, n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := range n {
			if !yield(c.silence(firstID + i)) {
				return
			}
		}
	}
}

func (c Company) silence(i int) []byte {
	group := i % c.NumGroups()
	position := 1 + i/c.NumGroups()%(alertsPerGroup-1) // never the group's first alert
	alert := group*alertsPerGroup + position
	pattern := fmt.Sprintf(podPatterns[i%len(podPatterns)], alert)
	matchers := fmt.Sprintf(`{"name":"pod","value":%q,"isRegex":true}`, pattern)
	if i%4 != 0 {
		matchers = fmt.Sprintf(`{"name":"namespace","value":%q,"isRegex":false},%s`, namespaceOf(alert), matchers)
	}
	return silenceBody(matchers)
}

func namespaceOf(alert int) string { return fmt.Sprintf("team-%d-prod", alert/alertsPerTeam) }
