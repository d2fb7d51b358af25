package cluster_test

import (
	"slices"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// A restarted leader has not seen the outage, so it dates it by the last entry of the log.
func TestIdleClusterRecordsAnOutage(t *testing.T) {
	for name, downtime := range map[string]time.Duration{"restart": 0, "outage": 10 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				n := h.start(1)
				<-n.Ready()
				time.Sleep(5*time.Minute + 30*time.Second)
				n.stop()
				stoppedAt := time.Now()
				time.Sleep(downtime)
				n = h.start(1)
				defer n.stop()
				time.Sleep(15 * time.Second)
				records := slices.Collect(n.machine.View().Records(model.RecordQuorumLoss))
				if got, want := len(records) > 0, downtime > 0; got != want {
					h.Fatalf("a loss of the quorum is recorded: %v, want %v", got, want)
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

// I15: a node that noticed its disk only at the next alert would win claims first, and delay that alert.
func TestIdleClusterNoticesABrokenDisk(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes, disks := h.startThreeWithDisks()
		defer stopAll(nodes...)
		follower := except(nodes, leaderOf(nodes...))[0]
		time.Sleep(10 * time.Second)
		disks[follower].set(func() { disks[follower].writeErr = errFull })
		h.waitFor(time.Minute, "the node leaves Raft", func() bool { return follower.Status().Node.Storage != "" })
	})
}
