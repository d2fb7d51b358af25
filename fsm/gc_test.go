package fsm_test

import (
	"fmt"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestCollect(t *testing.T) {
	r := newReplica(t)
	r.ok(1, command.PutNode{Node: model.Node{ID: "n1"}})
	for i, end := range []model.Millis{10, 20, 30} {
		r.ok(1, command.PutSilence{Silence: silenceOf(fmt.Sprint(i), 0, end, "")})
	}
	key := func(i int) model.DeliveryKey { return model.DeliveryKey{Group: fmt.Sprint(i)} }
	tell := func(i int, stamp model.Millis, firing, resolved string) {
		k, tok := key(i), token(fmt.Sprint(i, stamp))
		r.ok(stamp, command.Claim{ClaimRequest: model.ClaimRequest{Key: k, Token: tok, Node: "n1", BaseRev: r.entry(k).Rev}})
		r.ok(stamp, command.Settle{Settlement: model.Settlement{
			Key: k, Token: tok, Node: "n1", Firing: alerts(firing), Resolved: alerts(resolved),
			Delivery: model.Delivery{ID: "d", Outcome: model.OutcomeSent},
		}})
	}
	tell(0, 10, "", "a") // closed and old
	tell(1, 10, "a", "") // still firing
	tell(2, 90, "", "a") // closed but recent
	tell(3, 10, "", "a") // closed and old, but claimed
	r.ok(11, command.Claim{ClaimRequest: model.ClaimRequest{Key: key(3), Token: token("x"), Node: "n1", BaseRev: r.entry(key(3)).Rev}})
	tell(4, 10, "a", "") // in doubt
	r.ok(10, command.Claim{ClaimRequest: model.ClaimRequest{
		Key: key(4), Token: token("y"), Node: "n1", BaseRev: r.entry(key(4)).Rev, Resolved: alerts("a"),
	}})
	r.ok(10, command.Expire{Expiry: model.Expiry{Key: key(4), Token: token("y")}})

	for id, until := range map[string]model.Millis{"1": 99, "2": 101} {
		ack := model.Ack{ID: id, Until: until}
		r.ok(10, command.PutRecord{Record: model.RecordAck, Name: id, Body: ack.Record().Body})
	}
	r.ok(10, command.PutRecord{Record: model.RecordPolicy, Name: "old"})

	r.ok(100, command.GC{SilencesBefore: 20, EntriesBefore: 50})
	if _, old := r.View().Record(model.RecordAck, "1"); old || r.View().RecordCount(model.RecordAck) != 1 || r.View().RecordCount(model.RecordPolicy) != 1 {
		t.Error("not just the expired acknowledgement was dropped")
	}
	var keys, ids string
	for e := range r.View().Entries() {
		keys += e.Key.Group
	}
	for s := range r.View().Silences() {
		ids += s.ID
	}
	if keys != "1234" || ids != "12" {
		t.Errorf("kept are the entries %s and the silences %s", keys, ids)
	}
	rows, err := r.History(model.HistoryQuery{})
	if err != nil || len(rows) != 6 {
		t.Errorf("%d rows of history, %v", len(rows), err)
	}
	before := r.View()
	r.ok(100, command.GC{})
	after, err := r.History(model.HistoryQuery{})
	if err != nil || len(after) != 6 || r.View().EntryCount() != before.EntryCount() || r.View().SilenceCount() != before.SilenceCount() {
		t.Errorf("bounds of nothing dropped something: %d rows, %v", len(after), err)
	}
}

func TestNotesExpire(t *testing.T) {
	r := newReplica(t)
	r.ok(10, command.PutRecord{Record: model.RecordNote, Name: "old"})
	r.ok(20, command.PutRecord{Record: model.RecordNote, Name: "new"})
	r.ok(15+model.NoteRetention, command.GC{})
	if _, kept := r.View().Record(model.RecordNote, "new"); !kept || r.View().RecordCount(model.RecordNote) != 1 {
		t.Error("not just the old note was dropped")
	}
}

// A silence that waits for its next window is not collected, and can be expired at any moment.
func TestSilenceBetweenWindows(t *testing.T) {
	for _, at := range []model.Millis{5, 15, 20, 25} {
		r := newReplica(t)
		r.ok(1, command.PutSilence{Silence: model.Silence{
			ID: "s", MatcherSets: [][]model.Matcher{{{Name: "a", Value: "b"}}}, StartsAt: 10, EndsAt: 20, UpdatedAt: 1,
			Annotations: []model.Pair{{Name: model.SilenceRepeat, Value: "day 03:00"}},
		}})
		r.ok(100, command.GC{SilencesBefore: 100})
		r.ok(100, command.ExpireSilence{ID: "s", At: at})
		r.ok(100, command.GC{SilencesBefore: 100})
		if s, ok := r.View().Silence("s"); ok {
			t.Errorf("expired at %d: %+v is left", at, s)
		}
	}
}
