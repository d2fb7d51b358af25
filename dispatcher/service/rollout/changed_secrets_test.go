package rollout

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/fsmtest"
)

const twoTokensYAML = `
route: {receiver: a}
receivers:
- name: a
  webhook_configs:
  - {url: "http://one.example", http_config: {authorization: {credentials_file: token}}}
  - {url: "http://two.example", http_config: {authorization: {credentials_file: other}}}
`

// replaceSecret replaces a file as Kubernetes does, by a link to a new one. That has the given time.
func (n *testNode) replaceSecret(name, content string, modified time.Time) {
	n.t.Helper()
	path, target := filepath.Join(filepath.Dir(n.file), name), filepath.Join(n.t.TempDir(), name)
	err := errors.Join(
		os.WriteFile(target, []byte(content), 0o600), os.Chtimes(target, modified, modified),
		os.Symlink(target, path+".new"), os.Rename(path+".new", path),
	)
	if err != nil {
		n.t.Fatal(err)
	}
}

// A file's new content ends the back-off of its integration once, and nothing else does.
func TestChangedSecretEndsTheBackoff(t *testing.T) {
	for name, notice := range map[string]func(*testNode){
		"reload":         func(n *testNode) { n.reload() },
		"refused reload": func(n *testNode) { n.write("{"); n.reload() },
		"no action":      func(*testNode) { time.Sleep(defectInterval) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newStoppedNode(t, fsmtest.NewLog(t))
				n.write(twoTokensYAML)
				n.replaceSecret("token", "old", time.Now())
				n.replaceSecret("other", "old", time.Now())
				n.start()
				n.bootstrap()
				for _, step := range []struct {
					content string
					age     time.Duration
					want    int
				}{{"old", -time.Hour, 0}, {"new\n", time.Hour, 1}, {"new\n", 0, 0}, {"new", 0, 1}, {"old", 0, 1}} {
					n.retried = nil
					n.replaceSecret("token", step.content, time.Now().Add(-step.age))
					notice(n)
					synctest.Wait()
					if len(n.retried) != step.want || step.want > 0 && n.retried[0].Integration != n.manager.Running().Receivers["a"].Integrations[0].Identity() {
						t.Errorf("after writing %q: retried %v, want the first webhook %d times", step.content, n.retried, step.want)
					}
				}
			})
		})
	}
}

// A node doesn't know whether its files have changed while it was down.
func TestStartEndsTheBackoffOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newStoppedNode(t, fsmtest.NewLog(t))
		n.write(twoTokensYAML)
		n.replaceSecret("token", "old", time.Now())
		n.replaceSecret("other", "old", time.Now())
		n.start()
		n.bootstrap()
		n.stop()
		n.retried = nil
		n.start()
		time.Sleep(3 * defectInterval)
		if len(n.retried) != 2 {
			t.Errorf("retried %v, want each of the two webhooks with a file once", n.retried)
		}
	})
}
