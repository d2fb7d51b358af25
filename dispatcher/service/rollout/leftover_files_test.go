package rollout

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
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
