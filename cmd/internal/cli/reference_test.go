package cli_test

import (
	"cmp"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/pflag"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/app"
)

const (
	repositoryRoot = "../../.."
	topicsDir      = "cmd/tocsin/docs/"
)

func readRepositoryFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(repositoryRoot, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// checkGenerated checks that a topic ends with body. The text before body's first line is written
// by hand, and -update keeps it.
func checkGenerated(t *testing.T, topic, body string) {
	t.Helper()
	heading, _, _ := strings.Cut(strings.TrimSpace(body), "\n")
	text := readRepositoryFile(t, topicsDir+topic)
	intro, _, ok := strings.Cut(text, "\n"+heading+"\n")
	switch {
	case !ok:
		t.Fatalf("%s lacks the heading %q", topic, heading)
	case *update:
		if err := os.WriteFile(filepath.Join(repositoryRoot, topicsDir, topic), []byte(intro+body), 0o644); err != nil {
			t.Fatal(err)
		}
	case text != intro+body:
		t.Errorf("%s is out of date; run: go test ./cmd/internal/cli -run Reference -update\n%s", topic,
			diff.Diff(topic, []byte(text), "got", []byte(intro+body)))
	}
}

// checkDocumented checks that a topic documents exactly what the code has.
func checkDocumented(t *testing.T, topic string, documented, inCode []string) {
	t.Helper()
	for _, name := range inCode {
		if !slices.Contains(documented, name) {
			t.Errorf("%s lacks %s", topic, name)
		}
	}
	for _, name := range documented {
		if !slices.Contains(inCode, name) {
			t.Errorf("%s has %s, but the code does not", topic, name)
		}
	}
}

// captures returns the first group of each match of pattern.
func captures(pattern, text string) []string {
	var out []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(text, -1) {
		out = append(out, m[1])
	}
	return out
}

// referenceEntry formats a list item in lines of at most 100 characters.
func referenceEntry(name, description string) string {
	lines := []string{"- " + name + ":"}
	for word := range strings.FieldsSeq(description) {
		if len(lines[len(lines)-1])+1+len(word) > 100 {
			lines = append(lines, " ")
		}
		lines[len(lines)-1] += " " + word
	}
	return strings.Join(lines, "\n") + "\n"
}

// flagAsMarkdown formats a flag, and turns the names in its usage into code spans and links.
func flagAsMarkdown(f *pflag.Flag) string {
	usage := regexp.MustCompile(`--[a-z.-]*[a-z]|vsock://:port`).ReplaceAllString(f.Usage, "`$0`")
	usage = regexp.MustCompile(`'tocsin help ([a-z-]+)'`).ReplaceAllString(usage, "[$1]($1.md)")
	usage = regexp.MustCompile(`'(tocsin [^']+)'`).ReplaceAllString(usage, "`$1`")
	name := "`--" + f.Name + "`"
	if value := strings.Trim(f.DefValue, "[]"); value != "" {
		name += " (" + strings.TrimSuffix(f.Value.Type(), "Array") + ", `" + value + "`)"
	}
	return referenceEntry(name, usage)
}

func TestFlagsReference(t *testing.T) {
	headings := map[string]string{"web": "Web server", "cluster": "Cluster", "raft": "Raft", "log": "Logging"}
	sections := map[string]string{}
	flags := pflag.NewFlagSet("server", pflag.ContinueOnError)
	app.RegisterFlags(flags)
	flags.VisitAll(func(f *pflag.Flag) {
		prefix, _, _ := strings.Cut(f.Name, ".")
		if !f.Hidden {
			sections[cmp.Or(headings[prefix], "General")] += flagAsMarkdown(f)
		}
	})
	var body strings.Builder
	for _, heading := range []string{"General", "Web server", "Cluster", "Raft", "Logging"} {
		fmt.Fprintf(&body, "\n## %s\n\n%s", heading, sections[heading])
	}
	checkGenerated(t, "flags.md", body.String())
}

// servedRoutes returns the routes whose path matches pattern, as "`METHOD PATH` (ROLE)". Path
// parameters are in OpenAPI's syntax.
func servedRoutes(t *testing.T, pattern string) []string {
	t.Helper()
	var served []string
	routes := readRepositoryFile(t, "httpapi/testdata/route_policies.txt")
	for _, r := range regexp.MustCompile(`(?m)^(GET|POST|PUT|DELETE) +(`+pattern+`) +([a-z]+)`).FindAllStringSubmatch(routes, -1) {
		path := regexp.MustCompile(`:(\w+)`).ReplaceAllString(r[2], "{$1}")
		served = append(served, fmt.Sprintf("`%s %s` (%s)", r[1], path, r[3]))
	}
	if len(served) == 0 {
		t.Fatalf("no served route matches %s", pattern)
	}
	return served
}

func TestOpenAPIReference(t *testing.T) {
	var spec struct {
		Paths map[string]map[string]struct {
			Role string `yaml:"x-tocsin-role"`
		}
	}
	if err := yaml.Unmarshal([]byte(readRepositoryFile(t, "httpapi/admin/openapi.yaml")), &spec); err != nil {
		t.Fatal(err)
	}
	var described []string
	for path, operations := range spec.Paths {
		for method, op := range operations {
			described = append(described, fmt.Sprintf("`%s /api/tocsin/v1%s` (%s)", strings.ToUpper(method), path, op.Role))
		}
	}
	checkDocumented(t, "openapi.yaml", described, servedRoutes(t, `/api/tocsin/\S+`))
}

// TestAPIReference leaves out the web UI, Go's profiles, and API v1, which has been removed.
func TestAPIReference(t *testing.T) {
	text := readRepositoryFile(t, topicsDir+"api.md")
	checkDocumented(t, "api.md", captures("(?m)^- (`[A-Z]+ /\\S+` \\(\\w+\\))", text), servedRoutes(t, `/-/\S+|/metrics`))

	downloads := captures(`(?m)^    curl -O http://localhost:9093(\S+/openapi\.yaml)$`, text)
	if len(downloads) != 1 || !slices.Contains(servedRoutes(t, `\S+`), "`GET "+downloads[0]+"` (viewer)") {
		t.Errorf("api.md downloads %q, want the path at which a node serves openapi.yaml", downloads)
	}

	const roles = "Reading it needs the `viewer` role, posting alerts `ingest`, and changing silences `operator`."
	if !strings.Contains(strings.Join(strings.Fields(text), " "), roles) {
		t.Errorf("api.md lacks the roles of API v2: %s", roles)
	}
	hasStatedRole := regexp.MustCompile(`^.(GET \S+ \(viewer|POST /api/v2/alerts. \(ingest|(POST|DELETE) /api/v2/silence\S+ \(operator)\)$`)
	for _, route := range servedRoutes(t, `/api/v2/\S+`) {
		if !hasStatedRole.MatchString(route) {
			t.Errorf("%s contradicts api.md: %s", route, roles)
		}
	}
}

// TestMetricsReference reads the sources, because a node exports many metrics only while a feature
// is in use.
func TestMetricsReference(t *testing.T) {
	const definition = `(?:Name:|(?i:gauge|counters?|NewDesc)\()\s*"(tocsin_\w+)"`
	defined := []string{"tocsin_build_info"} // named by the client library
	err := fs.WalkDir(os.DirFS(repositoryRoot), ".", func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			if source := readRepositoryFile(t, path); strings.Contains(source, `"tocsin_`) {
				defined = append(defined, captures(definition, source)...)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	text := readRepositoryFile(t, topicsDir+"metrics.md")
	checkDocumented(t, "metrics.md", captures("(?m)^- `(tocsin_\\w+)", text), defined)
}

// schemaKeys returns the keys below s as "parent.key", where parent is the nearest key above.
func schemaKeys(parent string, s *jsonschema.Schema) []string {
	if s == nil || parent == "http_config" { // Prometheus documents that block
		return nil
	}
	keys := append(schemaKeys(parent, s.Items), schemaKeys(parent, s.AdditionalProperties)...)
	for key, child := range s.Properties {
		keys = append(append(keys, parent+"."+key), schemaKeys(key, child)...)
	}
	return keys
}

// TestTocsinYMLReference expects each key in a table, under a heading that names its parent key.
func TestTocsinYMLReference(t *testing.T) {
	var documented, parents []string
	for line := range strings.Lines(readRepositoryFile(t, topicsDir+"tocsin-yml.md")) {
		if strings.HasPrefix(line, "#") {
			parents = strings.Split(strings.Trim(line, "# \n"), " and ")
		}
		for _, key := range captures("^\\| `(\\w+)` ", line) {
			for _, parent := range parents {
				documented = append(documented, parent+"."+key)
			}
		}
	}
	checkDocumented(t, "tocsin-yml.md", documented, schemaKeys("Top level", printedSchema(t).Schema()))
}
