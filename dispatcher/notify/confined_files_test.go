package notify_test

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/notify/notifytest"
	"tocsin/dispatcher/notify/render"
	"tocsin/fsm/model"
)

// fileSettings returns the keys that lead to each setting below t that names a file.
func fileSettings(t reflect.Type, keys ...string) (all [][]string) {
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice:
		return fileSettings(t.Elem(), keys...)
	case reflect.Map:
		return fileSettings(t.Elem(), slices.Concat(keys, []string{"X-Key"})...)
	case reflect.Struct:
		for f := range t.Fields() {
			switch key := render.YAMLKey(f); {
			case !f.IsExported():
			case strings.HasSuffix(key, "_file") || key == "files":
				all = append(all, slices.Concat(keys, []string{key}))
			case strings.Contains(f.Tag.Get("yaml"), "inline"):
				all = append(all, fileSettings(f.Type, keys...)...)
			default:
				all = append(all, fileSettings(f.Type, slices.Concat(keys, []string{key})...)...)
			}
		}
	}
	return all
}

// requiredSettings has what else a mapping needs, by its key.
var requiredSettings = map[string]string{
	"discord_configs":    `{"webhook_url": "http://s"}`,
	"email_configs":      `{"to": "a@example.com", "from": "b@example.com", "smarthost": "s:25"}`,
	"incidentio_configs": `{"url": "http://s", "alert_source_token": "t"}`,
	"jira_configs":       `{"api_url": "http://s", "project": "P", "issue_type": "Bug"}`,
	"mattermost_configs": `{"webhook_url": "http://s"}`,
	"msteams_configs":    `{"webhook_url": "http://s"}`,
	"msteamsv2_configs":  `{"webhook_url": "http://s"}`,
	"opsgenie_configs":   `{"api_url": "http://s/", "api_key": "k"}`,
	"pagerduty_configs":  `{"url": "http://s", "routing_key": "k"}`,
	"pushover_configs":   `{"user_key": "k", "token": "t"}`,
	"rocketchat_configs": `{"api_url": "http://s", "token": "t", "token_id": "i"}`,
	"slack_configs":      `{"api_url": "http://s", "app_url": "http://s"}`,
	"sns_configs":        `{"topic_arn": "arn:aws:sns:eu-central-1:1:x", "sigv4": {"region": "eu-central-1", "access_key": "a", "secret_key": "s"}}`,
	"telegram_configs":   `{"api_url": "http://s", "bot_token": "t", "chat_id": 1}`,
	"victorops_configs":  `{"api_url": "http://s/", "api_key": "k", "routing_key": "r"}`,
	"webex_configs":      `{"api_url": "http://s", "room_id": "r", "http_config": {"authorization": {"credentials": "c"}}}`,
	"webhook_configs":    `{"url": "http://s"}`,
	"wechat_configs":     `{"api_url": "http://s/", "api_secret": "s", "corp_id": "c"}`,
	"oauth2":             `{"client_id": "i", "token_url": "http://s/token"}`,
}

// integrationWith returns the settings of a receiver whose only integration names path under keys. certificate
// completes a key pair.
func integrationWith(t *testing.T, keys []string, path, certificate string) string {
	t.Helper()
	root := make(map[string]any)
	at, last := root, keys[len(keys)-1]
	for _, key := range keys[:len(keys)-1] {
		next, ok := at[key].(map[string]any)
		if !ok {
			next = make(map[string]any)
		}
		if required := requiredSettings[key]; required != "" {
			if err := json.Unmarshal([]byte(required), &next); err != nil {
				t.Fatal(err)
			}
		}
		at[key], at = next, next
	}
	delete(at, strings.TrimSuffix(last, "_file"))
	at[last] = path
	switch last {
	case "files":
		at[last] = []string{path}
	case "cert_file":
		at["key"] = certificate
	case "key_file":
		at["cert"] = certificate
	case "app_token_file":
		delete(at, "api_url")
	case "service_key_file":
		delete(at, "routing_key")
	case "client_certificate_key_file":
		at["grant_type"] = "urn:ietf:params:oauth:grant-type:jwt-bearer"
	}
	if last == "credentials_file" || last == "bearer_token_file" {
		delete(root[keys[0]].(map[string]any), "alert_source_token")
	}
	if last == "bearer_token_file" {
		delete(at, "authorization")
	}
	text, err := json.Marshal(root[keys[0]])
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s: [%s]", keys[0], text)
}

