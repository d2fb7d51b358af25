package config_test

import (
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

var purposes = map[config.Purpose]string{
	config.ForReview: "review", config.ForApply: "apply", config.ForReload: "reload",
	config.ForRestart: "restart", config.ForRestore: "restore", config.ForStart: "start",
}

// refusals names the purposes for which v is refused while active runs.
func refusals(v, active *model.ConfigVersion) string {
	var all []string
	for p := config.ForReview; p <= config.ForStart; p++ {
		o := config.Options{Purpose: p, NeedFiles: true, Active: func() *model.ConfigVersion { return active }}
		if len(config.CheckVersion("a.yml", v, o)) > 0 {
			all = append(all, purposes[p])
		}
	}
	return strings.Join(all, " ")
}

// withShop returns a version whose only routed receiver, shop, has the given settings.
func withShop(settings, rest string) *model.ConfigVersion {
	return &model.ConfigVersion{YAML: []byte("route: {receiver: shop}\nreceivers:\n- {name: shop, " + settings + "}\n" + rest)}
}

func TestDefectsByPurpose(t *testing.T) {
	const (
		plain       = "review apply"
		destination = "review apply reload restart"
		unusable    = "review apply reload restart restore"
		gone        = `'{{ template "gone" . }}'`
		slack       = "slack_configs: [{api_url: 'http://a', "
		mail        = "email_configs: [{from: a@b, smarthost: 'a:25', "
		hook        = "webhook_configs: [{url: 'http://a', "
	)
	for _, c := range []struct{ receiver, rest, template, extensions, want string }{
		{receiver: slack + "text: " + gone + "}]", want: plain},
		{receiver: slack + "text: '{{ .Annotations.summary }}'}]", want: plain},
		{receiver: slack + "text: '{{ range .Alerts }}{{ .CommonLabels.a }}{{ end }}'}]", want: plain},
		{receiver: slack + "color: '{{ nope }}'}]", want: plain},
		{receiver: slack + "fields: [{title: '{{ end }}', value: a}]}]", want: plain},
		{receiver: slack + `text: '{{ printf "%9999999s" "" }}'}]`, want: plain},
		{receiver: slack + "}]", rest: "templates: [a.tmpl]", template: `{{ define "slack.default.text" }}{{ template "gone" }}{{ end }}`, want: plain},
		{receiver: mail + "to: a@b, headers: {Subject: " + gone + "}}]", want: plain},
		{receiver: hook + "payload: {a: " + gone + "}}]", want: plain},
		{receiver: hook + "payload: {Body: " + gone + "}}]", extensions: "receivers: {shop: {form: true}}", want: plain},

		{receiver: hook + "payload: {To: " + gone + "}}]", extensions: "receivers: {shop: {form: true}}", want: destination},
		{receiver: slack + "channel: " + gone + "}]", want: destination},
		{receiver: mail + "to: " + gone + "}]", want: destination},
		{receiver: mail + `to: '{{ template "to" }}'}]`, rest: "templates: [a.tmpl]", template: `{{ define "to" }}{{ template "gone" }}{{ end }}`, want: destination},
		{receiver: `webhook_configs: [{url: 'http://a/{{ template "gone" . }}'}]`, want: destination},
		{receiver: mail + "to: '{{ .Labels.email }}'}]", want: destination},
		{receiver: mail + `to: '{{ template "to" . }}'}]`, rest: "templates: [a.tmpl]", template: `{{ define "to" }}hush{{ .Labels.email }}{{ end }}`, want: destination},
		{receiver: "webhook_configs: [{url: 'http://a/hush/{{ .Labels.team }}'}]", want: destination},
		{receiver: "pagerduty_configs: [{routing_key: '{{ .hush }}'}]", want: destination},
		{receiver: "pagerduty_configs: [{routing_key: '{{ hush }}'}]", want: destination},
		{receiver: "opsgenie_configs: [{}]", rest: "global: {opsgenie_api_key: '{{ hush }}'}", want: destination},
		{receiver: "opsgenie_configs: [{api_key: a, responders: [{type: team, name: " + gone + "}]}]", want: destination},

		{receiver: "webhook_configs: [{url_file: gone}]", want: unusable},
		{receiver: "slack_configs: [{}]", rest: "global: {slack_api_url_file: gone}", want: unusable},
		{receiver: mail + "to: a@b}]", rest: "global: {smtp_auth_password_file: gone}", want: unusable},
		{receiver: hook + "}]", rest: "global: {http_config: {tls_config: {ca_file: gone}}}", want: unusable},
		{receiver: hook + "http_config: {tls_config: {ca: no PEM}}}]", want: unusable},
		{receiver: "rocketchat_configs: [{token_file: gone, token_id: a}]", want: unusable},
		{receiver: "pagerduty_configs: [{routing_key: <secret>}]", want: unusable},
		{extensions: "receivers: {shop: {forward: {to: ['https://a'], http_config: {tls_config: {ca_file: gone}}}}}", want: unusable},
	} {
		v := withShop(c.receiver, c.rest)
		v.Tocsin = []byte(c.extensions)
		if c.template != "" {
			v.Templates = []model.ConfigFile{{Name: "a.tmpl", Text: []byte(c.template)}}
		}
		if got := refusals(v, withShop("", "")); got != c.want {
			t.Errorf("%+v is refused for %q", c, got)
		}
		// The defect is known, although its position differs.
		moved := *v
		moved.YAML = append([]byte("\n\n"), v.YAML...)
		if got := refusals(&moved, v); got != "review" {
			t.Errorf("%+v, if already active, is refused for %q, want only review", c, got)
		}
		defects := loadVersion(t, v).Defects()
		if len(defects) != 1 || defects[0].Receiver != "shop" || defects[0].Silences() != (c.want != plain) || strings.Contains(defects[0].Describe(), "hush") {
			t.Errorf("%+v has the defects %v, want one of shop, without secrets", c, defects)
		}
	}
}

func TestOnlyNewDefectsAreRefused(t *testing.T) {
	const (
		missing = "{url_file: gone}"
		working = "{url: 'http://a'}"
		text    = `slack_configs: [{api_url: 'http://a', text: '{{ template "shop" . }}'}]`
		pattern = "templates: [dir/*.tmpl]"
	)
	hooks := func(list ...string) *model.ConfigVersion {
		return withShop("webhook_configs: ["+strings.Join(list, ",")+"]", "")
	}
	withFile := func(content string) *model.ConfigVersion {
		v := withShop(text, pattern)
		v.Templates = []model.ConfigFile{{Name: "dir/a.tmpl", Text: []byte(content)}}
		return v
	}
	intact := withFile(`{{ define "shop" }}a{{ end }}`)
	otherFile := withShop(text, pattern)
	otherFile.Templates = []model.ConfigFile{{Name: "dir/b.tmpl"}}
	twoFiles := withShop(text, pattern)
	twoFiles.Templates = slices.Concat(intact.Templates, otherFile.Templates)
	partner := withShop("", "")
	partner.Tocsin = []byte(`partner: {name: us, home: [a="b"], to: ['https://a'], http_config: {tls_config: {ca_file: gone}}}`)
	for name, c := range map[string]struct {
		active, next *model.ConfigVersion
		want         string
	}{
		"a working integration comes first":  {hooks(missing), hooks(working, missing), "review"},
		"a second integration breaks alike":  {hooks(missing, working), hooks(missing, missing), "review apply reload restart restore"},
		"an unused receiver breaks":          {hooks(), withShop("", "- {name: b, webhook_configs: ["+missing+"]}"), ""},
		"an unused global file is missing":   {hooks(), withShop("", "global: {slack_api_url_file: gone}"), ""},
		"the partner's CA is missing":        {hooks(), partner, "review apply reload restart restore"},
		"the pattern has always been empty":  {withShop("", pattern), withShop(text, pattern), "review apply"},
		"an empty pattern is added later":    {withShop(text, ""), withShop(text, pattern), "review"},
		"the new template files are missing": {hooks(), withShop(text, pattern), "review apply reload restart"},
		"the template files have gone":       {intact, withShop(text, pattern), "review apply reload restart"},
		"one of two files has gone":          {twoFiles, otherFile, "review apply reload restart"},
		"an unused file is deleted":          {twoFiles, intact, ""},
		"a template is renamed":              {intact, withFile(`{{ define "other" }}a{{ end }}`), "review apply"},
		"a template file stops parsing":      {intact, withFile(`{{ define "shop" }}`), "review apply reload restart"},
		"a template file has never parsed":   {withFile(`{{ define "shop" }}`), withFile("\n" + `{{ define "shop" }}`), "review"},
	} {
		if got := refusals(c.next, c.active); got != c.want {
			t.Errorf("%s: refused for %q, want %q", name, got, c.want)
		}
	}
}

func TestRestartAcceptsWhatStopsNoNotification(t *testing.T) {
	const (
		accepted = "review apply reload restore"
		refused  = "review apply reload restart restore"
		working  = "{url: 'http://a'}"
		missing  = "{url_file: gone}"
	)
	version := func(routes, shop, added string) *model.ConfigVersion {
		text := "route: {receiver: shop, routes: [" + routes + "]}\nreceivers:\n- {name: shop, webhook_configs: [" + shop + "]}\n"
		if added != "" {
			text += "- {name: added, webhook_configs: [" + added + "]}"
		}
		return &model.ConfigVersion{YAML: []byte(text)}
	}
	active := version("{matchers: [a=b]}", working+","+missing, "")
	for name, c := range map[string]struct {
		next *model.ConfigVersion
		want string
	}{
		"an unreadable file moves":      {version("", working+",{url_file: moved}", ""), accepted},
		"a working integration breaks":  {version("", "{url_file: lost},{url_file: moved}", ""), refused},
		"a new receiver on a new route": {version("{matchers: [c=d], receiver: added}", working, missing), accepted},
		"a new receiver takes a route":  {version("{matchers: [a=b], receiver: added}", working, missing), refused},
	} {
		if got := refusals(c.next, active); got != c.want {
			t.Errorf("%s: refused for %q, want %q", name, got, c.want)
		}
	}
}

func TestDefectOfRenamedReceiver(t *testing.T) {
	const working = "webhook_configs: [{url: 'http://a'}]"
	version := func(name, settings, shop string) *model.ConfigVersion {
		const format = "route: {receiver: shop, routes: [{receiver: %[1]s}]}\nreceivers: [{name: %[1]s, %s}, {name: shop, %s}]"
		return &model.ConfigVersion{YAML: fmt.Appendf(nil, format, name, settings, shop)}
	}
	for _, broken := range []string{
		"webhook_configs: [{url_file: gone}]",
		"pagerduty_configs: [{routing_key: <secret>}]",
		"pagerduty_configs: [{routing_key: '{{ nope }}'}]",
	} {
		active := version("old", broken, working)
		if got := refusals(version("new", broken, working), active); got != "review" {
			t.Errorf("%s, renamed: refused for %q, want only review", broken, got)
		}
		if got := refusals(version("new", working, broken), active); !strings.Contains(got, "reload") {
			t.Errorf("%s, moved to a working receiver: refused for %q, want reload", broken, got)
		}
	}
}

// A team keeps its routes if one of its receivers is broken.
func TestDefectInTeamFile(t *testing.T) {
	for integration, want := range map[string]string{
		`slack_configs: [{api_url: 'http://x', title: '{{ template "gone" }}'}]`:   "review apply",
		`webhook_configs: [{url: 'http://x', http_config: {tls_config: {ca: x}}}]`: "review apply reload restart restore",
	} {
		v := withTeam(teamHead + "  " + integration)
		if got, known := refusals(v, withTeam(teamFile)), refusals(v, v); got != want || known != "review" {
			t.Errorf("%s: refused for %q, and if active for %q; want %q and review", integration, got, known, want)
		}
		c := loadVersion(t, v)
		if got := c.Defects(); len(got) != 1 || got[0].Receiver != "b/r" || got[0].File != "teams/b.yml" || c.Receivers["b/r"] == nil {
			t.Errorf("%s: defects = %v, want one of the running receiver b/r (b/r exists: %t)", integration, got, c.Receivers["b/r"] != nil)
		}
	}
}

// One mistake that hundreds of receivers share neither stops the load nor floods the status.
func TestManyDefects(t *testing.T) {
	var routes, receivers strings.Builder
	for i := range 150 {
		fmt.Fprintf(&routes, "{receiver: r%d},", i)
		fmt.Fprintf(&receivers, `- {name: r%d, slack_configs: [{api_url: 'http://a', text: '{{ nope }}', title: '{{ nope }}'}]}`+"\n", i)
	}
	missing := filepath.Join(t.TempDir(), "gone")
	c := load(t, "route: {receiver: z, routes: ["+routes.String()+"]}\nreceivers:\n"+receivers.String()+"- {name: z, webhook_configs: [{url_file: "+missing+"}]}")
	got := config.DescribeDefects(c.Defects())
	if len(got) != 11 || !strings.Contains(got[0], missing) || !slices.Contains(strings.Fields(got[10]), "141;") {
		t.Errorf("DescribeDefects() = %q, want the silent receiver, nine others, and the number of the rest", got)
	}
}

// A receiver that only tocsin.yml still names costs the settings that name it, and no others.
func TestMissingReceiver(t *testing.T) {
	const rest = "\naccess: {anonymous: ingest}\ntime_zone: Europe/Berlin"
	policy := func(settings string) string { return "receivers: {oncall: {" + settings + "}}" }
	for broken, left := range map[string]string{
		"receivers: {gone: {fallback: {after: 1m, to: sms}}}":               "",
		"receivers: {gone: {forward: {to: ['http://a']}}}":                  "",
		policy("fallback: {after: 1m, to: gone}, resolve_muted: true"):      policy("resolve_muted: true"),
		policy("escalate: [{after: 1m, to: gone}, {after: 2m, to: leads}]"): policy("escalate: [{after: 2m, to: leads}]"),
		policy(rotationOf("sms, gone, leads")):                              policy(rotationOf("sms, leads")),
		policy(rotationOf("gone")):                                          policy(""),
		"pings: [{receiver: gone}, {receiver: snitch}]":                     "pings: [{receiver: snitch}]",
		"pings: [{receiver: snitch, delivers: [gone, oncall]}]":             "pings: [{receiver: snitch, delivers: [oncall]}]",
	} {
		v, intact := withExtensions(broken+rest), withExtensions(left+rest)
		if got, known := refusals(v, intact), refusals(v, v); got != "review apply reload restart restore" || known != "review" {
			t.Errorf("%s: refused for %q, and if active for %q", broken, got, known)
		}
		c := loadVersion(t, v)
		if want := loadVersion(t, intact).Extensions; !reflect.DeepEqual(c.Extensions, want) {
			t.Errorf("%s: the settings are %+v, want %+v", broken, c.Extensions, want)
		}
		if got := c.Defects(); len(got) != 1 || !strings.Contains(got[0].Describe(), `there is no receiver "gone"`) {
			t.Errorf("%s: defects = %v, want the missing receiver", broken, got)
		}
	}
}

// Only a field that no alert can have is a defect, although other texts also fail for the sample.
func TestFieldsThatCanExist(t *testing.T) {
	for _, text := range []string{
		`{{ .RouteLabels.tocsin_ack_url }}{{ .CommonLabels.team }}{{ template "tocsin.text" . }}`,
		`{{ define "one" }}{{ .Labels.team }}{{ end }}{{ range .Alerts }}{{ template "one" . }}{{ end }}`,
		`{{ (index .Alerts 1).Labels.team }}`,
		`{{ $a := "" }}{{ range .Alerts }}{{ if .Labels.team }}{{ $a = . }}{{ end }}{{ end }}{{ $a.Labels.team }}`,
		`{{ $a := "" }}{{ range .Alerts }}{{ if .Labels.team }}{{ $a = . }}{{ end }}{{ end }}{{ $a.Labels.SortedPairs.Names }}`,
		`{{ index .CommonLabels "host.name" }}{{ .CommonLabels.host_name }}{{ .CommonLabels.SortedPairs.Names }}`,
	} {
		if got := refusals(withShop("pagerduty_configs: [{routing_key: '"+text+"'}]", ""), nil); got != "" {
			t.Errorf("%s is refused for %q", text, got)
		}
	}
}

func TestDottedNameAsField(t *testing.T) {
	for text, want := range map[string]string{
		`{{ .CommonLabels.host.name }}`:                                       `.CommonLabels "host.name"`,
		`{{ .GroupLabels.job.name | toUpper }}`:                               `.GroupLabels "job.name"`,
		`{{ if eq .CommonAnnotations.a.b "" }}{{ end }}`:                      `.CommonAnnotations "a.b"`,
		`{{ range .Alerts }}{{ .Labels.k8s.pod.name }}{{ end }}`:              `.Labels "k8s.pod.name"`,
		`{{ range .Alerts }}{{ $.CommonLabels.host.name }}{{ end }}`:          `$.CommonLabels "host.name"`,
		`{{ range $alert := .Alerts }}{{ $alert.Labels.host.name }}{{ end }}`: `$alert.Labels "host.name"`,
		`{{ $labels := .CommonLabels }}{{ $labels.host.name }}`:               `$labels "host.name"`,
	} {
		want = "{{ index " + want + " }}"
		got := loadVersion(t, withShop("pagerduty_configs: [{routing_key: a, description: '"+text+"'}]", "")).Defects()
		if len(got) != 1 || !strings.Contains(got[0].Describe(), want) {
			t.Errorf("%s: defects = %v, want one that suggests %s", text, got, want)
		}
	}
}

func TestWrongFieldInTeamFile(t *testing.T) {
	const file = teamHead + `  webhook_configs: [{url: 'http://x/{{ .Labels.team }}'}]`
	if got := refusals(withTeam(file), withTeam(teamFile)); got != "review apply reload restart" {
		t.Errorf("a new wrong field is refused for %q", got)
	}
	if got := refusals(withTeam(file+"\n# edited"), withTeam(file)); got != "review" {
		t.Errorf("a known wrong field is refused for %q", got)
	}
}
