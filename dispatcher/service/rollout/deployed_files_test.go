package rollout

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/fsmtest"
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
	first, second, third := notifyingYAML("a"), notifyingYAML("b"), notifyingYAML("c")
	for _, tc := range []struct {
		name, text string
		other      member
		want       string
	}{
		{"overruled", first, memberWith(first), "was left out: version 2 (made "},
		{"another text", third, memberWith(first), "is waiting: it is applied once all members have the same text"},
		{"no response", third, memberDown(), "is waiting: it is applied once all members respond"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newTestNode(t, first)
				want, force := n.file+" "+tc.want, "`tocsin config apply "+n.file+"`"
				expectLogged := func(when string) {
					if log := n.logs.take(); strings.Count(log, want) != 1 || strings.Contains(log, "level=WARN") || strings.Contains(log, "level=ERROR") {
						t.Errorf("the log of %s is\n%s\nwant %q once, and no warning", when, log, want)
					}
				}
				n.submit(second)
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

// The first of three nodes gets a half-written file, which becomes active. Then it has the whole file
// again, and the second node reloads.
func TestWholeFileIsBack(t *testing.T) {
	const (
		half  = "receivers: [{name: a}, {name: b, webhook_configs: [{url: 'http://a'}]}]\nroute:\n  receiver: a\n"
		whole = half + "  routes: [{receiver: b}]\n"
	)
	reload := func(n *testNode) { _ = n.reload() }
	applyLikeReload := func(author string) func(*testNode) {
		return func(n *testNode) {
			c := Change{Files: &model.ConfigVersion{YAML: []byte(half)}, Author: author, Comment: "reload of alertmanager.yml"}
			if _, _, err := Submit(n.t.Context(), n.manager, model.Actor{Name: "unix:0"}, c); err != nil {
				n.t.Fatal(err)
			}
		}
	}
	for _, tc := range []struct {
		name string
		// activate makes the half-written file active, and the optional then runs when the whole one is back.
		activate func(first *testNode)
		then     func(first, third *testNode)
		want     string
	}{
		{name: "reload", activate: reload, want: whole},
		{name: "restart", activate: (*testNode).restart, want: whole},
		{name: "apply", activate: func(n *testNode) { n.submit(half) }, want: half},
		{name: "apply with the comment of a reload", activate: applyLikeReload(""), want: half},
		{name: "apply with the author and the comment of a reload", activate: applyLikeReload("file of test"), want: half},
		{name: "rollback", want: half, activate: func(n *testNode) {
			reload(n)
			n.submit(whole)
			_, _, _ = Submit(n.t.Context(), n.manager, model.Actor{}, Change{FromRev: 2})
		}},
		{name: "a member is down", activate: reload, then: func(_, third *testNode) { third.stop() }, want: half},
		{name: "a member has another text", activate: reload, then: func(_, third *testNode) { third.write(thirdYAML) }, want: half},
		{name: "the first node is replaced", activate: reload, then: func(first, _ *testNode) { first.replace() }, want: half},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes := newTestCluster(t, whole)
				nodes[0].write(half)
				tc.activate(nodes[0])
				synctest.Wait()
				nodes[0].write(whole)
				if tc.then != nil {
					tc.then(nodes[0], nodes[2])
				}
				time.Sleep(2 * compareInterval)
				if got := string(nodes[1].manager.active().YAML); got != half {
					t.Fatalf("before the reload, the active version is\n%s\nwant\n%s", got, half)
				}
				if err := nodes[1].reload(); err != nil {
					t.Error(err)
				}
				if got := string(nodes[1].manager.active().YAML); got != tc.want {
					t.Errorf("the active version is\n%s\nwant\n%s", got, tc.want)
				}
			})
		})
	}
}

// The only node that had the real file gets the package's file back.
func TestFileWithoutIntegrationsTakesNothingBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const paging = "route: {receiver: a}\nreceivers: [{name: a, webhook_configs: [{url: 'http://a'}]}]\n"
		nodes := newTestCluster(t, firstYAML)
		nodes[0].write(paging)
		_ = nodes[0].reload()
		nodes[0].write(firstYAML)
		_ = nodes[1].reload()
		nodes[1].expectActive(2, paging)
	})
}

// newTestCluster starts three members that have yaml in their configuration files.
func newTestCluster(t *testing.T, yaml string) (nodes []*testNode) {
	t.Helper()
	log := fsmtest.NewLog(t)
	for range 3 {
		nodes = append(nodes, newNodeOn(t, log, yaml))
	}
	log.Bootstrap("test")
	setMembers(nodes)
	for _, n := range nodes {
		close(n.ready)
		synctest.Wait()
	}
	return nodes
}