// secretsNode is a node's directory with the secrets of the teams db and web.
type secretsNode struct {
	t    *testing.T
	dir  string
	sink *notifytest.Sink
	// mounts counts the calls of mount.
	mounts int
}

func newSecretsNode(t *testing.T) *secretsNode {
	n := &secretsNode{t: t, dir: t.TempDir(), sink: notifytest.NewSink(t, nil)}
	n.link("db/key", "..data/key")
	return n
}

func (n *secretsNode) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n *secretsNode) write(name, text string) {
	path := filepath.Join(n.dir, name)
	n.must(os.MkdirAll(filepath.Dir(path), 0o700))
	n.must(os.WriteFile(path, []byte(text), 0o600))
}

func (n *secretsNode) link(name, target string) {
	path := filepath.Join(n.dir, name)
	n.must(os.MkdirAll(filepath.Dir(path), 0o700))
	n.must(os.Symlink(target, path+".new"))
	n.must(os.Rename(path+".new", path))
}

// mount replaces db's secret in the way that the kubelet does.
func (n *secretsNode) mount(text string) {
	n.mounts++
	version := fmt.Sprint("..", n.mounts)
	n.write("db/"+version+"/key", text+"\n")
	n.link("db/..data", version)
}

// version returns a version in which db has a receiver r with the given settings, and a like one without a route.
func (n *secretsNode) version(settings string) *model.ConfigVersion {
	return &model.ConfigVersion{
		YAML:   []byte("{route: {receiver: r}, receivers: [{name: r}]}"),
		Tocsin: fmt.Appendf(nil, "teams: {db: {matchers: [team=db], secrets_dir: %s/db}, web: {matchers: [team=web], secrets_dir: web}}", n.dir),
		Teams:  []model.ConfigFile{{Name: "db", Text: fmt.Appendf(nil, "route: {receiver: r}\nreceivers: [{name: r, %s},\n{name: unrouted, %[1]s}]", settings)}},
	}
}

// options lead all connections to the sink.
func (n *secretsNode) options() config.Options {
	return config.Options{BaseDir: n.dir, NeedFiles: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, n.sink.Listener.Addr().String())
	}}
}

func (n *secretsNode) load(settings string) *config.Config {
	n.t.Helper()
	c, err := config.Examine(n.t.Context(), config.MainFile, n.version(settings), n.options()).Load(n.options())
	n.must(err)
	return c
}

// received returns the text of the requests since the last call.
func (n *secretsNode) received() (text string) {
	for _, r := range n.sink.Take() {
		basic, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(r.Header.Get("Authorization"), "Basic "))
		text += fmt.Sprintln(r, string(basic))
	}
	return text
}

func TestEveryFileSettingOfATeamIsConfined(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	t.Parallel()
	pair := notifytest.NewTLSSink(t, nil).TLS.Certificates[0]
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]}))
	settings := fileSettings(reflect.TypeFor[amconfig.Receiver]())
	if len(settings) < 200 {
		t.Fatalf("found %d settings, want all of each integration", len(settings))
	}
	for _, keys := range settings {
		kind, last := strings.TrimSuffix(keys[0], "_configs"), keys[len(keys)-1]
		t.Run(strings.Join(keys, "."), func(t *testing.T) {
			n := newSecretsNode(t)
			// These services need a bearer token, which excludes other credentials.
			if (kind == "webex" || kind == "incidentio") && (slices.Contains(keys, "basic_auth") || slices.Contains(keys, "oauth2")) {
				if ps := config.CheckVersion(config.MainFile, n.version(integrationWith(t, keys, "../web/key", certificate)), n.options()); len(ps) == 0 {
					t.Error("a file of the team web is accepted")
				}
				return
			}
			isPEM := slices.Contains(keys, "tls_config") || last == "client_certificate_key_file"
			content := func(secret string) string {
				switch {
				case isPEM:
					return certificate
				case strings.HasSuffix(last, "url_file"):
					return "http://s/" + secret
				}
				return secret
			}
			n.write("web/key", content("666000666"))
			n.mount(content("111000111"))
			for _, path := range []string{"../web/key", n.dir + "/web/key", n.dir + "/db/../main.key"} {
				ps := config.CheckVersion(config.MainFile, n.version(integrationWith(t, keys, path, certificate)), n.options())
				if len(ps) == 0 || ps[0].File != "teams/db.yml" || ps[0].Line != 2 || !strings.Contains(ps[0].Message, "only below its secrets_dir") {
					t.Errorf("%s: problems = %v, want a refusal in line 2", path, ps)
				}
			}

			c := n.load(integrationWith(t, keys, "key", certificate))
			routed := c.Integrations("db/r")[0]
			// The sink speaks neither TLS nor SMTP, and doesn't record WeChat's query.
			reachesSink := !isPEM && last != "service_key_file" && !slices.Contains([]string{"email", "pushover", "sns", "wechat"}, kind)
			if isOverruled := kind == "opsgenie" && len(keys) > 2; reachesSink && !isOverruled { // by its api_key
				for _, secret := range []string{"222000222", "333000333"} {
					n.mount(content(secret))
					r := routed.Send(t.Context(), notifytest.Message())
					if got := n.received(); !strings.Contains(got, secret) {
						t.Errorf("Send() error = %v, and the requests lack the secret %s: %s", r.Err, secret, got)
					}
				}
			}

			for _, target := range []string{"../web", n.dir + "/web"} {
				n.link("db/..data", target)
				for _, i := range []*notify.Integration{routed, c.Integrations("db/unrouted")[0]} {
					r := i.Send(t.Context(), notifytest.Message())
					if got := n.received(); r.Err == nil || !strings.Contains(r.Err.Error(), "escapes") || got != "" {
						t.Errorf("with a link to %s: Send() error = %v, want a refusal; requests: %s", target, r.Err, got)
					}
				}
				if d := c.Defects(); len(d) != 1 || !strings.HasPrefix(d[0].Problem.String(), "teams/db.yml:2:") {
					t.Errorf("with a link to %s: Defects() = %v, want one in line 2", target, d)
				}
			}
		})
	}
}

