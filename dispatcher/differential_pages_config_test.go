package dispatcher_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/dispatch"
)

// pagedRoutes holds the routes between which a scenario switches. The time intervals t0, t1 and t2 take
// turns every five minutes. At first, receivers p, p2 and pair lead to one service, and pair also to a second one.
var pagedRoutes = map[string]string{
	"plain":     "{DB, receiver: p}",
	"widened":   "{matchers: [team=~db|web], receiver: p}",
	"narrowed":  "{matchers: [team=db, alertname!=a0], receiver: p}",
	"dropped":   "{matchers: [alertname=a0]}, {DB, receiver: p}",
	"given":     "{matchers: [alertname=a0], receiver: q}, {DB, receiver: p}",
	"child":     "{DB, receiver: p, routes: [{matchers: [alertname=a0]}]}",
	"split":     "{matchers: [alertname=a0], receiver: p}, {matchers: [alertname!=a0], receiver: p}",
	"regrouped": "{DB, receiver: p, group_by: [alertname]}",
	"renamed":   "{DB, receiver: p2}",
	"handed":    "{DB, receiver: q}",
	"deleted":   "",
	"pair":      "{DB, receiver: pair}",
	"siblings":  "{DB, receiver: p, continue: true}, {DB, receiver: p2}",
	"shifts":    "{DB, receiver: p, active_time_intervals: [t0], continue: true}, {DB, receiver: p2, mute_time_intervals: [t0]}",
	"gap":       "{DB, receiver: p, active_time_intervals: [t0], continue: true}, {DB, receiver: p2, active_time_intervals: [t1]}",
	"two teams": "{DB, receiver: p, active_time_intervals: [t0], continue: true}, {DB, receiver: q, mute_time_intervals: [t0]}",
	"three shifts": "{DB, receiver: p, active_time_intervals: [t0], continue: true}, " +
		"{DB, receiver: p2, active_time_intervals: [t1], continue: true}, {DB, receiver: p, active_time_intervals: [t2]}",
}

// pagedIntegration is the form of all integrations of a scenario. A host and a key select a service. The token doesn't.
type pagedIntegration struct {
	list, settings string
	// filesIncidents is set if the service pages only for a message that opens an incident.
	filesIncidents bool
}

var pagedIntegrations = []pagedIntegration{
	{"pagerduty_configs", "routing_key: 'KEY', " + listsAlerts, true}, // with the global URL
	{"pagerduty_configs", "routing_key_file: KEY, url: 'http://HOST/?token=TOKEN', " + listsAlerts, true},
	{"webhook_configs", "url: 'http://HOST/KEY?token=TOKEN'", true},
	{"webhook_configs", "url_file: HOST-KEY", true},
	{"webhook_configs", "url: 'http://HOST/KEY?token=TOKEN'", false},
	{"webhook_configs", "url: 'http://HOST/KEY?token=TOKEN', send_resolved: false", false},
	{"webhook_configs", "url_file: HOST-KEY", false},
}

func (i pagedIntegration) readsFile() bool { return strings.Contains(i.settings, "_file") }

// deadline is how long Tocsin waits for a message to be accepted.
func (i pagedIntegration) deadline() time.Duration {
	return map[string]time.Duration{"pagerduty_configs": 15 * sec, "webhook_configs": 55 * sec}[i.list]
}

const listsAlerts = "class: '{{ .Receiver }}', description: '{{ range .Alerts }}{{ .Labels.alertname }}={{ .Status }} {{ end }}'"

var pagedHosts, pagedKeys = []string{"us.example", "eu.example"}, []string{"p", "q", "second", "other"}

// pagedVersion is a configuration with its templates and secret files. It applies from the time since.
type pagedVersion struct {
	since       time.Duration
	shape, host string
	// key is that of receiver p. suffix ends the name of each receiver.
	key, suffix string
	token       int
	// The files or the template append redirection to each key, which selects other services. The rest of their
	// text changes with revision: a URL's signature, or another team's line.
	redirection string
	revision    int
	// isRenewal is set if only the secret files have changed, and there is no reload.
	isRenewal bool
	routes    *dispatch.Route
}

// keys returns the key of each integration, by the receiver's name without the suffix.
func (v pagedVersion) keys() map[string][]string {
	return map[string][]string{"p": {v.key}, "p2": {"p"}, "q": {"q"}, "pair": {"p", "second"}}
}

const renamedSuffix = "-renamed"

// keysOf returns the keys of a receiver's integrations.
func (v pagedVersion) keysOf(receiver string) []string {
	return v.keys()[strings.TrimSuffix(receiver, renamedSuffix)]
}

// routeKeys returns the distinct matchers under which f reaches a receiver, muted or not.
func (v pagedVersion) routeKeys(f plannedFiring, receiver string) (keys []string) {
	for _, r := range v.routes.Match(f.labels) {
		if r.RouteOpts.Receiver == receiver {
			keys = append(keys, r.Key())
		}
	}
	return slices.Compact(keys)
}

