package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/cluster/consensus"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A change by a user leaves an audit entry on every node, whichever node proposed it. A change by
// Tocsin itself leaves none.
func TestProposeAs(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		n := except(nodes, leaderOf(nodes...))[0]
		ctx := context.Background()
		put := func(name string) command.Command {
			return command.PutRecord{Record: model.RecordPolicy, Name: name}
		}
		ann := model.Actor{Name: "token:ann", Address: "10.0.0.9"}
		got, err := n.Raft.ProposeAs(ctx, ann, put("a"), command.As(put("b"), "policy.invent", "b", "why not"), command.Note("node.remove", "n9", ""))
		if err != nil || len(got) != 3 || got[0].Code != command.CodeOK || got[2].Code != command.CodeOK {
			h.Fatalf("ProposeAs() = %+v, %v; want three results with CodeOK", got, err)
		}
		got, err = n.Raft.ProposeAs(ctx, model.Actor{}, put("c"), command.Note("node.remove", "n9", ""), command.As(put("d"), "x", "", ""))
		if err != nil || len(got) != 3 || got[0].Rev == 0 || got[2].Rev == 0 {
			h.Fatalf("ProposeAs() without an actor = %+v, %v; want three results with revisions", got, err)
		}
		for _, name := range []string{"a", "b", "c", "d"} {
			if _, ok := n.machine.View().Record(model.RecordPolicy, name); !ok {
				h.Errorf("there is no record %s", name)
			}
		}
		entries, err := n.machine.Audit(model.AuditQuery{Who: "ann"})
		if err != nil || len(entries) != 3 {
			h.Fatalf("Audit() of ann = %+v, %v; want three entries", entries, err)
		}
		for i, want := range []string{"node.remove", "policy.invent", "policy.create"} {
			if a := entries[i]; a.Action != want || a.Who != ann || a.Node != n.ID() || a.Outcome != "ok" || a.Stamp == 0 {
				h.Errorf("audit entry %d = %+v, want a successful %s by ann on this node", i, a, want)
			}
		}
		if entries, err := n.machine.Audit(model.AuditQuery{}); err != nil || len(entries) != 3 {
			h.Errorf("Audit() = %+v, %v; want only ann's three entries", entries, err)
		}
		h.assertSameState(nodes...)
		stopAll(nodes...)
	})
}

// Only a person's write to a leader with followers costs a second entry.
func TestOnlyWritesOfPeopleAreAnnounced(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, single := h.startThreeNodes(), h.start(4)
		h.waitFor(time.Minute, "the single node is ready", single.isReady)
		time.Sleep(10 * time.Second) // the nodes finish their own first writes
		leader, ann := leaderOf(nodes...), model.Actor{Name: "token:ann"}
		for _, c := range []struct {
			name    string
			node    *node
			propose func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
			actor   model.Actor
			want    uint64
		}{
			{"person", leader, leader.Raft.ProposeAs, ann, 2},
			{"automatic", leader, leader.Raft.ProposeAs, model.Actor{}, 1},
			{"import", leader, leader.Raft.ImportAs, ann, 1},
			{"single", single, single.Raft.ProposeAs, ann, 1},
		} {
			before := c.node.Raft.Status().LastIndex
			_, err := c.propose(context.Background(), c.actor, silenceCommand(c.name))
			h.noError(err)
			if got := c.node.Raft.Status().LastIndex - before; got != c.want {
				h.Errorf("%s: the log grew by %d entries, want %d", c.name, got, c.want)
			}
		}
		stopAll(append(nodes, single)...)
	})
}

// The leader receives the proposal, but its response is lost.
func TestUnknownOutcomeIsProposedAgainWithoutASecondEffect(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		leader := leaderOf(nodes...)
		follower := except(nodes, leader)[0]
		follower.putSilence("warm") // open the connection
		h.net.Cut(ip(leader.num), ip(follower.num))
		done := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
			defer cancel()
			results, err := follower.Raft.Propose(ctx, silenceCommand("once"))
			if err == nil && !results[0].OK() {
				err = fmt.Errorf("result %v %s", results[0].Code, results[0].Detail)
			}
			done <- err
		}()
		h.waitFor(5*time.Second, "the leader applies", func() bool { return leader.hasSilence("once") })
		time.Sleep(15 * time.Second) // the attempt times out
		rev := func() uint64 { s, _ := leader.machine.View().Silence("once"); return s.Rev }
		first := rev()
		h.net.Heal()
		if err := <-done; err != nil {
			h.Errorf("Propose() = %v, want success after a retry", err)
		}
		if got := rev(); got != first {
			h.Errorf("the silence was changed twice: revision %d, then %d", first, got)
		}
		stopAll(nodes...)
	})
}

func TestBatchesShareEntries(t *testing.T) {
	inBubble(t, func(h *harness) {
		d, slow := &faultyDisk{}, make(chan struct{})
		n := h.start(1, func(o *cluster.Options) { o.Disk = d })
		<-n.Ready()
		n.putSilence("first")
		before := n.Status().Node.LastIndex
		// The writes arrive while the disk is busy with the first of them.
		d.set(func() { d.hangWrite = slow })
		time.AfterFunc(time.Millisecond, func() { close(slow) })
		var wg sync.WaitGroup
		const writes = 500
		for i := range writes {
			wg.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
				defer cancel()
				results, err := n.Raft.Propose(ctx, silenceCommand(fmt.Sprintf("a%d", i)), silenceCommand(fmt.Sprintf("b%d", i)))
				if err != nil || !results[0].OK() || !results[1].OK() || results[0].Index != results[1].Index {
					h.Errorf("write %d: Propose() = %v, %v; want both commands applied in one entry", i, results, err)
				}
			})
		}
		wg.Wait()
		if used := n.Status().Node.LastIndex - before; used > writes/4 {
			h.Errorf("%d writes at a time took %d log entries; they are not batched", writes, used)
		} else {
			h.Logf("%d writes at a time took %d log entries", writes, used)
		}
		n.stop()
	})
}

func TestOversizedProposalIsRefused(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1)
		<-n.Ready()
		s := silenceCommand("big").(command.PutSilence)
		s.Silence.Comment = strings.Repeat("x", command.MaxSilenceBytes+1)
		if _, err := n.Raft.Propose(context.Background(), s); !errors.Is(err, consensus.ErrTooLarge) {
			h.Errorf("got %v, want consensus.ErrTooLarge", err)
		}
		n.stop()
	})
}