// Buttons, addresses and the comparison of nodes read files too.
func TestOtherReadersOfATeamsFilesAreConfined(t *testing.T) {
	n := newSecretsNode(t)
	n.write("web/key", "666")
	n.mount("111")
	c := n.load("telegram_configs: [{chat_id_file: key, bot_token_file: " + n.dir + "/db/key, http_config: {bearer_token_file: key}}]")
	i := c.Integrations("db/r")[0]
	for _, isInside := range []bool{true, false} {
		_, tokenErr := i.Bot().Token()
		_, clientErr := i.Bot().Client(t.Context())
		_, macErr := c.Files[0].MAC(nil)
		addresses, _ := c.Addresses()
		hasAddress := addresses[model.DeliveryKey{Receiver: "db/r", Integration: i.Identity()}].Digest != ""
		if got := []bool{tokenErr == nil, clientErr == nil, macErr == nil, hasAddress}; slices.Contains(got, !isInside) {
			t.Errorf("token, client, MAC and address are available: %v, want all %v", got, isInside)
		}
		n.link("db/key", "../web/key")
	}
}

// Each template prints all of its data, or gives a function the name of a secret.
func TestTemplatesOfATeamGetNoSecret(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	n := newSecretsNode(t)
	n.write("web/key", "hush-web-file")
	n.write("main.key", "hush-main-file")
	n.mount("hush-own-file")
	t.Setenv("TEAM_TEST_KEY", "hush-environment")
	dumps := []string{`printf "%#v" .`, `toJson .`}
	actions := slices.Clone(dumps)
	for _, name := range []string{n.dir + "/web/key", n.dir + "/main.key", n.dir + "/db/key", "TEAM_TEST_KEY"} {
		actions = append(actions, fmt.Sprintf("template %q .", name))
		for f := range template.DefaultFuncs {
			actions = append(actions, fmt.Sprintf("%s %q", f, name))
		}
	}
	const others = `route: {receiver: r}
receivers: [{name: r, webhook_configs: [{url: "http://s/hush-url", http_config: {bearer_token_file: %s}}], pagerduty_configs: [{routing_key: hush-key}]}]
`
	for _, action := range actions {
		isDump := slices.Contains(dumps, action)
		text, inURL := "{{ "+action+" }}", "{{ "+action+" }}"
		if !strings.HasPrefix(action, "template") { // a URL is refused unless it has only Go's own functions
			inURL = `{{ printf "%#v" . | urlquery }}`
		}
		v := n.version("")
		v.YAML = fmt.Appendf(nil, others+"global: {opsgenie_api_key: hush-global, http_config: {bearer_token: hush-token}}", "main.key")
		v.Teams = []model.ConfigFile{{Name: "db", Text: fmt.Appendf(nil, `route: {receiver: r, labels: {probe: '%[1]s'}}
receivers:
- name: r
  webhook_configs: [{url: 'http://s/%[2]s'}, {url: 'http://s', payload: {probe: 'is %[1]s'}}]
  slack_configs: [{api_url: 'http://s', text: '%[1]s'}]
  pagerduty_configs: [{url: 'http://s', routing_key: k, details: {probe: 'is %[1]s'}}]
`, text, inURL)}, {Name: "web", Text: fmt.Appendf(nil, others, "key")}}
		c, err := config.Load(v, n.options())
		n.must(err)
		if skipped := c.Extensions.Teams.SkippedFiles(); len(skipped) > 0 {
			t.Fatalf("%s: skipped %v", text, skipped)
		}
		m := notifytest.Message()
		labels, err := c.Routes.Match(alert.NewLabels(map[string]string{"team": "db"}))[0].RenderLabels(c.Template, m.GroupLabels, nil)
		results := []string{fmt.Sprint(labels, err)}
		for _, i := range c.Integrations("db/r") {
			r := i.Send(t.Context(), m)
			results = append(results, fmt.Sprint(n.received(), r.Err))
		}
		for i, got := range results {
			if strings.Contains(got, "hush") || isDump && !strings.Contains(strings.ToLower(got), "grouplabels") {
				t.Errorf("%s, field %d: got %s, want only the data of the alerts", text, i, got)
			}
		}
	}
}

