package fsm_test

import (
	"fmt"
	"slices"
	"testing"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestRecords(t *testing.T) {
	r := newReplica(t)
	put := func(name string, base uint64, body string) command.Result {
		return r.applyCommands(5, command.PutRecord{Record: model.RecordPolicy, Name: name, BaseRev: base, Body: []byte(body)})[0]
	}
	expect := func(desc string, got command.Result, code command.Code, rev uint64) {
		t.Helper()
		if got.Code != code || got.Rev != rev {
			t.Errorf("%s: %v at %d, want %v at %d", desc, got.Code, got.Rev, code, rev)
		}
	}
	expect("update of a missing record", put("join", 9, "x"), command.CodeNotFound, 0) // entry 1
	expect("creation", put("join", 0, "open"), command.CodeOK, 2)
	expect("creation repeated", put("join", 0, "open"), command.CodeOK, 2)
	expect("creation with another body", put("join", 0, "closed"), command.CodeConflict, 2)
	expect("update", put("join", 2, "closed"), command.CodeOK, 5)
	expect("update with an outdated base", put("join", 2, "ajar"), command.CodeConflict, 5)
	expect("AnyRev on an existing record", put("join", model.AnyRev, "ajar"), command.CodeOK, 7)
	expect("AnyRev on a missing record", put("b", model.AnyRev, ""), command.CodeOK, 8)
	if got, ok := r.View().Record(model.RecordPolicy, "join"); !ok || string(got.Body) != "ajar" || got.Rev != 7 || got.Stamp != 5 {
		t.Errorf("record = %+v, want the body \"ajar\" at revision 7, stamp 5", got)
	}
	if _, ok := r.View().Record(model.RecordPKI, "join"); ok {
		t.Error("the record is also found under another kind")
	}
	r.mustApply(6, command.PutRecord{Record: model.RecordAutopilot, Name: "z"})
	var names []string
	for rec := range r.View().Records(model.RecordPolicy) {
		names = append(names, rec.Name)
	}
	if !slices.Equal(names, []string{"b", "join"}) {
		t.Errorf("record names = %v, want [b join]", names)
	}
	drop := func(base uint64) command.Result {
		return r.applyCommands(7, command.DropRecord{Record: model.RecordPolicy, Name: "join", BaseRev: base})[0]
	}
	expect("drop with an outdated base", drop(5), command.CodeConflict, 7)
	expect("drop", drop(7), command.CodeOK, 0)
	expect("drop repeated", drop(7), command.CodeOK, 0)
	if _, ok := r.View().Record(model.RecordPolicy, "join"); ok {
		t.Error("the record still exists after DropRecord")
	}
}

func TestRecordLimit(t *testing.T) {
	r := newReplica(t)
	var cmds []command.Command
	for i := range model.MaxRecords {
		cmds = append(cmds, command.PutRecord{Record: 1, Name: fmt.Sprint(i)})
	}
	r.applyCommands(1, cmds...)
	if got := r.applyCommands(1, command.PutRecord{Record: 1, Name: "x"})[0].Code; got != command.CodeLimit {
		t.Errorf("creating a record beyond MaxRecords = %v, want CodeLimit", got)
	}
	r.mustApply(1, command.PutRecord{Record: 2, Name: "x"})
	r.mustApply(1, command.PutRecord{Record: 1, Name: "0", BaseRev: model.AnyRev, Body: []byte("b")})
}

func TestRecordChangesAreObserved(t *testing.T) {
	r := newReplica(t)
	var observed []bool
	defer r.Observe(func(c fsm.Change) { observed = append(observed, c.Records) })()
	r.mustApply(1, command.PutRecord{Record: 1, Name: "a"})
	r.mustApply(1, command.PutRecord{Record: 1, Name: "a"})
	r.mustApply(1, command.DropRecord{Record: 1, Name: "a", BaseRev: model.AnyRev})
	r.mustApply(1, command.DropRecord{Record: 1, Name: "a", BaseRev: model.AnyRev})
	if !slices.Equal(observed, []bool{true, false, true, false}) {
		t.Errorf("observed Change.Records = %v, want true only for the first put and the first drop", observed)
	}
}
