package rollout

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// proposeElsewhere makes yaml the active version, as if a node with the file onDisk had proposed it.
func (n *testNode) proposeElsewhere(yaml, onDisk string) {
	n.t.Helper()
	v := (&model.ConfigVersion{YAML: []byte(yaml)}).Texts()
	v.Follow(n.manager.active())
	v.ProposerFiles = sumsOf(&model.ConfigVersion{YAML: []byte(onDisk)})
	n.log.MustApply(command.PutConfig{Token: newToken(), Version: *v})
	synctest.Wait()
}

// submit makes yaml the active version, as `tocsin config apply` on this node does.
func (n *testNode) submit(yaml string) {
	n.t.Helper()
	if _, _, err := Submit(n.t.Context(), n.manager, model.Actor{}, Change{Files: &model.ConfigVersion{YAML: []byte(yaml)}}); err != nil {
		n.t.Fatal(err)
	}
}

// expectOutcome checks that a reload, and in a second run a restart, leave the text want active.
func expectOutcome(t *testing.T, prepare func(n *testNode), want string, applied bool) {
	t.Helper()
	for _, trigger := range []string{"reload", "start"} {
		t.Run(trigger, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				prepare(n)
				synctest.Wait()
				if trigger == "start" {
					n.stop()
					n.start()
				} else if err := n.reload(); applied && err != nil || !applied && !errors.Is(err, model.ErrConflict) {
					t.Errorf("Reload returned %v, want the file applied: %v", err, applied)
				}
				if got := string(n.manager.active().YAML); got != want {
					t.Errorf("the active version is\n%s\nwant\n%s", got, want)
				}
			})
		})
	}
}

// After `tocsin config apply`, a new text replaces the outdated file.
func TestNewTextThatTheMembersAgreeOn(t *testing.T) {
	same, old := memberWith(thirdYAML), memberWith(firstYAML)
	for _, tc := range []struct {
		name    string
		others  []member
		applied bool
	}{
		{"single node", nil, true},
		{"all members", []member{same, same}, true},
		{"all responding members", []member{same, memberDown()}, true},
		{"only a majority", []member{same, old}, false},
		{"only this node", []member{old, old}, false},
		{"less than a quorum responds", []member{same, memberDown(), memberDown(), memberDown()}, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			want := secondYAML
			if tc.applied {
				want = thirdYAML
			}
			expectOutcome(t, func(n *testNode) {
				n.others = tc.others
				n.submit(secondYAML)
				n.write(thirdYAML)
			}, want, tc.applied)
		})
	}
}

// Old files agree if the node with the edit is down or lost, or after a rollback. That must not undo
// the change.
func TestOldTextThatTheMembersAgreeOn(t *testing.T) {
	old := memberWith(firstYAML)
	for name, others := range map[string][]member{
		"single node":            nil,
		"all members":            {old, old},
		"all responding members": {old, memberDown()},
	} {
		t.Run(name, func(t *testing.T) {
			expectOutcome(t, func(n *testNode) {
				n.others = others
				n.proposeElsewhere(secondYAML, secondYAML)
			}, secondYAML, false)
		})
	}
}

// A node that has not seen its file change relies on the cluster's history, if a tool deploys the
// files.
func TestUnchangedFileThatIsDeployed(t *testing.T) {
	reloadedElsewhere := func(n *testNode) { n.proposeElsewhere(secondYAML, secondYAML) }
	old := memberWith(firstYAML)
	for _, tc := range []struct {
		name string
		// change makes this node's file outdated. The file has the text of version 1 to begin with.
		change  func(n *testNode)
		others  []member
		want    string
		applied bool
	}{
		{name: "taken back", change: reloadedElsewhere, others: []member{old, old}, want: firstYAML, applied: true},
		{name: "edited on one node", change: reloadedElsewhere, others: []member{old, memberWith(secondYAML)}, want: secondYAML},
		{name: "a member is down", change: reloadedElsewhere, others: []member{old, memberDown()}, want: secondYAML},
		{name: "config apply", change: func(n *testNode) { n.submit(secondYAML) }, want: secondYAML},
		{name: "config apply on a node with another file", change: func(n *testNode) { n.proposeElsewhere(secondYAML, thirdYAML) }, want: secondYAML},
		{name: "restore", change: func(n *testNode) { n.applyElsewhere(secondYAML) }, want: secondYAML},
		{
			name:   "rollback of an applied file",
			change: func(n *testNode) { n.write(secondYAML); n.submit(secondYAML); n.submit(firstYAML) },
			want:   firstYAML,
		},
		{
			name:   "files changed after config apply",
			change: func(n *testNode) { n.write(thirdYAML); n.proposeElsewhere(secondYAML, firstYAML) },
			want:   thirdYAML, applied: true,
		},
		{
			name: "taken back after a version that left the file alone",
			change: func(n *testNode) {
				reloadedElsewhere(n)
				n.proposeElsewhere(secondYAML, firstYAML)
			},
			want: firstYAML, applied: true,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			expectOutcome(t, func(n *testNode) {
				n.stop()
				n.deployedFiles, n.others = true, tc.others
				n.start()
				tc.change(n)
			}, tc.want, tc.applied)
		})
	}
}

// A new pod starts while its predecessor is still a member.
func TestStartWaitsForTheFilesOfAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.proposeElsewhere(secondYAML, secondYAML)
		n.stop()
		predecessor := memberDown()
		n.deployedFiles, n.others = true, []member{memberWith(firstYAML), predecessor}
		n.start()
		time.Sleep(time.Minute)
		n.expectActive(2, secondYAML)
		predecessor.down.Store(false)
		time.Sleep(2 * retryInterval)
		n.expectActive(3, firstYAML)
	})
}
