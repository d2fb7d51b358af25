package rollout

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// submit makes yaml the active version, as `tocsin config apply` on this node does.
func (n *testNode) submit(yaml string) {
	n.t.Helper()
	if _, _, err := Submit(n.t.Context(), n.manager, model.Actor{}, Change{Files: &model.ConfigVersion{YAML: []byte(yaml)}}); err != nil {
		n.t.Fatal(err)
	}
	synctest.Wait() // the node compares its files with the new version, and must not see later edits
}

// expectOutcome checks that a reload, and in a second run a restart, leave the text want active. ok
// says whether the reload succeeds.
func expectOutcome(t *testing.T, prepare func(n *testNode), want string, ok bool) {
	t.Helper()
	var wantErr error
	if !ok {
		wantErr = model.ErrConflict
	}
	for _, trigger := range []string{"reload", "start"} {
		t.Run(trigger, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				prepare(n)
				synctest.Wait()
				if trigger == "start" {
					n.stop()
					n.start()
				} else if err := n.reload(); !errors.Is(err, wantErr) {
					t.Errorf("Reload returned %v, want %v", err, wantErr)
				}
				if ok {
					n.expectReloadSuccessful(1)
				} else {
					n.expectReloadSuccessful(0)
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
				n.submit(secondYAML)
				synctest.Wait()
				n.setOthers(tc.others...)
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
				n.setOthers(others...)
				n.applyElsewhere(secondYAML)
			}, secondYAML, true)
		})
	}
}

// Version 2 is made while every member has the text of version 1. Later, this node is replaced.
func TestFileOfANewMachine(t *testing.T) {
	for _, tc := range []struct {
		name string
		// held lists the texts that all members have in turn. The new machine has the last one.
		held []string
		down bool
		want string
	}{
		{name: "old text", held: []string{firstYAML}, want: secondYAML},
		{name: "old text with a new comment", held: []string{"# new\n" + firstYAML}, want: secondYAML},
		{name: "new text", held: []string{thirdYAML}, want: thirdYAML},
		{name: "new text, but a member is down", held: []string{thirdYAML}, down: true, want: secondYAML},
		{name: "revert", held: []string{secondYAML, firstYAML}, want: secondYAML},
	} {
		t.Run(tc.name, func(t *testing.T) {
			expectOutcome(t, func(n *testNode) {
				n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
				n.submit(secondYAML)
				for _, text := range tc.held {
					n.write(text)
					third := memberWith(text)
					third.down.Store(tc.down)
					n.setOthers(memberWith(text), third)
					time.Sleep(compareInterval + time.Second) // no one reloads
					synctest.Wait()
					n.expectActive(2, secondYAML)
				}
				n.replace()
			}, tc.want, true)
		})
	}
}

// The last new machine starts while its predecessor is still a member.
func TestStartWaitsForTheFilesOfAllMembers(t *testing.T) {
	for name, predecessor := range map[string]member{"is down": memberDown(), "still runs": memberWith(firstYAML)} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				n.setOthers(memberWith(secondYAML), predecessor)
				n.write(secondYAML)
				n.replace()
				time.Sleep(time.Minute)
				n.expectActive(1, firstYAML)
				n.expectReloadSuccessful(1)
				n.setOthers(memberWith(secondYAML))
				time.Sleep(2 * membersInterval)
				n.expectActive(2, secondYAML)
			})
		})
	}
}

// An edit reaches only this node, which is then replaced by one with the old file. If a tool deploys
// the files, the change has been taken back. Otherwise it must survive its node.
func TestEditOnANodeThatIsReplaced(t *testing.T) {
	for deployedFiles, want := range map[bool]string{true: firstYAML, false: secondYAML} {
		expectOutcome(t, func(n *testNode) {
			n.deployedFiles = deployedFiles
			n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
			n.stop()
			n.write(secondYAML)
			n.start()
			n.expectActive(2, secondYAML)
			n.write(firstYAML)
			n.replace()
		}, want, true)
	}
}

// Even if a tool deploys the files, a version that no member has on its disk stays in force.
func TestAppliedVersionSurvivesNewPods(t *testing.T) {
	expectOutcome(t, func(n *testNode) {
		n.deployedFiles = true
		n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
		n.replace()
		n.submit(secondYAML)
		n.replace()
	}, secondYAML, true)
}

// The texts cannot be recorded when the version arrives. They must be soon afterwards, or the next
// deployment would count as overruled.
func TestRecordingIsRetried(t *testing.T) {
	expectOutcome(t, func(n *testNode) {
		n.setOthers(memberDown(), memberDown())
		n.applyElsewhere(secondYAML)
		synctest.Wait()
		n.setOthers(memberWith(firstYAML), memberWith(firstYAML))
		time.Sleep(2 * membersInterval)
		n.setOthers(memberWith(thirdYAML), memberWith(thirdYAML))
		n.write(thirdYAML)
	}, thirdYAML, true)
}

// A start and a reload each say once why a file was left out, and neither warns.
func TestFileThatIsLeftOutIsExplained(t *testing.T) {
	for _, tc := range []struct {
		name, text string
		other      member
		want       string
	}{
		{"overruled", firstYAML, memberWith(firstYAML), "was left out: version 2 (made "},
		{"another text", thirdYAML, memberWith(firstYAML), "is waiting: it is applied once all members have the same text"},
		{"no response", thirdYAML, memberDown(), "is waiting: it is applied once all members respond"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, firstYAML)
				want, force := n.file+" "+tc.want, "`tocsin config apply "+n.file+"`"
				expectLogged := func(when string) {
					if log := n.logs.take(); strings.Count(log, want) != 1 || strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
						t.Errorf("the log of %s is\n%s\nwant %q once, and no warning", when, log, want)
					}
				}
				n.submit(secondYAML)
				n.setOthers(tc.other)
				n.write(tc.text)
				n.replace()
				time.Sleep(2 * compareInterval)
				expectLogged("the start")

				leftOut, err := n.manager.Reload(t.Context(), model.Actor{})
				if err != nil || len(leftOut) != 1 || !strings.HasPrefix(leftOut[0], want) || !strings.Contains(leftOut[0], force) {
					t.Errorf("Reload returned %q, %v; want %q and %s", leftOut, err, want, force)
				}
				expectLogged("a reload")
			})
		})
	}
}

// Host-by-host deployments are refused until the last host has the file.
func TestRefusalEndsWithTheNextVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newTestNode(t, firstYAML)
		n.setOthers(memberWith(firstYAML))
		n.submit(secondYAML)
		n.write(thirdYAML)
		n.expectRefused("2")
		n.applyElsewhere(thirdYAML)
		n.expectReloadSuccessful(1)
	})
}