// serviceOf returns the service to which the integration of m leads, unless a label selects it.
func (v pagedVersion) serviceOf(m pagedMessage) string {
	return v.host + "/" + v.keysOf(m.receiver)[m.index] + v.redirection
}

// inlineAddress returns what alertmanager.yml says about the recipient of m's integration, without the contents of
// files and templates.
func (s *pageScenario) inlineAddress(v pagedVersion, m pagedMessage) string {
	if s.integration.list == "pagerduty_configs" && s.integration.readsFile() { // the name of a key file selects no one
		return fmt.Sprint(v.host, v.token)
	}
	address := s.settingsOf(v, v.keysOf(m.receiver)[m.index])
	if s.integration.list == "pagerduty_configs" {
		address += fmt.Sprint(v.host, v.token) // the global URL
	}
	return address
}

const keyTemplateFile = "keys.tmpl"

// keyTemplate returns the text of keyTemplateFile.
func (v pagedVersion) keyTemplate() string {
	return fmt.Sprintf(`{{ define "key" }}{{ if eq . "team%d" }}elsewhere{{ else }}{{ . }}%s{{ end }}{{ end }}`, v.revision, v.redirection)
}

// writeFiles writes the secret files of a version into the working directory. Their paths must be the same in
// each run, because Tocsin derives the times of its retries from them.
func (s *pageScenario) writeFiles(t *testing.T, v pagedVersion) {
	if !s.integration.readsFile() {
		return
	}
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range pagedKeys {
		write(key, key+v.redirection)
		for _, host := range pagedHosts {
			write(host+"-"+key, fmt.Sprintf("http://%s/%s?signature=%d", host, key+v.redirection, v.revision))
		}
	}
}

// addVersion records a version, and returns its alertmanager.yml.
func (s *pageScenario) addVersion(v pagedVersion) string {
	routes := strings.NewReplacer("DB", "matchers: [team=db]", "receiver: pair", "receiver: pair"+v.suffix, "receiver: p2", "receiver: p2"+v.suffix,
		"receiver: p", "receiver: p"+v.suffix, "receiver: q", "receiver: q"+v.suffix).Replace(pagedRoutes[v.shape])
	text := fmt.Sprintf(`global: {pagerduty_url: 'http://%s/?token=%d'}
route: {receiver: none, group_wait: 7s, group_interval: %v, repeat_interval: %v, routes: [%s]}
templates: [%s]
receivers:
- {name: none}
`, v.host, v.token, s.interval, s.repeat, routes, keyTemplateFile)
	for _, name := range slices.Sorted(maps.Keys(v.keys())) {
		text += fmt.Sprintf("- name: %s\n  %s:\n", name+v.suffix, s.integration.list)
		for i, key := range v.keys()[name] { // the user name tells a service which integration has sent a request
			text += fmt.Sprintf("  - {%s, http_config: {basic_auth: {username: '%d'}}}\n", s.settingsOf(v, key), i)
		}
	}
	text += "time_intervals:\n"
	for i := range 3 {
		text += fmt.Sprintf("- name: t%d\n  time_intervals:\n", i)
		for m := 5 * i; m < 55; m += 15 {
			text += fmt.Sprintf("  - times: [{start_time: '00:%02d', end_time: '00:%02d'}]\n", m, m+5)
		}
	}
	if s.inhibits {
		text += "inhibit_rules: [{source_matchers: [alertname=a0], target_matchers: [alertname=a1]}]\n"
	}
	v.routes = dispatch.NewRoute(orPanic(amconfig.Load(text)).Route, nil)
	s.versions = append(s.versions, v)
	return text
}

func (s *pageScenario) settingsOf(v pagedVersion, key string) string {
	switch {
	case s.byOwner:
		key = fmt.Sprintf(`{{ or .CommonLabels.owner %q }}`, key)
	case s.byTemplate:
		key = fmt.Sprintf(`{{ template "key" %q }}`, key)
	}
	settings := strings.NewReplacer("HOST", v.host, "KEY", key, "TOKEN", fmt.Sprint(v.token)).Replace(s.integration.settings)
	if s.maxAlerts > 0 {
		settings += fmt.Sprint(", max_alerts: ", s.maxAlerts)
	}
	return settings
}

// extensionsOf returns the tocsin.yml of a version. It declares a webhook to be an incident service.
func (s *pageScenario) extensionsOf(v pagedVersion) string {
	if !s.integration.filesIncidents || s.integration.list != "webhook_configs" {
		return ""
	}
	text := "receivers:\n"
	for _, name := range slices.Sorted(maps.Keys(v.keys())) {
		text += "  " + name + v.suffix + ": {resolve_muted: true}\n"
	}
	return text
}

// hasShifts reports whether a route has a time interval.
func (v pagedVersion) hasShifts() bool {
	return strings.Contains(pagedRoutes[v.shape], "time_intervals")
}

// hasTwins reports whether two routes with the same matchers lead to the receiver.
func (v pagedVersion) hasTwins(receiver string) bool {
	return v.shape == "three shifts" && receiver == "p"+v.suffix
}
