package rollout

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Each way of proposing a version accepts the defects that it should.
func TestDefectsAtEachEntryPoint(t *testing.T) {
	const head = "route: {receiver: a}\nreceivers: [{name: a, slack_configs: [{"
	for _, c := range []struct {
		name, yaml         string
		reloads, comesBack bool
	}{
		{"text", head + "api_url: 'http://a', text: '{{ nope }}'}]}]", true, true},
		{"destination", head + "api_url: 'http://a', channel: '{{ nope }}'}]}]", false, true},
		{"secret file", head + "api_url_file: /no/such/file}]}]", false, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want := func(entry string, err error, accepted bool) {
					t.Helper()
					if (err == nil) != accepted {
						t.Errorf("%s: error = %v, want accepted = %v", entry, err, accepted)
					}
				}
				submit := func(n *testNode, change Change) error {
					_, _, err := Submit(t.Context(), n.manager, model.Actor{}, change)
					return err
				}
				broken := &model.ConfigVersion{YAML: []byte(c.yaml)}

				n := newTestNode(t, firstYAML)
				err := submit(n, Change{Files: broken})
				if _, invalid := errors.AsType[*config.InvalidError](err); !invalid {
					t.Errorf("apply: error = %v, want the problems", err)
				}
				want("restore", n.manager.CheckOnAllVoters(t.Context(), broken, model.SourceEarlier), c.comesBack)
				want("join", n.manager.CheckOnAllVoters(t.Context(), broken, model.SourceEdit), c.comesBack)
				if objection, _ := Vote(t.Context(), config.Options{Active: n.manager.Active}, new(Candidate), wire.Encode(voteRequest{Version: *broken})); (objection == nil) != c.comesBack {
					t.Errorf("vote: objection = %s, want none = %v", objection, c.comesBack)
				}
				n.write(c.yaml)
				want("reload", n.reload(), c.reloads)

				n = newTestNode(t, c.yaml)
				n.expectActive(1, c.yaml)
				if got := n.manager.Defects(); len(got) != 1 {
					t.Errorf("Defects() = %v, want one", got)
				}
				n.write("global: {resolve_timeout: 1m}\n" + c.yaml)
				want("reload of another change", n.reload(), true)
				want("apply of another change", submit(n, Change{Files: broken}), true)
				want("apply of the correction", submit(n, Change{Files: &model.ConfigVersion{YAML: []byte(firstYAML)}}), true)
				if got := n.manager.Defects(); len(got) != 0 {
					t.Errorf("Defects() after the correction = %v, want none", got)
				}
				want("rollback", submit(n, Change{FromRev: 1}), c.comesBack)
			})
		})
	}
}

// Like a reload, a restart refuses files that break a working receiver, and shows viewers no text from them.
func TestRestartRefusesLikeReload(t *testing.T) {
	const (
		head       = "route: {receiver: a}\nreceivers: [{name: b, webhook_configs: [{url: 'http://b'}]}, {name: a, pagerduty_configs: [{"
		working    = head + "routing_key: key}]}]\n"
		escalation = "receivers: {a: {escalate: [{after: 1m, to: b}]}}\n"
	)
	for name, yaml := range map[string]string{
		"masked key":            head + "routing_key: <secret>}]}]\n",
		"missing key file":      head + "routing_key_file: hush}]}]\n",
		"broken key":            head + "routing_key: '{{ hush }}'}]}]\n",
		"invalid file":          working + "hush: 1\n",
		"missing template file": "templates: [hush.tmpl]\n" + head + `routing_key: key, description: '{{ template "hush" }}'}]}]`,
		"renamed receiver":      strings.Replace(working, "name: b", "name: hush", 1),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, working)
				n.writeExtensions(escalation)
				if err := n.reload(); err != nil {
					t.Fatal(err)
				}
				n.write(yaml)
				if err := n.reload(); err == nil {
					t.Error("the reload succeeded")
				}
				n.expectFailure("last reload failed")

				n.restart()
				time.Sleep(time.Minute)
				n.expectActive(2, working)
				n.expectFailure("reload at startup failed, so the cluster runs without the changes")
				if got := fmt.Sprint(n.manager.FailedReload()); strings.Contains(got, "hush") || !strings.Contains(got, ".yml:") {
					t.Errorf("FailedReload() = %s, want the position of the problem, and no text from the file", got)
				}

				n.write(working)
				if err := n.reload(); err != nil {
					t.Error(err)
				}
				n.expectReloadSuccessful(1)
			})
		})
	}
}

// A new node runs files that are too large to store, and a reload of smaller ones creates the first version.
func TestOversizedFirstConfiguration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML+"\n#"+strings.Repeat("x", model.MaxConfigBytes))
		time.Sleep(2 * retryInterval)
		n.logs.take()
		time.Sleep(2 * retryInterval)
		if got := fmt.Sprint(config.DescribeDefects(n.manager.Defects())); n.manager.Running() == nil || !strings.Contains(got, "cannot store") {
			t.Errorf("defects = %s, want a running configuration that is too large to store", got)
		}
		if logs := n.logs.take(); strings.Contains(logs, "retrying") {
			t.Errorf("the node retries a proposal that cannot succeed:\n%s", logs)
		}
		n.write(firstYAML)
		if err := n.reload(); err != nil {
			t.Fatal(err)
		}
		n.expectActive(1, firstYAML)
	})
}
