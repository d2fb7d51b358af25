package config_test

import (
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// allViews returns the concatenation of every form in which a version is displayed.
func allViews(t *testing.T, v *model.ConfigVersion) string {
	t.Helper()
	d, err := config.Compare(nil, v)
	if err != nil {
		t.Fatal(err)
	}
	all := d.Text + strings.Join(d.Secrets, "\n")
	for _, p := range append(config.CheckVersion("f", v, config.Options{}), config.Warnings("f", v)...) {
		all += p.String()
	}
	if c, err := config.Load(v, config.Options{}); err == nil {
		if _, err := amconfig.Load(c.Masked()); err != nil {
			t.Errorf("Alertmanager cannot parse the masked text: %v", err)
		}
		all += c.Masked()
	}
	return all
}

func TestSecretsInsideOtherValues(t *testing.T) {
	const teams = "teams: {db: {matchers: [team=db]}}\n"
	file := func(receiver string) string {
		return "route: {receiver: r}\nreceivers: [{name: r, " + receiver + "}]\n"
	}
	versions := map[string]*model.ConfigVersion{}
	receivers := []string{
		"pagerduty_configs: [{routing_key: k, url: 'https://me:Hunter2@pd.example/'}]",
		"opsgenie_configs: [{api_key: k, api_url: 'https://og.example/?region=eu&apiKey=Hunter2'}]",
		"slack_configs: [{api_url: 'https://s.example/', text: 'see https://me:Hunter2@grafana.example/ now'}]",
		"webhook_configs: [{url: 'http://h/', payload: {auth: {api_key: Hunter2}}}]",
		"email_configs: [{to: a@b.example, from: a@b.example, smarthost: 'm:25', headers: {X-Api-Key: Hunter2}}]",
		"email_configs: [{to: a@b.example, from: a@b.example, smarthost: 'm:25', auth_password: !Hunter2 }]",
		"webhook_configs: [{url: 'http://h/', payload: {key: Hunter2, pass: Hunter2, pwd: [{name: Hunter2}], t: '{{ \"Hunter2\" }}'}}]",
		"slack_configs: [{api_url: 'https://s.example/', title_link: 'https://g/?token=Hunter2', actions: [{type: button, text: t, url: '{{ .ExternalURL }}/Hunter2'}]}]",
		"slack_configs: [{api_url: 'https://s.example/', text: '<https://g/{{ .Status }}/Hunter2|a> {{ .ExternalURL }}/?t=Hunter2'}]",
		"slack_configs: [{api_url: 'https://s.example/', text: '{{ .CommonAnnotations.dashboard }}&amp;password=Hunter2'}]",
		"pagerduty_configs: [{routing_key: k, url: 'https://Hunter2.pd.example/Hunter2/enqueue#Hunter2'}]",
		"webhook_configs: [{url: 'https://me:Hunter2#@h/'}]",
		"webhook_configs: [{url: 'https://me:Hunter2?@h/'}]",
		"webhook_configs: [{url: 'https://me:a Hunter2@h/#top'}]",
		"webhook_configs: [{url: 'https://me:a@Hunter2^#@h/'}]",
		`slack_configs: [{api_url: 'https://me:a": Hunter2/@h/'}]`,
	}
	for _, http := range []string{
		"proxy_url: 'http://me:Hunter2@proxy:3128'",
		"proxy_url: 'socks5://Hunter2@proxy'",
		"proxy_url: 'me:Hunter2@proxy:3128'",
		"proxy_url: 'http://me:a@Hunter2@proxy'",
		"proxy_url: 'http://me:%zz/Hunter2@proxy'",
		"proxy_url: 'http://me:Hunter2#x@proxy'",
		"proxy_url: 'http://me:#Hunter2@proxy'",
		"proxy_url: 'http://me:12/a/Hunter2@proxy'",
		"oauth2: {client_id: a, client_secret: b, token_url: 'https://me:?Hunter2@idp/'}",
		"basic_auth: {username: Hunter2}",
		"http_headers: {X-Org: {values: [Hunter2]}}",
		"basic_auth: {username: me, password: !Hunter2 }",
		"basic_auth: {username: me, password: !!Hunter2 }",
		"basic_auth: {username: me, password: !Hunter2 again}",
		"http_headers: {X-Api-Key: {values: [!Hunter2 ]}}",
		"http_headers: {X-Api-Key: {secrets: !Hunter2 }}",
		"proxy_url: 'http://proxy', proxy_connect_header: {Proxy-Authorization: [Basic Hunter2]}",
		"http_headers: {X-Api-Key: {values: [Hunter2]}}",
		"oauth2: {client_id: a, client_secret: b, token_url: 'https://me:Hunter2@idp/'}",
		"oauth2: {client_id: a, client_secret: b, token_url: 'https://idp/', endpoint_params: {password: Hunter2}}",
		"oauth2: {client_id: a, client_secret: b, token_url: 'https://idp/', proxy_url: 'http://me:Hunter2@proxy'}",
	} {
		receivers = append(receivers, "webhook_configs: [{url: 'http://h/', http_config: {"+http+"}}]")
		versions["global "+http] = versionOf(1, "global: {http_config: {"+http+"}}\n"+file("webhook_configs: [{url: 'http://h/'}]"))
		versions["tocsin.yml "+http] = &model.ConfigVersion{YAML: []byte(file("")), Tocsin: []byte("receivers: {r: {forward: {to: ['http://b'], http_config: {" + http + "}}}}")}
	}
	for _, r := range receivers {
		versions["main "+r] = versionOf(1, file(r))
		versions["team "+r] = &model.ConfigVersion{YAML: []byte(file("")), Tocsin: []byte(teams), Teams: []model.ConfigFile{{Name: "db", Text: []byte(file(r))}}}
	}
	versions["forward"] = &model.ConfigVersion{YAML: []byte(file("")), Tocsin: []byte("receivers: {r: {forward: {to: ['http://me:Hunter2@b']}}}")}
	versions["template"] = versionOf(1, file(""), model.ConfigFile{Name: "t", Text: []byte("https://me:Hunter2@grafana/")})
	for name, v := range versions {
		for line := range strings.Lines(allViews(t, v)) {
			if strings.Contains(line, "Hunter2") {
				t.Errorf("%s: the secret is revealed in %q", name, line)
			}
		}
	}
}

// slackURL is the only URL with which Alertmanager's parser accepts update_message.
const slackURL = "https://slack.com/api/chat.postMessage"

func TestMaskedTextOfSlackBotsParses(t *testing.T) {
	const (
		bot    = "http_config: {authorization: {credentials: Hunter2}}"
		ownURL = "api_url: '" + slackURL + "', " + bot
		shared = "slack_api_url: '" + slackURL + "'"
	)
	for _, tc := range []struct{ global, slack string }{
		{"", ownURL},
		{"", "api_url: 'HTTPS://slack.com/api/chat.postMessage', " + bot},
		{"", "<<: {" + ownURL + "}"},
		{"", "app_token: Hunter2"},
		{"", "app_token_file: token, app_url: '" + slackURL + "'"},
		{shared, bot},
		{shared + ", slack_app_token: Hunter2", bot},
		{shared + ", slack_app_token_file: token", "channel: ops"},
		{"slack_api_url: 'https://hooks.slack.com/Hunter2'", ownURL},
		{"slack_api_url_file: url", ownURL},
		{"http_config: {proxy_url: 'http://me:Hunter2@proxy'}", ownURL},
	} {
		for _, option := range []string{"send_resolved", "update_message", "post_updates_to_thread"} {
			text := "global: {" + tc.global + "}\nroute: {receiver: r}\n" +
				"receivers: [{name: none}, {name: r, slack_configs: [{" + tc.slack + ", " + option + ": true}]}]\n"
			got := load(t, text).Masked()
			if _, err := amconfig.Load(got); err != nil || strings.Contains(got, "Hunter2") {
				t.Errorf("%+v with %s: error = %v, want a text that parses and has no secret:\n%s", tc, option, err, got)
			}
		}
	}
}

// A Slack bot makes Masked show the file as it was written, which must work for every integration.
func TestMaskedTextOfAllIntegrationsParses(t *testing.T) {
	const first = "\nreceivers:\n"
	bot := "  - {name: bot, slack_configs: [{api_url: '" + slackURL + "', update_message: true}]}\n"
	got := load(t, strings.Replace(string(readSample(t, "all.yml")), first, first+bot, 1)).Masked()
	if _, err := amconfig.Load(got); err != nil || strings.Contains(got, "hush") || !strings.Contains(got, slackURL) {
		t.Errorf("error = %v, want a text that parses, with Slack's URL and no secret:\n%s", err, got)
	}
}

func TestOnlySlacksPublicURLIsShown(t *testing.T) {
	for _, secret := range []string{
		slackURL + "?token=Hunter2", slackURL + "?Hunter2", slackURL + "#Hunter2", slackURL + "/Hunter2", slackURL + "Hunter2",
		"https://Hunter2@slack.com/api/chat.postMessage", "https://me:Hunter2@slack.com/api/chat.postMessage",
		"https://Hunter2.slack.com/api/chat.postMessage", "https://slack.com/Hunter2/../api/chat.postMessage",
		"http://slack.com/api/chat.postMessage", "https://slack.com:8443/api/chat.postMessage",
		"https://hooks.slack.com/services/Hunter2",
	} {
		got := load(t, strings.NewReplacer("SECRET", secret, "PUBLIC", slackURL).Replace(`
global: {slack_api_url: 'SECRET'}
route: {receiver: r}
receivers:
- name: r
  slack_configs:
  - {api_url: 'SECRET'}
  - {api_url: 'PUBLIC', update_message: true, http_config: {authorization: {credentials: 'PUBLIC'}}}
  webhook_configs: [{url: 'PUBLIC'}]
`)).Masked()
		if strings.Contains(got, secret) || strings.Count(got, slackURL) != 1 || strings.Count(got, "<secret>") != 4 {
			t.Errorf("%s: want Slack's public URL once, and four masked values in\n%s", secret, got)
		}
	}
}

func TestUnquotedPasswordGetsWarning(t *testing.T) {
	const file = "route: {receiver: r}\nreceivers: [{name: r}]\n"
	for password, want := range map[string]int{"!Hunter2": 1, "!Hunter2 again": 1, "'!Hunter2'": 0, "!!str 1234": 0, "1234": 0, "''": 0} {
		settings := "http_config: {basic_auth: {username: me, password: " + password + " }}"
		team := "route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'http://h', " + settings + "}]}]"
		if got := config.TeamWarnings("f", []byte(team)); len(got) != want {
			t.Errorf("%s: TeamWarnings() = %v, want %d", password, got, want)
		}
		for _, v := range []*model.ConfigVersion{
			{YAML: []byte(file + "global: {" + settings + "}")},
			{YAML: []byte(file), Tocsin: []byte("receivers: {r: {forward: {to: ['http://b'], " + settings + "}}}")},
		} {
			if problems := config.CheckVersion("f", v, config.Options{}); len(problems) > 0 {
				t.Errorf("%s: the file is refused: %v", password, problems)
			}
			got := config.Warnings("f", v)
			if len(got) != want || want > 0 && !strings.Contains(got[0].Message, "password: a string that begins with ! needs quotes") {
				t.Errorf("%s: Warnings() = %v, want %d about quotes", password, got, want)
			}
		}
	}
}

func TestInvalidURLIsExplained(t *testing.T) {
	got := config.Check("f", []byte("route: {receiver: r}\nreceivers: [{name: r, webhook_configs: [{url: 'https://me:Hunter2#@h/'}]}]"))
	if len(got) != 1 || got[0].Line != 2 || !strings.HasPrefix(got[0].Message, "url: ") || !strings.HasSuffix(got[0].Message, "invalid port; if the URL has a password, percent-encode it") {
		t.Errorf("Check() = %v, want the line, the key, the cause and the fix", got)
	}
}

func TestAChangedProxyPasswordIsADifference(t *testing.T) {
	withPassword := func(password string) *model.ConfigVersion {
		return versionOf(1, "global: {http_config: {proxy_url: 'http://me:"+password+"@proxy'}}\nroute: {receiver: r}\nreceivers: [{name: r}]\n")
	}
	d, err := config.Compare(withPassword("one"), withPassword("two"))
	if err != nil || d.Text != "" || len(d.Secrets) != 1 || d.Secrets[0] != "global.http_config.proxy_url" {
		t.Errorf("Compare() = %+v, %v; want only proxy_url listed as a changed secret", d, err)
	}
	if got := config.Warnings("f", withPassword("xxxxx")); len(got) != 1 {
		t.Errorf("Warnings(masked password) = %v, want one warning", got)
	}
}

func TestOrdinaryValuesAreShown(t *testing.T) {
	got := allViews(t, versionOf(1, `
route: {receiver: r, match: {}, routes: [{match: {token: visible1}}]}
receivers:
- name: r
  pagerduty_configs: [{routing_key: k, url: 'https://visible2.example/v2/enqueue', description: 'visible3, a=b?', details: {token: '{{ .Status }}'}}]
`))
	for _, want := range []string{"visible1", "https://visible2.example/v2/enqueue", "visible3, a=b?", "{{ .Status }}"} {
		if strings.Count(got, want) < 2 {
			t.Errorf("%s is masked in\n%s", want, got)
		}
	}
}

func TestRouteLabelsOfTocsinAreReserved(t *testing.T) {
	for _, route := range []string{
		"{receiver: r, labels: {tocsin_degraded: 'true'}}",
		"{receiver: r, routes: [{routes: [{labels: {a: b, tocsin_plain: 'true'}}]}]}",
	} {
		text := []byte("route: " + route + "\nreceivers: [{name: r}]\n")
		for _, got := range []config.Problems{config.Check("f", text), config.CheckTeam("f", text)} {
			if len(got) != 1 || !strings.Contains(got[0].Message, "reserved") {
				t.Errorf("%s: problems = %v, want one about a reserved label", route, got)
			}
		}
	}
}

func TestPasswordThatIsAlsoANameIsNotSpelled(t *testing.T) {
	withPassword := func(password string) *model.ConfigVersion {
		return versionOf(1, "global: {smtp_auth_password: "+password+"}\nroute: {receiver: audit}\nreceivers: [{name: audit}]\n",
			model.ConfigFile{Name: "t", Text: []byte("an audit\n")})
	}
	from, to := withPassword("Hunter2"), withPassword("audit")
	if d, err := config.Compare(from, to); err != nil || d.Text != "" || strings.Join(d.Secrets, " ") != "global.smtp_auth_password" {
		t.Errorf("Compare() = %+v, %v; want only a changed secret", d, err)
	}
	if removed, err := config.Removed(from, to); err != nil || len(removed) > 0 {
		t.Errorf("Removed() = %q, %v; want nothing", removed, err)
	}
}

// A hidden value still counts as a change, and a copy of its placeholder gets a warning. But it proves
// nothing for a join, because it may be easy to guess.
func TestHiddenValues(t *testing.T) {
	with := func(link, value string) *model.ConfigVersion {
		return versionOf(1, "route: {receiver: r}\nreceivers: [{name: r, pagerduty_configs: [{routing_key_file: /k, client_url: '"+link+"', details: {env: '"+value+"'}}]}]\n")
	}
	v := with("https://g/a", "test")
	const want = "receivers[r].pagerduty_configs[0].client_url receivers[r].pagerduty_configs[0].details.env"
	if d, err := config.Compare(v, with("https://g/b", "prod")); err != nil || d.Text != "" || strings.Join(d.Secrets, " ") != want {
		t.Errorf("Compare() = %+v, %v; want only the secrets %s", d, err, want)
	}
	if got := config.Warnings("f", with("https://g/xxxxx", "<secret>")); len(got) != 2 {
		t.Errorf("Warnings(masked values) = %v, want two", got)
	}
	if config.HasSecrets(config.MainFile, v.YAML) {
		t.Error("HasSecrets() = true, want false")
	}
}
