package admin_test

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/labstack/echo/v4"
	"gopkg.in/yaml.v3"

	"tocsin/httpapi/access/accesstest"
	"tocsin/httpapi/admin"
)

// spec is the part of an OpenAPI description that the tests examine.
type spec struct {
	Paths map[string]map[string]struct {
		OperationID string         `yaml:"operationId"`
		Role        string         `yaml:"x-tocsin-role"`
		Summary     string         `yaml:"summary"`
		Tags        []string       `yaml:"tags"`
		Parameters  []parameter    `yaml:"parameters"`
		Responses   map[string]any `yaml:"responses"`
	} `yaml:"paths"`
	Components struct {
		Parameters map[string]parameter `yaml:"parameters"`
	} `yaml:"components"`
	Tags []struct{ Name string } `yaml:"tags"`
}

type parameter struct {
	Ref  string `yaml:"$ref"`
	Name string `yaml:"name"`
	In   string `yaml:"in"`
}

func parseSpec(t *testing.T, text []byte) spec {
	t.Helper()
	var d spec
	if err := yaml.Unmarshal(text, &d); err != nil {
		t.Fatal(err)
	}
	return d
}

func fetchSpec(t *testing.T) (*node, []byte) {
	t.Helper()
	n := newNode(t)
	w := n.do("GET", "/openapi.yaml", "")
	if w.Code != 200 || w.Header().Get("Content-Type") != "application/yaml" {
		t.Fatalf("GET /openapi.yaml = %d %v, want 200 with application/yaml", w.Code, w.Header())
	}
	return n, w.Body.Bytes()
}

// echoParam matches a path parameter in Echo's syntax.
var echoParam = regexp.MustCompile(`:([a-z_]+)`)

// openAPIParam matches a path parameter in OpenAPI's syntax.
var openAPIParam = regexp.MustCompile(`\{([a-z_]+)\}`)

// The served routes and the described routes must be the same set.
func TestEveryRouteIsDescribed(t *testing.T) {
	n, text := fetchSpec(t)
	served := make(map[string]bool)
	for _, r := range n.handler.(*echo.Echo).Routes() {
		path, isAdmin := strings.CutPrefix(r.Path, admin.Path)
		if !isAdmin || r.Method == echo.RouteNotFound {
			continue
		}
		served[strings.ToLower(r.Method)+" "+echoParam.ReplaceAllString(path, "{$1}")] = true
	}
	described := make(map[string]bool)
	for path, operations := range parseSpec(t, text).Paths {
		for method := range operations {
			described[method+" "+path] = true
		}
	}
	for _, route := range slices.Sorted(maps.Keys(served)) {
		if !described[route] {
			t.Errorf("%s is served and not described in openapi.yaml", route)
		}
	}
	for _, route := range slices.Sorted(maps.Keys(described)) {
		if !served[route] {
			t.Errorf("%s is described in openapi.yaml and not served", route)
		}
	}
	if len(served) < 10 {
		t.Errorf("found %d routes, want at least 10", len(served))
	}
}

// Each operation needs an ID, a summary, a tag, its role and its responses.
func TestDescriptionIsComplete(t *testing.T) {
	n, text := fetchSpec(t)
	d := parseSpec(t, text)
	tags := make(map[string]bool)
	for _, tag := range d.Tags {
		tags[tag.Name] = true
	}
	ids := make(map[string]string)
	for path, operations := range d.Paths {
		for method, op := range operations {
			route := method + " " + path
			if other := ids[op.OperationID]; op.OperationID == "" || other != "" {
				t.Errorf("%s: operationId %q is empty or also used by %q", route, op.OperationID, other)
			}
			ids[op.OperationID] = route
			if op.Summary == "" || len(op.Tags) != 1 || !tags[op.Tags[0]] {
				t.Errorf("%s needs a summary and one known tag (summary: %q, tags: %q)", route, op.Summary, op.Tags)
			}
			need := accesstest.RequiredRole(n.router, strings.ToUpper(method), admin.Path+openAPIParam.ReplaceAllString(path, ":$1"))
			if op.Role != need.String() {
				t.Errorf("%s requires the role %v: set x-tocsin-role: %v instead of %q", route, need, need, op.Role)
			}
			if len(op.Responses) == 0 || method != "get" && op.Responses["403"] == nil {
				t.Errorf("%s: responses = %v, want at least one, and 403 for methods other than GET", route, op.Responses)
			}
			checkPathParameters(t, route, path, op.Parameters, d.Components.Parameters)
		}
	}
}

func checkPathParameters(t *testing.T, route, path string, params []parameter, known map[string]parameter) {
	t.Helper()
	var described []string
	for _, p := range params {
		if p.Ref != "" {
			p = known[p.Ref[strings.LastIndexByte(p.Ref, '/')+1:]]
		}
		if p.In == "path" {
			described = append(described, "{"+p.Name+"}")
		}
	}
	inPath := regexp.MustCompile(`\{[^}]*\}`).FindAllString(path, -1)
	slices.Sort(described)
	slices.Sort(inPath)
	if !slices.Equal(described, inPath) {
		t.Errorf("%s: the path has the parameters %v, but the description has %v", route, inPath, described)
	}
}

// Every $ref must resolve, and every component must be used.
func TestDescriptionHasNoDeadReferences(t *testing.T) {
	_, text := fetchSpec(t)
	var root map[string]any
	if err := yaml.Unmarshal(text, &root); err != nil {
		t.Fatal(err)
	}
	used := make(map[string]bool)
	eachReference(root, func(ref string) { used[ref] = true })
	var known []string
	for kind, all := range root["components"].(map[string]any) {
		if kind == "securitySchemes" {
			continue // security schemes are referred to by name, not by $ref
		}
		for name := range all.(map[string]any) {
			known = append(known, "#/components/"+kind+"/"+name)
		}
	}
	for ref := range used {
		if !slices.Contains(known, ref) {
			t.Errorf("$ref %s does not resolve", ref)
		}
	}
	for _, name := range known {
		if !used[name] {
			t.Errorf("%s is not used", name)
		}
	}
}

func eachReference(v any, visit func(string)) {
	switch v := v.(type) {
	case map[string]any:
		if ref, ok := v["$ref"].(string); ok {
			visit(ref)
		}
		for _, e := range v {
			eachReference(e, visit)
		}
	case []any:
		for _, e := range v {
			eachReference(e, visit)
		}
	}
}
