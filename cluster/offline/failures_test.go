package offline_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

func failedAttempt(group int, at model.Millis) model.Delivery {
	key := model.DeliveryKey{Group: fmt.Sprint(group), Receiver: "team", Integration: "webhook/1"}
	return model.Delivery{Key: key, Node: "a", Outcome: model.OutcomeFailed, Firing: 1, Tries: 1, At: at}
}

func TestRetriesWithoutAQuorumShareAnEntry(t *testing.T) {
	n := newNode(t, "a")
	for at := range model.Millis(100) {
		n.Failures.Add(failedAttempt(1, at+1), at > 0)
	}
	n.Failures.Add(failedAttempt(1, 200), false) // after a delivery
	got := n.Failures.All()
	if len(got) != 3 || got[0].At != 1 || got[1].RetriedSince != 2 || got[1].Tries != 99 || got[2].IsRetries() {
		t.Errorf("All() = %+v, want the first attempt, 99 retries, and another first attempt", got)
	}
}

func TestNewestFailuresReachTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, "a")
		defer n.run()()
		const groups, limit = 2100, 2000
		for group := range groups {
			n.Failures.Add(failedAttempt(group, 1), false)
		}
		n.Failures.Add(model.Delivery{}, false) // invalid
		n.ledger.quorum.Store(true)
		n.QuorumChanged()
		synctest.Wait()
		got, err := n.ledger.Machine.History(model.HistoryQuery{Limit: fsm.MaxHistoryLimit})
		if err != nil || len(got) != limit || got[0].Key.Group != fmt.Sprint(groups-1) {
			t.Errorf("the history has %d entries (error: %v), want the newest %d", len(got), err, limit)
		}
		if left := n.Failures.All(); len(left) > 0 {
			t.Errorf("%d failures are left, want none", len(left))
		}
	})
}