func TestUnusableFilesOfATeam(t *testing.T) {
	n := newSecretsNode(t)
	n.write("db/empty", "\n")
	n.write("db/text", "hush-text")
	n.write("main.key", "http://s/hush-main")
	n.link("db/link", "../main.key")
	n.must(syscall.Mkfifo(filepath.Join(n.dir, "db/pipe"), 0o600))
	for name, want := range map[string]string{"empty": "is empty", "text": "must contain a URL", "link": "escapes", "pipe": "a pipe", "missing": "no such file", ".": "is a directory"} {
		ps := config.CheckVersion(config.MainFile, n.version("slack_configs: [{api_url_file: "+name+"}]"), n.options())
		if len(ps) != 1 || ps[0].Line != 2 || !strings.Contains(ps[0].Message, want) || strings.Contains(ps[0].Message, "hush") {
			t.Errorf("%s: problems = %v, want %q in line 2, without the content", name, ps, want)
		}
	}
}

// The global server is on a loopback address, and its files are outside the team's directory.
func TestTeamSendsThroughTheGlobalSMTPServer(t *testing.T) {
	n, server := newSecretsNode(t), notifytest.NewMailServer(t)
	n.write("smtp.key", "hush-password")
	v := n.version(fmt.Sprintf("email_configs: [{to: own@example.com, from: db@example.com, smarthost: %q}, {to: dba@example.com}]", server.Addr))
	v.YAML = fmt.Appendf(nil, `{route: {receiver: r}, receivers: [{name: r}], global: {smtp_smarthost: %q, smtp_from: tocsin@example.com,
  smtp_auth_username: ann, smtp_auth_password_file: %s/smtp.key, smtp_tls_config: {ca_file: %s}}}`, server.Addr, n.dir, server.CAFile)
	v.Tocsin = []byte("teams: {db: {matchers: [team=db], secrets_dir: db, global_smtp: true}}")
	o := config.Options{BaseDir: n.dir, NeedFiles: true}
	c, err := config.Examine(t.Context(), config.MainFile, v, o).Load(o)
	n.must(err)
	own, global := c.Integrations("db/r")[0], c.Integrations("db/r")[1]
	if r := own.Send(t.Context(), notifytest.Message()); r.Err == nil || !strings.Contains(r.Err.Error(), "own machine") {
		t.Errorf("with its own smarthost: Send() error = %v, want the address refused", r.Err)
	}
	n.must(global.Send(t.Context(), notifytest.Message()).Err)
	if m := server.TakeOnly(t); m.User != "ann" || !m.TLS || m.From != "tocsin@example.com" || !slices.Equal(m.To, []string{"dba@example.com"}) {
		t.Errorf("mail of %s from %s to %s, TLS = %v; want the global settings", m.User, m.From, m.To, m.TLS)
	}
	n.write("smtp.key", "hush-wrong") // the server quotes it
	if r := global.Send(t.Context(), notifytest.Message()); r.Err == nil || strings.Contains(r.Err.Error(), "hush") {
		t.Errorf("with a wrong password: Send() error = %v, want one without the password", r.Err)
	}
}
