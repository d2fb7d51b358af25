package app_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

const adminPath = "/api/tocsin/v1"

// mustDo makes a request that must return 200, and returns the response body.
func (n *labNode) mustDo(t *testing.T, method, path, body string) string {
	t.Helper()
	w := n.do(method, path, body)
	if w.Code != http.StatusOK {
		t.Fatalf("%s %s: %d %s", method, path, w.Code, w.Body)
	}
	return w.Body.String()
}

func (n *labNode) silenceNow(t *testing.T, name string) string {
	t.Helper()
	var out struct{ SilenceID string }
	body := fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"me","comment":"why"}`,
		name, time.Now().Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339))
	if err := json.Unmarshal([]byte(n.mustDo(t, "POST", "/api/v2/silences", body)), &out); err != nil {
		t.Fatal(err)
	}
	return out.SilenceID
}

// After a restore all nodes have the state of the backup, and no notification is repeated. A second
// restore changes nothing, and neither does a rejected one.
func TestRestoreOfARunningCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 3)
		kept := l.nodes[0].silenceNow(t, "kept")
		l.post(`{"alertname":"before"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "it is notified", func() bool { return len(l.inbox.about("before", "firing")) == 1 })
		backup := l.nodes[1].mustDo(t, "GET", adminPath+"/snapshot", "")

		l.post(`{"alertname":"after"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "it is notified", func() bool { return len(l.inbox.about("after", "firing")) == 1 })
		l.nodes[2].mustDo(t, "DELETE", "/api/v2/silence/"+kept, "")
		added := l.nodes[2].silenceNow(t, "added")
		yaml, err := json.Marshal(map[string]string{"yaml": strings.Replace(labConfig, "12h", "13h", 1)})
		if err != nil {
			t.Fatal(err)
		}
		l.nodes[0].mustDo(t, "POST", adminPath+"/config", string(yaml))

		before := l.nodes[0].Machine().View()
		for what, bad := range map[string]string{
			"it is truncated": backup[:len(backup)/2], "not a backup made by tocsin": "x", "the backup is damaged": backup[:len(backup)/2] + "?" + backup[len(backup)/2+1:],
		} {
			if w := l.nodes[0].do("POST", adminPath+"/snapshot/restore", bad); w.Code != 422 || !strings.Contains(w.Body.String(), what) {
				t.Errorf("%s: %d %s", what, w.Code, w.Body)
			}
		}
		if got := l.nodes[0].mustDo(t, "POST", adminPath+"/snapshot/restore?dry_run=true", backup); !strings.Contains(got, `"config_from":1`) {
			t.Errorf("dry run: %s", got)
		}
		if v := l.nodes[0].Machine().View(); v.Config().Rev != before.Config().Rev || v.SilenceRev() != before.SilenceRev() {
			t.Fatal("a rejected restore or a dry run changed the state")
		}

		got := l.nodes[2].mustDo(t, "POST", adminPath+"/snapshot/restore", backup)
		if !strings.Contains(got, `"config_from":1,"config_rev":3`) || !strings.Contains(got, `"silences_changed":1,"silences_expired":1,"doubted":0`) {
			t.Errorf("restore: %s", got)
		}
		time.Sleep(time.Second)
		for _, n := range l.nodes {
			v := n.Machine().View()
			if string(v.Config().YAML) != labConfig || v.Config().Rev != 3 {
				t.Errorf("%s runs version %d", n.ip, v.Config().Rev)
			}
			for id, want := range map[string]model.SilenceState{kept: model.SilenceActive, added: model.SilenceExpired} {
				if s, ok := v.Silence(id); !ok || s.State(model.Millis(time.Now().UnixMilli())) != want {
					t.Errorf("%s: silence %s is %+v, want it %v", n.ip, id, s, want)
				}
			}
		}
		if got := l.nodes[0].mustDo(t, "POST", adminPath+"/snapshot/restore", backup); !strings.Contains(got, `"changes":0`) {
			t.Errorf("second restore: %s", got)
		}
		time.Sleep(10 * time.Minute)
		for _, name := range []string{"before", "after"} {
			if n := len(l.inbox.about(name, "firing")); n != 1 {
				t.Errorf("%s was notified %d times, want once", name, n)
			}
		}
	})
}

// A backup of another cluster is rejected unless forced. Its notifications are then in doubt.
func TestRestoreOfAnotherCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other := newLab(t, 1)
		id := other.nodes[0].silenceNow(t, "theirs")
		other.post(`{"alertname":"theirs sent"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "it is notified", func() bool { return len(other.inbox.about("theirs sent", "firing")) == 1 })
		backup := other.nodes[0].mustDo(t, "GET", adminPath+"/snapshot", "")
		l := newLab(t, 1)
		n := l.nodes[0]
		if w := n.do("POST", adminPath+"/snapshot/restore", backup); w.Code != 422 || !strings.Contains(w.Body.String(), "pass --force") {
			t.Errorf("unforced: %d %s", w.Code, w.Body)
		}
		cluster := n.Machine().View().Cluster()
		if got := n.mustDo(t, "POST", adminPath+"/snapshot/restore?force=true", backup); !strings.Contains(got, `"foreign":true`) || !strings.Contains(got, `"doubted":1`) {
			t.Errorf("forced: %s", got)
		}
		v := n.Machine().View()
		if _, ok := v.Silence(id); !ok || v.Cluster() != cluster {
			t.Errorf("silence exists: %v, the cluster is %s, was %s", ok, v.Cluster(), cluster)
		}
		// The receiver may not know of the alert, so it is notified again.
		l.post(`{"alertname":"theirs sent"}`, time.Now().Add(24*time.Hour))
		waitFor(t, time.Minute, "the firing alert is notified again", func() bool { return len(l.inbox.about("theirs sent", "firing")) == 1 })
	})
}

