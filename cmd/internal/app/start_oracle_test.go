package app_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/config/receiver"
	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/app"
	"tocsin/dispatcher/config"
)

const sampleDir = "../../../testdata/config"

// mistake is a common mistake in a configuration.
type mistake struct {
	name string
	edit editFunc
	// suffix is appended to the file.
	suffix string
	// exception is set if a new node exits. It is the start of an item in compatibility.md.
	exception string
}

// editFunc returns the content that the mapping or list n has if a mistake is made at n.Content[i]. It
// returns nil if the mistake does not fit there. key is the key of that value, or of the list.
type editFunc func(n *yaml.Node, i int, key string) []*yaml.Node

var mistakes = []mistake{
	{name: "none"},
	{name: "undefined template", edit: replaceValue(`'{{ template "shop.text" . }}'`)},
	{name: "unknown function", edit: replaceValue(`'{{ .Status | default "x" }}'`)},
	{name: "variable of Prometheus", edit: replaceValue(`'{{ $labels.instance }}'`)},
	{name: "missing end", edit: replaceValue(`'{{ range .Alerts }}x'`)},
	{name: "unclosed action", edit: replaceValue(`'{{ .Status }'`)},
	{name: "unknown field", edit: replaceValue(`'{{ .Labels.instance }}'`)},
	{name: "endless template", edit: replaceValue(`'{{ define "a" }}{{ template "a" }}{{ end }}{{ template "a" }}'`)},
	{name: "template in a URL", edit: replaceValue(`'https://example.com/{{ template "gone" . }}'`)},
	{name: "masked secret", edit: replaceValue(`<secret>`)},
	{name: "unexpanded variable", edit: replaceValue(`${TOKEN}`)},
	{name: "empty string", edit: replaceValue(`''`)},
	{name: "no value", edit: replaceValue(`null`)},
	{name: "number", edit: replaceValue(`12`)},
	{name: "boolean", edit: replaceValue(`no`)},
	{name: "missing secret file", edit: moveToFile("/no/such/file")},
	{name: "directory as a secret file", edit: moveToFile("/")},
	{name: "missing credentials", edit: addKey("http_config", `{authorization: {credentials_file: gone}}`)},
	{name: "missing password", edit: addKey("http_config", `{basic_auth: {username: a, password_file: gone}}`)},
	{name: "missing OAuth secret", edit: addKey("http_config", `{oauth2: {client_id: a, client_secret_file: gone, token_url: "https://example.com"}}`)},
	{name: "missing header file", edit: addKey("http_config", `{http_headers: {X-Key: {files: [gone]}}}`)},
	{name: "missing CA", edit: addKey("tls_config", `{ca_file: gone}`)},
	{name: "broken text", edit: addKey("text", `'{{ template "shop.text" . }}'`)},
	{name: "broken route label", edit: addKey("labels", `{a: '{{ nope }}'}`)},
	{name: "missing template files", edit: onlyAt("templates", replaceValue(`/no/such/*.tmpl`))},
	{name: "undefined template in a file", edit: onlyAt("templates", replaceValue(`calls-undefined.tmpl`))},
	{name: "empty list entry", edit: appendEntry(`null`)},
	{name: "entry without settings", edit: appendEntry(`{}`)},
	{name: "second document", suffix: "---\nroute: {receiver: other}\n"},

	{name: "reserved label", edit: addKey("labels", `{tocsin_key: a}`), exception: "A route label starts with `tocsin_`"},
	{name: "costly matcher", edit: addKey("matchers", `['a=~"`+strings.Repeat("(.*a){1000}", 2)+`"']`), exception: "`alertmanager.yml` exceeds the [limit]"},
	// Alertmanager reads some other files at its start, and would run out of memory.
	{name: "device as a secret file", edit: onlyAt("api_url", moveToFile("/dev/zero")), exception: "A file that the configuration names is a pipe or a device"},
	{name: "tocsin.yml as a second document", suffix: "---\naccess: {anonymous: none}\n", exception: "`alertmanager.yml` has a second YAML document"},
}

func parseYAML(text string) *yaml.Node {
	var doc yaml.Node
	if err := yaml.Unmarshal([]byte(text), &doc); err != nil {
		panic(err)
	}
	return doc.Content[0]
}

