package cluster_test

import (
	"slices"
	"testing"
	"time"

	"tocsin/cluster"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// notify records a notification of the given alerts, all in one group.
func (n *node) notify(t model.Token, firing, resolved model.AlertSet) {
	n.h.Helper()
	_, err := n.claim(key("x"), t)
	n.h.noError(err)
	_, err = n.Raft.Propose(n.h.Context(), command.Settle{Settlement: model.Settlement{
		Key: key("x"), Token: t, Node: n.ID(), Firing: firing, Resolved: resolved,
		Delivery: model.Delivery{ID: "d", Outcome: model.OutcomeSent},
	}})
	n.h.noError(err)
}

// entriesWithin returns how many entries the node appends to its log in the given time.
func (n *node) entriesWithin(d time.Duration) uint64 {
	before := n.Raft.Status().LastIndex
	time.Sleep(d)
	return n.Raft.Status().LastIndex - before
}

func TestIdleClusterWritesOnlyToDelete(t *testing.T) {
	inBubble(t, func(h *harness) {
		n := h.start(1, func(o *cluster.Options) { o.Retention = 5 * time.Minute })
		defer n.stop()
		<-n.Ready()
		n.putSilence("lasting")
		n.notify(token(1), model.NewAlertSet(1, 2), nil)
		n.notify(token(2), nil, model.NewAlertSet(1, 2))
		time.Sleep(10 * time.Second)
		if got := n.entriesWithin(4 * time.Minute); got != 0 {
			h.Errorf("%d entries were appended before anything expired, want 0", got)
		}
		if got := n.entriesWithin(6 * time.Minute); got != 1 {
			h.Errorf("%d entries were appended after the history expired, want 1", got)
		}
		history, err := n.machine.History(model.HistoryQuery{})
		h.noError(err)
		if entries := n.machine.View().EntryCount(); len(history) != 0 || entries != 0 {
			h.Errorf("%d deliveries and %d ledger entries have outlived the retention", len(history), entries)
		}
	})
}

// A new leader finds the same old last entry after an outage as after a quiet time.
func TestRestartedLeaderTellsAnOutageFromAQuietTime(t *testing.T) {
	for name, tt := range map[string]struct {
		firing   model.AlertSet
		downtime time.Duration
		isLoss   bool
	}{
		"restart while idle":           {},
		"restart while an alert fires": {firing: model.NewAlertSet(1, 2)},
		"outage while an alert fires":  {firing: model.NewAlertSet(1, 2), downtime: 10 * time.Minute, isLoss: true},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				n := h.start(1)
				<-n.Ready()
				n.notify(token(1), tt.firing, nil)
				time.Sleep(5*time.Minute + 30*time.Second)
				n.stop()
				stoppedAt := time.Now()
				time.Sleep(tt.downtime)
				n = h.start(1)
				defer n.stop()
				time.Sleep(15 * time.Second)
				records := slices.Collect(n.machine.View().Records(model.RecordQuorumLoss))
				if isLoss := len(records) > 0; isLoss != tt.isLoss {
					h.Fatalf("a loss of the quorum is recorded: %v, want %v", isLoss, tt.isLoss)
				}
				for _, r := range records {
					loss, err := model.QuorumLossOf(r)
					h.noError(err)
					if late := loss.From.Time().Sub(stoppedAt); late < 0 || late > time.Minute {
						h.Errorf("the recorded loss begins %v after the real one, want at most a minute", late)
					}
				}
			})
		})
	}
}

func TestBrokenDiskIsNoticedWhileAnAlertFires(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		defer stopAll(nodes...)
		leader := leaderOf(nodes...)
		leader.notify(token(1), model.NewAlertSet(1, 2), nil)
		time.Sleep(10 * time.Second)
		follower := except(nodes, leader)[0]
		disks[follower].set(func() { disks[follower].writeErr = errFull })
		h.waitFor(time.Minute, "the node leaves Raft (I15)", func() bool { return follower.Status().Node.Storage != "" })
	})
}
