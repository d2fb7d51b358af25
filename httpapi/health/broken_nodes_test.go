package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

// historyOf returns a history, newest first, from entries that are a second apart, oldest first. An entry has
// its node, and then + for a success, - for a first failure, = for one failed retry, or * for merged retries.
// It may continue with the name of its group, and end in ! if it took a minute.
func historyOf(entries, errText string) (history []model.Delivery) {
	for i, e := range strings.Fields(entries) {
		at := model.MillisOf(now.Add(time.Duration(i) * time.Second))
		d := model.Delivery{Seq: uint64(i + 1), Node: model.NodeID(e[:1]), Outcome: model.OutcomeFailed, At: at, Stamp: at, Error: errText}
		d.Key.Group = strings.TrimSuffix(e[2:], "!")
		switch e[1] {
		case '+':
			d.Outcome, d.Error = model.OutcomeSent, ""
		case '=':
			d.RetriedSince = at
		case '*':
			d.RetriedSince = at - 500
		}
		if strings.HasSuffix(e, "!") {
			d.Took = time.Minute.Milliseconds()
		}
		history = append(history, d)
	}
	slices.Reverse(history)
	return history
}

func times(n int, entries string) string { return strings.Repeat(entries+" ", n) }

func pagesOf(history []model.Delivery) func(model.HistoryQuery) ([]model.Delivery, error) {
	return func(q model.HistoryQuery) ([]model.Delivery, error) {
		from := 0
		if q.Before != 0 {
			from = len(history) - int(min(q.Before-1, uint64(len(history))))
		}
		return history[from:min(len(history), from+q.Limit)], nil
	}
}

func TestFindBrokenNodes(t *testing.T) {
	peers := []model.Peer{{ID: "a"}, {ID: "b"}, {ID: "c"}, {ID: "x", Role: model.RoleOutside}}
	steady := times(recentAttempts+1, "a+steady")
	for _, c := range []struct{ name, entries, err, want string }{
		{"three rounds", "a+ a- b+ c+ a- c+ a- b+", "403", "a"},
		{"two rounds", "a- b+ a+ a- b+ a- c+", "403", ""},
		{"repaired", times(9, "a- b+") + "a+", "403", ""},
		{"two of three", times(3, "a- b= c+ b- c+"), "403", "a b"},
		{"former member", times(9, "x- b+"), "403", ""},
		{"all fail now", "a+ b+ " + times(9, "a- b- c-"), "503", ""},
		{"one outage in a burst", times(22, "a-") + times(22, "b+"), "503", ""},
		{"requests of one outage time out later", times(9, "a-! b+"), "timeout", ""},
		{"outages with the same first node", times(9, "a- c* b+"), "503", ""},
		{"short and long outages with the same first node", times(9, "a- b+ a- c* b+"), "503", ""},
		{"a node only gets retries", times(4, "a- b= c+ "+times(recentAttempts, "a+")), "503", ""},
		{"flaky receiver", "b- c+ b+ c- b+ c+ " + times(4, "a- b+"), "500", ""},
		{"broken node and flaky receiver", times(20, "a- b+ b- c+ a- b+ c- b+ c+"), "500", "a"},
		{"outages long ago", times(9, "a- c* a+") + times(recentAttempts, "b+") + times(3, "a- b+"), "403", "a"},
		{"outages after the node broke", times(3, "a- b+") + times(9, "b- c* b+"), "403", "a"},
		{"lost races for a rate limit", times(7, "b+ a- c+"), "unexpected status code 429", ""},
		{"rate limit for one node", times(8, "a- c+"), "unexpected status code 429", "a"},
		{"a port is no status code", times(3, "a- c+"), "read tcp 10.0.0.2:42917: timeout", "a"},
		{"a body is no status code", times(3, "a- c+"), "unexpected status code 403: blocked by rule 429", "a"},
		{"a group that no node can deliver", times(4, "b-bad c=bad "+steady), "400", ""},
		{"groups that no node could deliver until a fix", "b-x " + steady + "b-y " + steady + "b-z " + steady + "b*x c+x a*y c+y c*z a+z", "400", ""},
		{"a group that flaps, and is rejected only while it fires", times(4, "b-bad "+steady+"b*bad c+bad "+steady), "400", ""},
		{"a receiver that returns between two retries", times(4, "b-x "+steady+"c=x c+x "+steady), "503", ""},
		{"broken node and a rejected group", times(3, "b-bad a-x c+x c*bad "+times(recentAttempts, "c+y")), "403", "a"},
		{"in the last page", times(3, "a- b+") + times(searchEntries-6, "c+"), "403", "a"},
		{"beyond the last page", times(3, "a- b+") + times(searchEntries-5, "c+"), "403", ""},
	} {
		attempts, err := readAttempts(pagesOf(historyOf(c.entries, c.err)))
		var got []string
		for _, b := range findBrokenNodes(integrationKey{}, attempts[integrationKey{}], peers) {
			got = append(got, b.Node)
		}
		if err != nil || strings.Join(got, " ") != c.want {
			t.Errorf("%s: broken nodes = %v (error: %v), want [%s]", c.name, got, err, c.want)
		}
	}
}

// A failure on all nodes must not hide the node's own error, or renew the warning about a repaired node.
func TestBrokenNodeHasItsLastFailure(t *testing.T) {
	history := historyOf("a- b+ a- b+ a- b+ a- c+ a-bad b=bad", "another error")
	history[3].Error = "wrong password"
	attempts, _ := readAttempts(pagesOf(history))
	peers := []model.Peer{{ID: "a", Name: "node1"}, {ID: "b", Name: "node2"}, {ID: "c", Name: "node3"}}
	var got []string
	for _, b := range findBrokenNodes(integrationKey{"ops", "email/1"}, attempts[integrationKey{}], peers) {
		got = append(got, fmt.Sprintln(b.Node, b.Witness, b.Receiver, b.Integration, b.LastFailure.Sub(now), b.Error))
	}
	if want := []string{"node1 node3 ops email/1 6s wrong password\n"}; !slices.Equal(got, want) {
		t.Errorf("broken nodes = %q, want %q", got, want)
	}
}

func TestFailuresWithoutAQuorumNameNoBrokenNode(t *testing.T) {
	history := func(model.HistoryQuery) ([]model.Delivery, error) {
		return []model.Delivery{{Seq: 1, Node: "a", Outcome: model.OutcomeFailed, Degraded: true}}, nil
	}
	if got, err := readAttempts(history); err != nil || len(got) > 0 {
		t.Errorf("readAttempts() = %v, %v; want no attempts", got, err)
	}
}