func replaceValue(text string) editFunc {
	return func(n *yaml.Node, i int, key string) []*yaml.Node {
		// A renamed receiver may lose its routes, and with them all other mistakes.
		if n.Content[i].Kind != yaml.ScalarNode || key == "receiver" {
			return nil
		}
		return slices.Replace(slices.Clone(n.Content), i, i+1, parseYAML(text))
	}
}

// onlyAt restricts an edit to the values of one key.
func onlyAt(name string, edit editFunc) editFunc {
	return func(n *yaml.Node, i int, key string) []*yaml.Node {
		if key != name {
			return nil
		}
		return edit(n, i, key)
	}
}

func moveToFile(path string) editFunc {
	return func(n *yaml.Node, i int, key string) []*yaml.Node {
		if n.Kind != yaml.MappingNode || n.Content[i].Kind != yaml.ScalarNode {
			return nil
		}
		return slices.Replace(slices.Clone(n.Content), i-1, i+1, parseYAML(key+"_file"), parseYAML(path))
	}
}

func addKey(name, text string) editFunc {
	return func(n *yaml.Node, i int, _ string) []*yaml.Node {
		if n.Kind != yaml.MappingNode || i != 1 {
			return nil
		}
		return append(slices.Clone(n.Content), parseYAML(name), parseYAML(text))
	}
}

func appendEntry(text string) editFunc {
	return func(n *yaml.Node, i int, _ string) []*yaml.Node {
		if n.Kind != yaml.SequenceNode || i != 0 {
			return nil
		}
		return append(slices.Clone(n.Content), parseYAML(text))
	}
}

// alertmanagerStarts returns the error with which Alertmanager would exit, given the saved sample.
func (s *sample) alertmanagerStarts() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	conf, err := amconfig.LoadFile(s.file)
	if err != nil {
		return err
	}
	tmpl, err := s.templatesOf(conf.Templates)
	if err != nil {
		return err
	}
	routed := make(map[string]bool)
	dispatch.NewRoute(conf.Route, nil).Walk(func(r *dispatch.Route) { routed[r.RouteOpts.Receiver] = true })
	for _, rc := range conf.Receivers {
		if routed[rc.Name] {
			_, buildErr := receiver.BuildReceiverIntegrations(rc, tmpl, slog.New(slog.DiscardHandler))
			err = errors.Join(err, buildErr)
		}
	}
	return err
}

// sample is a configuration under test, in a directory of its own.
type sample struct {
	t    *testing.T
	root *yaml.Node
	file string
	// templates is the result of the last parse, and globs is its input.
	templates *template.Template
	globs     []string
}

// templatesOf parses the template files, unless they are those of the last call.
func (s *sample) templatesOf(globs []string) (*template.Template, error) {
	if s.templates != nil && slices.Equal(globs, s.globs) {
		return s.templates, nil
	}
	var err error
	s.globs = globs
	s.templates, err = template.FromGlobs(globs)
	return s.templates, err
}

func newSample(t *testing.T, text string) *sample {
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "templates"), os.DirFS(filepath.Join(sampleDir, "templates"))); err != nil {
		t.Fatal(err)
	}
	writeFile(t, filepath.Join(dir, "calls-undefined.tmpl"), `{{ define "ops.title" }}{{ template "gone" . }}{{ end }}`)
	return &sample{t: t, root: parseYAML(text), file: filepath.Join(dir, config.MainFile)}
}

// write saves the sample, and returns the error with which Alertmanager would exit.
func (s *sample) write(suffix string) error {
	text, err := yaml.Marshal(s.root)
	if err != nil {
		s.t.Fatal(err)
	}
	writeFile(s.t, s.file, string(text)+suffix)
	return s.alertmanagerStarts()
}

// spoil makes the mistake at every place below n where Alertmanager still starts with it, and returns
// the number of these places. One node then tries them all at once.
func (s *sample) spoil(m mistake, n *yaml.Node, key string) (count int) {
	for i, child := range slices.Clone(n.Content) {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			key = child.Value
			continue
		}
		count += s.spoil(m, child, key)
		before, after := n.Content, m.edit(n, i, key)
		if after == nil {
			continue
		}
		n.Content = after
		if s.write("") == nil {
			count++
		} else {
			n.Content = before
		}
	}
	return count
}

