package rollout

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/fsmtest"
)

// notifyingYAML returns a main file whose receiver has an integration.
func notifyingYAML(host string) string {
	return "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url: 'http://" + host + "'}]}]\n"
}

// Two machines with the same file join a configured node, which is later removed.
func TestRemovalActivatesNoLeftover(t *testing.T) {
	old, active := notifyingYAML("old"), notifyingYAML("new")
	for _, tc := range []struct{ name, text, reason string }{
		{"package's file", firstYAML, "no integrations"},
		{"empty list", "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: []}]\n", "no integrations"},
		{"old copy", "# node2\n" + old, "earlier version"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, old)
				n.write(active)
				if err := n.reload(); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				n.setOthers(memberWith(active), memberWith(tc.text))
				n.write(tc.text)
				n.replace()
				if got := n.manager.Leftovers(); len(got) > 0 {
					t.Errorf("Leftovers() = %v while the members differ, want none", got)
				}

				n.setOthers(memberWith(tc.text))
				time.Sleep(2 * membersInterval)
				if err := n.reload(); err != nil {
					t.Error(err)
				}
				n.expectActive(2, active)
				got, apply := n.manager.Leftovers(), "`tocsin config apply "+n.file+"`"
				if len(got) != 1 || !strings.Contains(got[0].Problem, tc.reason) || !strings.Contains(got[0].Next, apply) {
					t.Errorf("Leftovers() = %v, want %q and %s", got, tc.reason, apply)
				}

				n.submit(tc.text)
				synctest.Wait()
				if got := n.manager.Leftovers(); len(got) > 0 {
					t.Errorf("Leftovers() = %v after the file was applied, want none", got)
				}
			})
		})
	}
}

// Two nodes start for the first time, and the other one proposes its files first.
func TestFileThatLostAtTheFirstStart(t *testing.T) {
	const settings = "receivers: {a: {limit: {messages: 1, per: 1m}}}\n"
	winner, other := notifyingYAML("winner"), notifyingYAML("other")
	for _, tc := range []struct {
		name, yaml, extensions string
		lost                   string              // the file to warn of, if any
		resolve                func(own *testNode) // ends the warning
	}{
		{name: "equal", yaml: winner},
		{name: "another comment", yaml: "# node2\n" + winner},
		{name: "package's file", yaml: firstYAML},
		{name: "tocsin.yml without settings", yaml: winner, extensions: "# nothing yet\n"},
		{name: "exported", yaml: other, lost: config.MainFile, resolve: func(n *testNode) { n.write(winner) }},
		{name: "applied", yaml: other, lost: config.MainFile, resolve: func(n *testNode) { n.submit(other) }},
		{name: "overruled", yaml: other, lost: config.MainFile, resolve: func(n *testNode) { n.submit(notifyingYAML("merged")) }},
		{name: "tocsin.yml", yaml: winner, extensions: settings, lost: config.ExtensionsFile, resolve: func(n *testNode) { n.writeExtensions("") }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := fsmtest.NewLog(t)
				first, n := newStoppedNode(t, log), newStoppedNode(t, log)
				first.write(winner)
				n.write(tc.yaml)
				if tc.extensions != "" {
					n.writeExtensions(tc.extensions)
				}
				first.setOthers(n)
				n.setOthers(first)
				first.start()
				n.start()
				first.bootstrap()
				close(n.ready)
				time.Sleep(3 * membersInterval)

				n.expectActive(1, winner)
				if got := first.manager.Leftovers(); len(got) > 0 {
					t.Errorf("Leftovers() = %v on the node whose files won, want none", got)
				}
				got, warnings := n.manager.Leftovers(), strings.Count(n.logs.take(), "level=WARN")
				if tc.lost == "" {
					if len(got) > 0 || warnings > 0 {
						t.Errorf("Leftovers() = %v with %d warnings in the log, want none", got, warnings)
					}
					return
				}
				if len(got) != 1 || !strings.Contains(got[0].Problem, tc.lost) || warnings != 1 {
					t.Errorf("Leftovers() = %v with %d warnings in the log, want %s and one warning", got, warnings, tc.lost)
				}

				tc.resolve(n)
				time.Sleep(2 * membersInterval)
				if got := n.manager.Leftovers(); len(got) > 0 {
					t.Errorf("Leftovers() = %v at the end, want none", got)
				}
			})
		})
	}
}

func TestEmptyExtensionsFileOfANewMachineIsLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newStandaloneNode(t, firstYAML)
		n.writeExtensions("receivers: {a: {limit: {messages: 1, per: 1m}}}\n")
		n.replace()
		n.bootstrap()
		n.writeExtensions("# nothing yet\n")
		n.replace()
		time.Sleep(2 * membersInterval)
		n.expectActive(1, firstYAML)
	})
}

func TestRefusalSaysThatTheMembersDiffer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.setOthers(memberWith(firstYAML))
		n.submit(secondYAML)
		synctest.Wait()
		n.write(thirdYAML)
		if err := n.reload(); err == nil || !strings.Contains(err.Error(), "the members' files differ") {
			t.Errorf("Reload returned %v, want an error that the members' files differ", err)
		}
	})
}
