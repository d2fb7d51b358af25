package fsm_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// attempt records a delivery of a group, which fails unless its outcome says otherwise.
func (r *replica) attempt(group string, d model.Delivery) {
	r.t.Helper()
	key, tok := model.DeliveryKey{Group: group}, token(fmt.Sprint(r.View().Index()))
	r.mustApply(d.At, command.Claim{ClaimRequest: model.ClaimRequest{Key: key, Token: tok, Node: "n1", BaseRev: r.entry(key).Rev}})
	if d.Outcome == model.OutcomeSent {
		r.mustApply(d.At, command.Settle{Settlement: model.Settlement{Key: key, Token: tok, Node: "n1", Delivery: d}})
		return
	}
	r.mustApply(d.At, command.Release{Release: model.Release{Key: key, Token: tok, Node: "n1", Failed: true, Delivery: d}})
}

func TestRetriesDisplaceNothing(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	r := openReplica(t, path)
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.attempt("healthy", model.Delivery{At: 1, Outcome: model.OutcomeSent})
	for i := range 200 {
		r.attempt(fmt.Sprint(i%2), model.Delivery{At: model.Millis(10 + i), Tries: 2, Firing: uint32(1 + i%7), Error: fmt.Sprint("request ", i)})
		if i == 100 {
			r.close()
			r = openReplica(t, path)
		}
	}
	for _, limit := range []int{5, 4} {
		r.mustApply(300, command.GC{HistoryMax: uint64(limit)})
		all, err := r.History(model.HistoryQuery{})
		if err != nil || len(all) != limit || (all[limit-1].Key.Group == "healthy") != (limit == 5) {
			t.Fatalf("with a limit of %d, the history is %+v (error: %v)", limit, all, err)
		}
		if d := all[0]; d.RetriedSince != 13 || d.At != 209 || d.Tries != 198 || d.Error != "request 199" {
			t.Errorf("newest entry = %+v, want 198 tries from 13 to 209, with the last error", d)
		}
	}
	if all, _ := r.History(model.HistoryQuery{NoRetries: true}); len(all) != 2 {
		t.Errorf("entries without retries = %+v, want the two first attempts", all)
	}
}

func TestWhatEndsRetries(t *testing.T) {
	for name, c := range map[string]struct {
		next      []model.Delivery
		wantTries []uint32
	}{
		"nothing":         {[]model.Delivery{{At: 40, Firing: 1}}, []uint32{1, 3}},
		"some new alerts": {[]model.Delivery{{At: 40, Firing: 2, Subject: &model.Subject{Start: 15}}}, []uint32{1, 3}},
		"future start":    {[]model.Delivery{{At: 40, Firing: 1, Subject: &model.Subject{Start: 99}}}, []uint32{1, 3}},
		"new incident":    {[]model.Delivery{{At: 40, Firing: 1, Subject: &model.Subject{Start: 25}}}, []uint32{1, 2, 1}},
		"end":             {[]model.Delivery{{At: 40, Resolved: 1, Ended: 35}}, []uint32{1, 2, 1}},
		"other rotation":  {[]model.Delivery{{At: 40, Firing: 1, Rotation: "db"}}, []uint32{1, 2, 1}},
		"pause":           {[]model.Delivery{{At: 3_600_000, Firing: 1}}, []uint32{1, 2, 1}},
		"success":         {[]model.Delivery{{At: 40, Outcome: model.OutcomeSent}, {At: 50, Firing: 1}}, []uint32{1, 2, 1, 1}},
	} {
		r := newReplica(t)
		r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
		for _, d := range append([]model.Delivery{{At: 10, Firing: 1}, {At: 20, Firing: 1}, {At: 30, Firing: 1}}, c.next...) {
			d.Tries = 1
			r.attempt("g", d)
		}
		all, _ := r.History(model.HistoryQuery{})
		var tries []uint32
		for _, d := range slices.Backward(all) {
			tries = append(tries, d.Tries)
		}
		if !slices.Equal(tries, c.wantTries) {
			t.Errorf("%s: tries by entry = %v, want %v", name, tries, c.wantTries)
		}
	}
}

func TestDaysOfFailuresDisplaceNothing(t *testing.T) {
	const (
		groups  = 50
		limit   = 2*groups + 1
		spacing = model.Millis(30 * 60 * 1000)
		rounds  = 5 * 48 // five days
	)
	r := newReplica(t)
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.attempt("healthy", model.Delivery{At: 1, Outcome: model.OutcomeSent})
	for at := spacing; at <= rounds*spacing; at += spacing {
		for group := range groups {
			r.attempt(fmt.Sprint(group), model.Delivery{At: at, Tries: 1, Firing: 1})
		}
	}
	r.mustApply(rounds*spacing, command.GC{HistoryMax: limit})
	all, err := r.History(model.HistoryQuery{Limit: 2 * limit})
	if err != nil || len(all) != limit || all[limit-1].Key.Group != "healthy" {
		t.Fatalf("got %d entries (error: %v), want %d, with the healthy one as the oldest", len(all), err, limit)
	}
	if got := all[0].Tries; got != rounds-1 {
		t.Errorf("got %d retries, want %d", got, rounds-1)
	}
}

func TestFailuresWithoutAQuorumAreAddedOnce(t *testing.T) {
	r := newReplica(t)
	first := command.AddFailures{Deliveries: []model.Delivery{{Key: testKey, Node: "n1", At: 1}, {Key: testKey, Node: "n1", At: 2}}}
	other := command.AddFailures{Deliveries: []model.Delivery{{Key: testKey, Node: "n2", At: 1}}}
	for _, c := range []command.AddFailures{first, other, first, other} {
		r.mustApply(0, c)
	}
	got, err := r.History(model.HistoryQuery{Outcome: model.OutcomeFailed})
	if err != nil || len(got) != 3 || !got[0].Degraded {
		t.Errorf("History() = %+v, %v; want three degraded failures", got, err)
	}
	if e, ok := r.View().Entry(testKey); ok {
		t.Errorf("the ledger has %+v, want no entry", e)
	}
}
