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
		return r.do(5, command.PutRecord{Record: model.RecordPolicy, Name: name, BaseRev: base, Body: []byte(body)})[0]
	}
	is := func(what string, got command.Result, code command.Code, rev uint64) {
		t.Helper()
		if got.Code != code || got.Rev != rev {
			t.Errorf("%s: %v at %d, want %v at %d", what, got.Code, got.Rev, code, rev)
		}
	}
	is("a change of nothing", put("join", 9, "x"), command.CodeNotFound, 0) // entry 1
	is("the first", put("join", 0, "open"), command.CodeOK, 2)
	is("the first again", put("join", 0, "open"), command.CodeOK, 2)
	is("another first", put("join", 0, "closed"), command.CodeConflict, 2)
	is("a change", put("join", 2, "closed"), command.CodeOK, 5)
	is("a change on an old base", put("join", 2, "ajar"), command.CodeConflict, 5)
	is("whatever is there", put("join", model.AnyRev, "ajar"), command.CodeOK, 7)
	is("whatever is not there", put("b", model.AnyRev, ""), command.CodeOK, 8)
	if got, ok := r.View().Record(model.RecordPolicy, "join"); !ok || string(got.Body) != "ajar" || got.Rev != 7 || got.Stamp != 5 {
		t.Errorf("the record is %+v", got)
	}
	if _, ok := r.View().Record(model.RecordPKI, "join"); ok {
		t.Error("another kind has it too")
	}
	r.ok(6, command.PutRecord{Record: model.RecordAutopilot, Name: "z"})
	var names []string
	for rec := range r.View().Records(model.RecordPolicy) {
		names = append(names, rec.Name)
	}
	if !slices.Equal(names, []string{"b", "join"}) {
		t.Errorf("names are %v", names)
	}
	drop := func(base uint64) command.Result {
		return r.do(7, command.DropRecord{Record: model.RecordPolicy, Name: "join", BaseRev: base})[0]
	}
	is("dropping an old one", drop(5), command.CodeConflict, 7)
	is("dropping", drop(7), command.CodeOK, 0)
	is("dropping again", drop(7), command.CodeOK, 0)
	if _, ok := r.View().Record(model.RecordPolicy, "join"); ok {
		t.Error("it is still there")
	}
}

func TestRecordsAreCounted(t *testing.T) {
	r := newReplica(t)
	var cmds []command.Command
	for i := range model.MaxRecords {
		cmds = append(cmds, command.PutRecord{Record: 1, Name: fmt.Sprint(i)})
	}
	r.do(1, cmds...)
	if got := r.do(1, command.PutRecord{Record: 1, Name: "x"})[0].Code; got != command.CodeLimit {
		t.Errorf("one more: %v", got)
	}
	r.ok(1, command.PutRecord{Record: 2, Name: "x"})
	r.ok(1, command.PutRecord{Record: 1, Name: "0", BaseRev: model.AnyRev, Body: []byte("b")})
}

func TestRecordChangesAreObserved(t *testing.T) {
	r := newReplica(t)
	var told []bool
	defer r.Observe(func(c fsm.Change) { told = append(told, c.Records) })()
	r.ok(1, command.PutRecord{Record: 1, Name: "a"})
	r.ok(1, command.PutRecord{Record: 1, Name: "a"})
	r.ok(1, command.DropRecord{Record: 1, Name: "a", BaseRev: model.AnyRev})
	r.ok(1, command.DropRecord{Record: 1, Name: "a", BaseRev: model.AnyRev})
	if !slices.Equal(told, []bool{true, false, true, false}) {
		t.Errorf("told %v", told)
	}
}
