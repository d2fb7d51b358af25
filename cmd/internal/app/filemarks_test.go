package app_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"tocsin/httpapi/doctor"
)

// One node has an outdated copy of a receiver's credentials file. The response reveals neither the
// content nor a stable digest of it.
func TestDoctorFindsFilesThatDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const config = `route: {receiver: team}
receivers:
  - name: team
    webhook_configs: [{url: 'http://10.0.0.100:80/hook', http_config: {authorization: {credentials_file: token}}}]
`
		l := newLabOf(t, 3, func(n *labNode) {
			dir := t.TempDir()
			n.opts.Settings.ConfigFile = filepath.Join(dir, "alertmanager.yml")
			token := map[bool]string{true: "old-token", false: "new-token\n"}[n.ip == "10.0.0.2"]
			for name, text := range map[string]string{"alertmanager.yml": config, "token": token} {
				if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
		})
		var marks []string
		for range 2 {
			answers := l.nodes[0].Examine(t.Context())
			if len(answers) != 3 {
				t.Fatalf("%+v", answers)
			}
			checks := doctor.Diagnose(answers)
			if !slices.ContainsFunc(checks, func(c doctor.Check) bool {
				return c.Name == doctor.CheckLocalFiles && c.Result == doctor.Warn && strings.HasSuffix(c.Finding, "/token has one content on node1 and node3, another on node2")
			}) {
				t.Errorf("the doctor says %+v", checks)
			}
			body, err := json.Marshal(answers)
			if err != nil || strings.Contains(string(body), "-token") {
				t.Errorf("the response reveals the content of the file (%v):\n%s", err, body)
			}
			marks = append(marks, answers[0].Facts.Files[0].Digest)
		}
		if marks[0] == marks[1] {
			t.Error("the digests are equal in two rounds")
		}
	})
}