// addProbe adds an intact receiver, and a first route to it.
func (s *sample) addProbe() {
	prepend := func(n *yaml.Node, key, entry string) {
		if childOf(n, key) == nil {
			n.Content = append(n.Content, parseYAML(key), parseYAML("[]"))
		}
		list := childOf(n, key)
		list.Content = slices.Insert(list.Content, 0, parseYAML(entry))
	}
	prepend(s.root, "receivers", `{name: probe, webhook_configs: [{url: "http://10.0.0.100:80/hook", http_config: {}}]}`)
	prepend(childOf(s.root, "route"), "routes", `{receiver: probe, matchers: [alertname="Probe"], group_by: [alertname], group_wait: 1s}`)
}

func childOf(n *yaml.Node, key string) *yaml.Node {
	for i := 0; i < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return nil
}

// startSamples returns the configurations in testdata with which Alertmanager starts, by name.
func startSamples(t *testing.T) map[string]string {
	paths, _ := filepath.Glob(filepath.Join(sampleDir, "*.yml"))
	broken, _ := filepath.Glob(filepath.Join(sampleDir, "broken", "*.yml"))
	// The guide has two keys that only Tocsin accepts.
	subject := regexp.MustCompile(`(?m)^( +)subject: (.*)$`)
	samples := make(map[string]string)
	for _, path := range slices.Concat(paths, broken) {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		text := subject.ReplaceAllString(strings.ReplaceAll(string(content), " body: ", " text: "), "${1}headers: {Subject: $2}")
		if _, err := amconfig.Load(text); slices.Contains(paths, path) || err == nil && newSample(t, text).write("") == nil {
			samples[filepath.Base(path)] = text
		}
	}
	if len(samples) < 3 {
		t.Fatalf("found %d samples, want at least 3", len(samples))
	}
	return samples
}

// Whenever Alertmanager starts with a mistake, a new node does too, and notifies an intact receiver.
func TestStartsWheneverAlertmanagerDoes(t *testing.T) {
	if testing.Short() {
		t.Skip("runs whole nodes")
	}
	samples := startSamples(t)
	for _, m := range mistakes {
		t.Run(m.name, func(t *testing.T) {
			made := 0
			for name, text := range samples {
				s := newSample(t, text)
				if m.edit != nil {
					count := s.spoil(m, s.root, "")
					made += count
					if count == 0 {
						continue
					}
				}
				s.addProbe()
				if err := s.write(m.suffix); err != nil {
					t.Fatalf("%s: Alertmanager does not start: %v", name, err)
				}
				t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { wantStart(t, s.file, m.exception) }) })
			}
			if m.edit != nil && made == 0 {
				t.Error("Alertmanager starts with this mistake in no sample, so it tests nothing")
			}
		})
	}
}

// wantStart checks that a new node notifies with the file, or refuses it if there is an exception.
func wantStart(t *testing.T, file, exception string) {
	tc := newPartitionedCluster(t, 1)
	n := tc.nodes[0]
	n.opts.Settings.ConfigFile = file
	n.opts.Logger = slog.New(slog.DiscardHandler)
	if exception != "" {
		n.opts.Overrides.NoWeb = true
		if _, err := app.Open(t.Context(), n.opts); !errors.As(err, new(config.Problems)) {
			t.Errorf("Open() = %v, want problems, or else the removal of %q from the exceptions", err, exception)
		}
		return
	}
	tc.start(n)
	tc.post(`{"alertname":"Probe"}`, time.Now().Add(time.Hour))
	waitFor(t, time.Minute, "the intact receiver is notified", func() bool { return len(tc.receiver.notificationsFor("Probe", "firing")) > 0 })
}

func TestStartExceptionsAreDocumented(t *testing.T) {
	doc, err := os.ReadFile("../../tocsin/docs/compatibility.md")
	if err != nil {
		t.Fatal(err)
	}
	_, list, _ := strings.Cut(string(doc), "In these cases, Alertmanager starts, but a new node exits:\n\n- ")
	list, _, _ = strings.Cut(list, "\n\n")
	items := strings.Split(list, "\n- ")
	exceptions := slices.DeleteFunc(slices.Clone(mistakes), func(m mistake) bool { return m.exception == "" })
	if !slices.EqualFunc(items, exceptions, func(item string, m mistake) bool { return strings.HasPrefix(item, m.exception) }) {
		t.Errorf("compatibility.md lists %q, want the %d exceptions of this test, in their order", items, len(exceptions))
	}
}
