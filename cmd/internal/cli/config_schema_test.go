package cli_test

import (
	"encoding/json"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/google/jsonschema-go/jsonschema"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/tocsin/docs"
)

// printedSchema returns the output of `tocsin config schema`, ready for validation.
func printedSchema(t *testing.T) *jsonschema.Resolved {
	t.Helper()
	var schema jsonschema.Schema
	if err := json.Unmarshal([]byte(run("", "config", "schema").out), &schema); err != nil {
		t.Fatal(err)
	}
	resolved, err := schema.Resolve(nil)
	if err != nil {
		t.Fatal(err)
	}
	return resolved
}

// codeBlock matches consecutive lines of an indented Markdown code block.
var codeBlock = regexp.MustCompile(`(?m)(^    .*\n)+`)

func TestSchemaAcceptsHelpExamples(t *testing.T) {
	schema := printedSchema(t)
	topics, err := docs.Topics()
	if err != nil {
		t.Fatal(err)
	}
	unseen := maps.Clone(schema.Schema().Properties)
	for _, topic := range topics {
		for _, block := range codeBlock.FindAllString(topic.Text, -1) {
			var example map[string]any
			if yaml.Unmarshal([]byte(block), &example) != nil {
				continue // a command or its output
			}
			if topic.Name != "tocsin-yml" {
				// Other topics also show other files. In alertmanager.yml, receivers is a list.
				maps.DeleteFunc(example, func(key string, value any) bool {
					_, isList := value.([]any)
					return schema.Schema().Properties[key] == nil || key == "receivers" && isList
				})
			}
			if len(example) == 0 {
				continue
			}
			if err := schema.Validate(example); err != nil {
				t.Errorf("%s: %v\n%s", topic.Name, err, block)
			}
			for key := range example {
				delete(unseen, key)
			}
		}
	}
	for key := range unseen {
		t.Errorf("no help topic has an example of the key %s", key)
	}
}

func TestSchemaChecksKeysAndTypes(t *testing.T) {
	schema := printedSchema(t)
	for text, wantErr := range map[string]string{
		"":           "",
		"receivers:": "",
		"heartbeats: [{name: a, after: 1d12h, labels: {tier: 1}}]":                          "",
		"partner: {http_config: {proxy_url: 'http://p', tls_config: {min_version: TLS13}}}": "",
		"partner: {http_config: {http_headers: {X-Org: {values: [a]}}}}":                    "",

		"heartbeat: []": "heartbeat",
		"receivers: {a: {escalate: [{afer: 5m}]}}":    "afer",
		"partner: {http_config: {basic_auht: {}}}":    "basic_auht",
		"teams: {db: {problem: not a key}}":           "problem",
		"teams: {db: {max_alerts: many}}":             "integer",
		"teams: {db: {matchers: {team: db}}}":         "array",
		"pings: [{receiver: a, every: five minutes}]": "pattern",

		"access: {anonymous: admin}":                  "enum",
		"access: {grants: [{role: partner}]}":         "enum",
		"access: {grants: [{groups: [sre]}]}":         "role",
		"access: {tokens: [{name: a, role: ingest}]}": "secret_file",
		"access: {proxy: {user_header: U}}":           "from",
		"access: {oidc: {client_id: tocsin}}":         "issuer",
	} {
		var file any
		if err := yaml.Unmarshal([]byte(text), &file); err != nil {
			t.Fatal(err)
		}
		if err := schema.Validate(file); (err == nil) != (wantErr == "") || err != nil && !strings.Contains(err.Error(), wantErr) {
			t.Errorf("%s: got error %v, want %q", text, err, wantErr)
		}
	}
}
