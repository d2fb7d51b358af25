package rollout

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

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

// A refused reload warns against a restart if, and only if, the restart then applies the files.
func TestRefusalWarnsAgainstRestart(t *testing.T) {
	const (
		head   = "route: {receiver: a}\nreceivers: [{name: a, pagerduty_configs: [{"
		masked = head + "routing_key: <secret>}]}]\n"
		closed = "access: {anonymous: viewer}\n"
	)
	for _, c := range []struct {
		name, yaml, extensions string
		applies                bool
	}{
		{"masked key", masked, closed, true},
		{"missing key file", head + "routing_key_file: /no/such/file}]}]", closed, true},
		{"broken destination", head + "routing_key: '{{ nope }}'}]}]", closed, true},
		{"invalid file", masked + "nope: 1\n", closed, false},
		{"missing template file", "templates: [gone.tmpl]\n" + head + `routing_key: <secret>, description: '{{ template "gone" }}'}]}]`, closed, false},
		{"opened API", masked, "messages: tocsin\n", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.writeExtensions(closed)
				if err := n.reload(); err != nil {
					t.Fatal(err)
				}
				before := n.manager.active().Rev

				n.write(c.yaml)
				n.writeExtensions(c.extensions)
				if err := n.reload(); err == nil || strings.Contains(err.Error(), "Don't restart") != c.applies {
					t.Errorf("reload: error = %v, want a refusal with warning = %v", err, c.applies)
				}
				n.expectActive(before, firstYAML)

				n.stop()
				n.logs.take()
				n.start()
				if applied := n.manager.active().Rev != before; applied != c.applies {
					t.Errorf("restart: applied = %v, want %v", applied, c.applies)
				}
				if log := n.logs.take(); strings.Contains(log, "Don't restart") {
					t.Errorf("restart: the log warns against a restart:\n%s", log)
				}
			})
		})
	}
}
