package cli

import (
	"os"
	"path/filepath"
	"testing"
)

// An installation refuses only a file with which the node would not start.
func TestCheckInitialConfig(t *testing.T) {
	const route = "route: {receiver: a}\nreceivers: "
	for text, wantRefusal := range map[string]bool{
		route + `[{name: a, slack_configs: [{api_url: 'http://a', text: '{{ template "typo" . }}'}]}]`: false,
		route + `[{name: a, slack_configs: [{api_url_file: missing}]}]`:                                false,
		route + `[{name: b}]`: true,
	} {
		file := filepath.Join(t.TempDir(), "alertmanager.yml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := checkInitialConfig(file); (err != nil) != wantRefusal {
			t.Errorf("%s: err = %v, want a refusal: %t", text, err, wantRefusal)
		}
	}
}