// Every node takes its own backups, keeps the configured number, and stops when the schedule is
// removed.
func TestScheduledBackups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 2)
		files := func(n *labNode) int {
			all, err := filepath.Glob(filepath.Join(n.opts.Settings.DataDir, "backups", "*"))
			if err != nil {
				t.Fatal(err)
			}
			return len(all)
		}
		for _, bad := range []string{`{"every_seconds":5}`, `{"every_seconds":60,"keep":-1}`, `{"every_seconds":60,"dir":"../x"}`, `{"every_seconds":60,"recipients":["me"]}`} {
			if w := l.nodes[0].do("PUT", adminPath+"/snapshot/schedule", bad); w.Code != 422 {
				t.Errorf("%s: %d %s", bad, w.Code, w.Body)
			}
		}
		l.nodes[0].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":60,"keep":2}`)
		time.Sleep(10 * time.Second)
		for _, n := range l.nodes {
			if got := files(n); got != 1 {
				t.Errorf("%s has %d backups at first, want one", n.ip, got)
			}
		}
		foreign := filepath.Join(l.nodes[1].opts.Settings.DataDir, "backups", "notes.txt")
		if err := os.WriteFile(foreign, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if a, b := files(l.nodes[0]), files(l.nodes[1]); a != 2 || b != 3 {
			t.Errorf("after minutes there are %d and %d files, want 2 backups on each, and a note on one", a, b)
		}
		if got := l.nodes[1].mustDo(t, "GET", adminPath+"/snapshot/schedule", ""); !strings.Contains(got, `"keep":2,"dir":"backups"`) || !strings.Contains(got, "tocsin-node2-") {
			t.Errorf("schedule: %s", got)
		}
		l.nodes[1].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":0}`)
		time.Sleep(time.Second)
		if err := os.RemoveAll(filepath.Join(l.nodes[0].opts.Settings.DataDir, "backups")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		if got := files(l.nodes[0]); got != 0 {
			t.Errorf("%d backups were made after the schedule was ended", got)
		}
	})
}

// Backups taken while the clock was ahead are deleted first. So are files left by a crash.
func TestBackupsAfterAClockThatWasAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1)
		data := l.nodes[0].opts.Settings.DataDir
		dir := filepath.Join(data, "backups")
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
		ahead := []string{"tocsin-node1-20990101T000000Z.snapshot", "tocsin-node1-20990101T000100Z.snapshot"}
		crashed := ".tocsin-node1-19991231T000000Z.snapshot.partial-1"
		for _, name := range append(ahead, crashed) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		old := time.Now().Add(-48 * time.Hour)
		if err := os.Chtimes(filepath.Join(dir, crashed), old, old); err != nil {
			t.Fatal(err)
		}
		l.nodes[0].mustDo(t, "PUT", adminPath+"/snapshot/schedule", `{"every_seconds":60,"keep":2}`)
		for _, want := range []int{1, 0} { // backups with future timestamps that remain after each minute
			time.Sleep(70 * time.Second)
			left, mine := 0, 0
			all, err := os.ReadDir(dir)
			if err != nil {
				t.Fatal(err)
			}
			for _, e := range all {
				if slices.Contains(ahead, e.Name()) {
					left++
				} else if e.Name() != crashed {
					mine++
				}
			}
			if left != want || mine != 2-want {
				t.Errorf("there are %d backups from the future and %d from now, want %d and %d: %v", left, mine, want, 2-want, all)
			}
		}
		if _, err := os.Stat(filepath.Join(dir, crashed)); !os.IsNotExist(err) {
			t.Error("the temporary file of a crash still exists")
		}
	})
}

// A restore that was interrupted by a crash leaves no secrets behind.
func TestStartRemovesInterruptedRestores(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1)
		left := filepath.Join(l.nodes[0].opts.Settings.DataDir, ".restore-1")
		if err := errors.Join(os.Mkdir(left, 0o700), os.WriteFile(filepath.Join(left, "backup"), nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		if err := l.nodes[0].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		l.start(l.nodes[0])
		if _, err := os.Stat(left); !os.IsNotExist(err) {
			t.Error("the file of the interrupted restore still exists")
		}
	})
}
