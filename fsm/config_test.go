package fsm_test

import (
	"fmt"
	"testing"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestPutConfig(t *testing.T) {
	r := newReplica(t)
	expect := func(desc string, got command.Result, code command.Code, rev uint64) {
		t.Helper()
		if got.Code != code || got.Rev != rev {
			t.Errorf("%s: %v of version %d, want %v of %d", desc, got.Code, got.Rev, code, rev)
		}
	}
	put := func(stamp model.Millis, text, tok string, change func(*command.PutConfig)) command.Result {
		c := putConfigCommand(text, tok)
		if change != nil {
			change(&c)
		}
		return r.applyCommands(stamp, c)[0]
	}
	if r.View().Config() != nil {
		t.Error("Config of an empty state is not nil")
	}
	seed := func(c *command.PutConfig) { c.Seed = true }
	base := func(rev uint64) func(*command.PutConfig) { return func(c *command.PutConfig) { c.BaseRev = rev } }
	expect("base revision that does not exist", put(1, "x", "t0", base(1)), command.CodeConflict, 0)
	expect("first seed", put(10, "one", "t1", seed), command.CodeOK, 1)
	expect("second seed, with another token", put(11, "one", "t2", seed), command.CodeConflict, 1)
	expect("first seed repeated", put(12, "one", "t1", seed), command.CodeOK, 1)
	expect("no base revision", put(20, "two", "t3", nil), command.CodeOK, 2)
	expect("outdated base revision", put(30, "three", "t4", base(1)), command.CodeConflict, 2)
	expect("current base revision", put(40, "three", "t4", base(2)), command.CodeOK, 3)
	expect("last proposal repeated", put(50, "three", "t4", base(2)), command.CodeOK, 3)
	expect("older proposal repeated", put(50, "two", "t3", nil), command.CodeOK, 2)
	expect("wrong checksum", put(60, "four", "t5", func(c *command.PutConfig) { c.Version.SHA256[0]++ }), command.CodeInvalid, 3)
	expect("same text with a new token", put(70, "three", "t6", nil), command.CodeOK, 4)
	if c := r.View().Config(); c.Rev != 4 || c.Stamp != 70 || string(c.YAML) != "three" || c.Token != token("t6") {
		t.Errorf("active configuration = %+v, want version 4 from proposal t6", c)
	}
	c, err := r.ConfigVersion(2)
	if err != nil || string(c.YAML) != "two" || c.Stamp != 20 || c.Author != "ann" {
		t.Errorf("ConfigVersion(2) = %+v, %v; want the text \"two\" by ann at 20", c, err)
	}
}

func TestConfigHistoryIsBounded(t *testing.T) {
	r := newReplica(t)
	for i := range fsm.MaxConfigVersions + 5 {
		r.mustApply(1, putConfigCommand(fmt.Sprint(i), fmt.Sprint("t", i)))
	}
	all, err := r.ConfigHistory(0)
	if err != nil || len(all) != fsm.MaxConfigVersions || all[0].Rev != 105 || all[99].Rev != 6 {
		t.Fatalf("ConfigHistory(0) returned %d versions (error: %v), want versions 105 down to 6", len(all), err)
	}
	some, err := r.ConfigHistory(3)
	if err != nil || len(some) != 3 || some[2].Rev != 103 {
		t.Errorf("ConfigHistory(3) returned %d versions (error: %v), want versions 105 down to 103", len(some), err)
	}
	if c, err := r.ConfigVersion(5); c != nil || err != nil {
		t.Errorf("ConfigVersion of a deleted version = %v, %v; want nil, nil", c, err)
	}
	if got := r.mustApply(1, putConfigCommand("6", "t6")); got.Rev != 7 {
		t.Errorf("repeating the proposal of a retained version returned version %d, want 7", got.Rev)
	}
}

func TestConfigHistoryKeepsTheLastVersionsOfEachFile(t *testing.T) {
	r := newReplica(t)
	for rev := 1; rev <= 2*fsm.MaxConfigVersions; rev++ {
		put := putConfigCommand(fmt.Sprint("main ", rev >= 10), fmt.Sprint("t", rev))
		put.Version.Teams = []model.ConfigFile{{Name: "busy", Text: fmt.Append(nil, rev)}}
		if rev < 20 {
			put.Version.Teams = append(put.Version.Teams, model.ConfigFile{Name: "removed", Text: []byte("x")})
		}
		put.Version.SHA256 = put.Version.Sum()
		r.mustApply(1, put)
	}
	all, err := r.ConfigHistory(0)
	if err != nil || len(all) != fsm.MaxConfigVersions {
		t.Fatalf("ConfigHistory(0) returned %d versions (error: %v), want MaxConfigVersions", len(all), err)
	}
	var oldest []uint64
	for _, c := range all[len(all)-5:] {
		oldest = append(oldest, c.Rev)
	}
	if got := fmt.Sprint(oldest); got != "[105 20 19 10 9]" {
		t.Errorf("oldest retained versions = %s, want [105 20 19 10 9]", got)
	}
}
