package config_test

import (
	"bytes"
	"crypto/md5"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify/catalog"
	"tocsin/fsm/model"
)

// The guide's configuration works unchanged.
func TestGuide(t *testing.T) {
	v := bundleSample(t, "guide.yml")
	if ps := config.Check("guide.yml", v.YAML); len(ps) > 0 {
		t.Errorf("Check() found problems, want none:\n%v", ps)
	}
	if ps := config.CheckVersion("guide.yml", v, config.Options{}); len(ps) > 0 {
		t.Errorf("CheckVersion() found problems, want none:\n%v", ps)
	}
	c, err := config.Load(v, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	mail := c.Upstream.Receivers[1].EmailConfigs[0]
	if mail.Headers["Subject"] != "CRITICAL: {{ .GroupLabels.alertname }}" {
		t.Errorf("Subject header = %q, want the guide's subject", mail.Headers["Subject"])
	}
	if !strings.HasPrefix(mail.Text, "{{ range .Alerts }}\nAlert:") || mail.HTML != "" {
		t.Errorf("text = %q, html = %q; want the guide's body and no HTML", mail.Text, mail.HTML)
	}
	if got := c.Routes.Match(alert.NewLabels(map[string]string{"severity": "warning"}))[0].Receiver; got != "warning-alerts" {
		t.Errorf("a warning is routed to %s, want warning-alerts", got)
	}
	if _, err := amconfig.Load(string(v.YAML)); err == nil {
		t.Error("Alertmanager accepts the guide's text, so this test proves nothing")
	}
}

func TestExport(t *testing.T) {
	for _, name := range []string{"guide.yml", "all.yml"} {
		v := bundleSample(t, name)
		out, err := config.Export(v)
		if err != nil {
			t.Fatal(err)
		}
		c, err := amconfig.Load(string(out))
		if err != nil {
			t.Fatalf("%s: Alertmanager refuses the export: %v", name, err)
		}
		if name == "all.yml" && string(out) != string(v.YAML) {
			t.Error("Export changed a file without additional keys")
		}
		loaded, err := config.Load(v, config.Options{BaseDir: sampleDir})
		if err != nil {
			t.Fatal(err)
		}
		var theirs, ours any
		if err := errors.Join(yaml.Unmarshal([]byte(c.String()), &theirs), yaml.Unmarshal([]byte(loaded.Masked()), &ours)); err != nil {
			t.Fatal(err)
		}
		if !isEqualOrMasked(ours, theirs) {
			t.Errorf("%s: Alertmanager prints\n%s\nbut Masked() =\n%s", name, c, loaded.Masked())
		}
	}
	_, err := config.Export(&model.ConfigVersion{YAML: []byte("route: 1")})
	var problems config.Problems
	if !errors.As(err, &problems) {
		t.Errorf("Export(invalid file) = %v, want Problems", err)
	}
}

// isEqualOrMasked reports whether two YAML values differ at most in strings that ours masks.
func isEqualOrMasked(ours, theirs any) bool {
	switch ours := ours.(type) {
	case map[string]any:
		other, _ := theirs.(map[string]any)
		return maps.EqualFunc(ours, other, isEqualOrMasked)
	case []any:
		other, _ := theirs.([]any)
		return slices.EqualFunc(ours, other, isEqualOrMasked)
	case string:
		return ours == theirs || ours == "<secret>" || strings.Contains(ours, "xxxxx")
	}
	return ours == theirs
}

// All eighteen integration types are built from one configuration, each with an identity, and no
// secret is revealed.
func TestAllIntegrations(t *testing.T) {
	v := bundleSample(t, "all.yml")
	if ps := config.CheckVersion("all.yml", v, config.Options{BaseDir: sampleDir}); len(ps) > 0 {
		t.Fatal(ps)
	}
	c, err := config.Load(v, config.Options{BaseDir: sampleDir})
	if err != nil {
		t.Fatal(err)
	}
	var types []string
	seen := make(map[string]bool)
	for _, i := range c.Receivers["everything"].Integrations {
		types = append(types, i.Name())
		if !strings.HasPrefix(i.Identity(), i.Name()+"/") || seen[i.Identity()] {
			t.Errorf("identity of %s = %q, want a unique identity that starts with the type", i.Name(), i.Identity())
		}
		seen[i.Identity()] = true
	}
	slices.Sort(types)
	if !slices.Equal(types, catalog.Names()) {
		t.Errorf("built types = %v, want %v", types, catalog.Names())
	}
	if strings.Contains(c.Masked(), "hush") {
		t.Error("the masked text shows a secret")
	}
	if _, err := amconfig.Load(c.Masked()); err != nil {
		t.Errorf("Alertmanager cannot parse the masked text: %v", err)
	}
	if _, ok := c.Receivers["unused"]; ok || len(c.Receivers) != 3 {
		t.Errorf("built %d receivers, want the three that routes name", len(c.Receivers))
	}
	if len(c.ReceiverNames) != 4 || c.ReceiverNames[0].Labels["owner"] != "ops" || c.ReceiverNames[3].Name != "unused" {
		t.Errorf("ReceiverNames = %v, want all four, in order and with their labels", c.ReceiverNames)
	}
	if c.ResolveTimeout != 3*time.Minute || len(c.InhibitRules) != 1 || c.Rev != v.Rev {
		t.Errorf("resolve timeout = %v, inhibit rules = %d, revision = %d; want 3m, 1 and the version's revision", c.ResolveTimeout, len(c.InhibitRules), c.Rev)
	}
	for _, name := range []string{"nights", "workdays"} {
		if _, _, err := c.Intervals.Mutes([]string{name}, time.Now()); err != nil {
			t.Errorf("interval %s: %v", name, err)
		}
	}
}

// When Alertmanager fills in a global Slack app token, the result has settings that its own parser
// forbids. The masked text must still parse.
func TestMaskedSlackToken(t *testing.T) {
	c := load(t, `
global: {slack_app_token: hush-token}
route: {receiver: a}
receivers:
  - name: a
    slack_configs: [{channel: x}]
    webhook_configs: [{url: 'https://x.example/hush-url', http_config: {http_headers: {X: {secrets: [hush-header]}}}}]
`)
	if strings.Contains(c.Masked(), "hush") {
		t.Errorf("the masked text shows a secret:\n%s", c.Masked())
	}
	if _, err := amconfig.Load(c.Masked()); err != nil {
		t.Errorf("Alertmanager cannot parse the masked text: %v\n%s", err, c.Masked())
	}
}

func TestHash(t *testing.T) {
	text := []byte("route: {receiver: a}\nreceivers: [{name: a}]\n")
	sum := md5.Sum(text)
	var want float64
	for i := 5; i >= 0; i-- {
		want = want*256 + float64(sum[i])
	}
	if got := load(t, string(text)).Hash; got != want {
		t.Errorf("hash is %v, want %v", got, want)
	}
}

// Problems that appear only when a receiver is built are reported at the responsible line. A
// missing file is not a problem if the configuration will run elsewhere, or if the receiver is
// inactive.
func TestBuildProblems(t *testing.T) {
	v := &model.ConfigVersion{YAML: []byte(`
route: {receiver: b}
receivers:
  - name: a
  - name: b
    webhook_configs: [{url: 'http://x.example', http_config: {tls_config: {ca_file: not-there.pem}}}]
`)}
	localOptions, elsewhereOptions := config.Options{BaseDir: sampleDir, NeedFiles: true}, config.Options{BaseDir: sampleDir, Elsewhere: true}
	if ps := config.CheckVersion("x.yml", v, localOptions); len(ps) != 1 || ps[0].Line != 6 || !strings.Contains(ps[0].Message, "not-there.pem") {
		t.Errorf("CheckVersion() = %v, want one problem about not-there.pem in line 6", ps)
	}
	if ps := config.CheckVersion("x.yml", v, elsewhereOptions); len(ps) != 0 {
		t.Errorf("CheckVersion(Elsewhere) = %v, want no problems", ps)
	}
	v.YAML = bytes.Replace(v.YAML, []byte("receiver: b"), []byte("receiver: a"), 1)
	if _, err := config.Load(v, localOptions); err != nil || len(config.CheckVersion("x.yml", v, localOptions)) != 0 {
		t.Errorf("Load() error = %v, want no error or problem for an unused broken receiver", err)
	}
}

func TestFiles(t *testing.T) {
	dir := t.TempDir()
	secret := filepath.Join(dir, "password")
	if err := os.WriteFile(secret, []byte("hush"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "url"), []byte("http://x.example"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(`
route: {receiver: a}
receivers:
  - name: a
    webhook_configs:
      - url_file: ` + filepath.Join(dir, "gone") + `
        http_config:
          basic_auth: {username: u, password_file: password}
          http_headers: {X: {files: [url]}}
`)}, config.Options{BaseDir: dir})
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range c.Files {
		got = append(got, filepath.Base(f.Path))
		if missing := filepath.Base(f.Path) == "gone"; missing != (f.Err != nil) {
			t.Errorf("%s: Err = %v, want an error only for the missing file", f.Path, f.Err)
		}
	}
	if !slices.Equal(got, []string{"gone", "password", "url"}) {
		t.Errorf("Files = %v, want gone, password and url", got)
	}
}

// A proposed version is rejected for a missing file, at the line that names it. An active version
// still loads.
func TestFilesAreNeededBeforeAVersionRuns(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "there"), []byte("hush"), 0o600); err != nil {
		t.Fatal(err)
	}
	v := &model.ConfigVersion{YAML: []byte(`route: {receiver: a}
receivers:
  - name: a
    webhook_configs:
      - url: http://x.example
        http_config:
          basic_auth: {username: u, password_file: there}
      - url: http://y.example
        http_config:
          basic_auth: {username: u, password_file: gone}
`)}
	if ps := config.CheckVersion("x.yml", v, config.Options{BaseDir: dir}); len(ps) > 0 {
		t.Errorf("CheckVersion() without NeedFiles = %v, want no problems", ps)
	}
	ps := config.CheckVersion("x.yml", v, config.Options{BaseDir: dir, NeedFiles: true})
	if len(ps) != 1 || ps[0].Line != 10 || !strings.Contains(ps[0].Message, filepath.Join(dir, "gone")) {
		t.Errorf("problems: %v, want one at line 10", ps)
	}
}
