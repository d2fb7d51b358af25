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

func TestStaleFileThatAllMembersHave(t *testing.T) {
	reloadedElsewhere := func(n *testNode) { n.proposeElsewhere(secondYAML, secondYAML) }
	for _, tc := range []struct {
		name string
		// change makes this node's file stale. The file has the text of version 1 to begin with.
		change     func(n *testNode)
		otherFiles []string
		memberDown bool
		want       string
		applied    bool
	}{
		{name: "taken back", change: reloadedElsewhere, otherFiles: []string{firstYAML, firstYAML}, want: firstYAML, applied: true},
		{name: "edited on one node", change: reloadedElsewhere, otherFiles: []string{firstYAML, secondYAML}, want: secondYAML},
		{name: "a member is down", change: reloadedElsewhere, otherFiles: []string{firstYAML}, memberDown: true, want: secondYAML},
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
		for _, trigger := range []string{"reload", "start"} {
			t.Run(tc.name+"/"+trigger, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					n := newTestNode(t, firstYAML)
					n.otherFiles = tc.otherFiles
					n.memberDown.Store(tc.memberDown)
					tc.change(n)
					synctest.Wait()
					if trigger == "start" {
						n.stop()
						n.start()
					} else if err := n.reload(); tc.applied && err != nil || !tc.applied && !errors.Is(err, model.ErrConflict) {
						t.Errorf("Reload returned %v, want the file applied: %v", err, tc.applied)
					}
					if got := string(n.manager.active().YAML); got != tc.want {
						t.Errorf("the active version is\n%s\nwant\n%s", got, tc.want)
					}
				})
			})
		}
	}
}

// A new pod starts while its predecessor is still a member.
func TestStartWaitsForTheFilesOfAllMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.proposeElsewhere(secondYAML, secondYAML)
		n.stop()
		n.memberDown.Store(true)
		n.start()
		time.Sleep(time.Minute)
		n.expectActive(2, secondYAML)
		n.memberDown.Store(false)
		time.Sleep(2 * retryInterval)
		n.expectActive(3, firstYAML)
	})
}

// After a recovery, the only member agrees with itself. Its old file must not replace the version
// that came from a lost node.
func TestSurvivorKeepsTheActiveVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.proposeElsewhere(secondYAML, secondYAML)
		n.stop()
		n.editedByHand = true
		n.start()
		if err := n.reload(); !errors.Is(err, model.ErrConflict) {
			t.Errorf("Reload returned %v, want a conflict", err)
		}
		n.expectActive(2, secondYAML)
	})
}
