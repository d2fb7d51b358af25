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
	is := func(what string, got command.Result, code command.Code, rev uint64) {
		t.Helper()
		if got.Code != code || got.Rev != rev {
			t.Errorf("%s: %v of version %d, want %v of %d", what, got.Code, got.Rev, code, rev)
		}
	}
	put := func(stamp model.Millis, text, tok string, change func(*command.PutConfig)) command.Result {
		c := configOf(text, tok)
		if change != nil {
			change(&c)
		}
		return r.do(stamp, c)[0]
	}
	if r.View().Config() != nil {
		t.Error("there is a configuration before the first")
	}
	seed := func(c *command.PutConfig) { c.Seed = true }
	base := func(rev uint64) func(*command.PutConfig) { return func(c *command.PutConfig) { c.BaseRev = rev } }
	is("a base that is not there", put(1, "x", "t0", base(1)), command.CodeConflict, 0)
	is("the seed", put(10, "one", "t1", seed), command.CodeOK, 1)
	is("the seed of another node", put(11, "one", "t2", seed), command.CodeConflict, 1)
	is("the seed again", put(12, "one", "t1", seed), command.CodeOK, 1)
	is("whatever is there", put(20, "two", "t3", nil), command.CodeOK, 2)
	is("on an old base", put(30, "three", "t4", base(1)), command.CodeConflict, 2)
	is("on the right base", put(40, "three", "t4", base(2)), command.CodeOK, 3)
	is("the same proposal again", put(50, "three", "t4", base(2)), command.CodeOK, 3)
	is("an older proposal again", put(50, "two", "t3", nil), command.CodeOK, 2)
	is("a wrong checksum", put(60, "four", "t5", func(c *command.PutConfig) { c.Version.SHA256[0]++ }), command.CodeInvalid, 3)
	is("the same text again", put(70, "three", "t6", nil), command.CodeOK, 4)
	if c := r.View().Config(); c.Rev != 4 || c.Stamp != 70 || string(c.YAML) != "three" || c.Token != token("t6") {
		t.Errorf("active is %+v", c)
	}
	c, err := r.ConfigVersion(2)
	if err != nil || string(c.YAML) != "two" || c.Stamp != 20 || c.Author != "ann" {
		t.Errorf("version 2 is %+v, %v", c, err)
	}
}

func TestConfigHistoryIsBounded(t *testing.T) {
	r := newReplica(t)
	for i := range fsm.MaxConfigVersions + 5 {
		r.ok(1, configOf(fmt.Sprint(i), fmt.Sprint("t", i)))
	}
	all, err := r.ConfigHistory(0)
	if err != nil || len(all) != fsm.MaxConfigVersions || all[0].Rev != 105 || all[99].Rev != 6 {
		t.Fatalf("%d versions are kept, %v", len(all), err)
	}
	some, err := r.ConfigHistory(3)
	if err != nil || len(some) != 3 || some[2].Rev != 103 {
		t.Errorf("of three there are %d, %v", len(some), err)
	}
	if c, err := r.ConfigVersion(5); c != nil || err != nil {
		t.Errorf("a version that was dropped is %v, %v", c, err)
	}
	if got := r.ok(1, configOf("6", "t6")); got.Rev != 7 {
		t.Errorf("a proposal that is still known made version %d", got.Rev)
	}
}

func TestConfigHistoryKeepsTheLastVersionsOfEachFile(t *testing.T) {
	r := newReplica(t)
	for rev := 1; rev <= 2*fsm.MaxConfigVersions; rev++ {
		put := configOf(fmt.Sprint("main ", rev >= 10), fmt.Sprint("t", rev))
		put.Version.Teams = []model.ConfigFile{{Name: "busy", Text: fmt.Append(nil, rev)}}
		if rev < 20 {
			put.Version.Teams = append(put.Version.Teams, model.ConfigFile{Name: "removed", Text: []byte("x")})
		}
		put.Version.SHA256 = put.Version.Sum()
		r.ok(1, put)
	}
	all, err := r.ConfigHistory(0)
	if err != nil || len(all) != fsm.MaxConfigVersions {
		t.Fatalf("%d versions are kept, %v", len(all), err)
	}
	var oldest []uint64
	for _, c := range all[len(all)-5:] {
		oldest = append(oldest, c.Rev)
	}
	if got := fmt.Sprint(oldest); got != "[105 20 19 10 9]" {
		t.Errorf("the oldest versions are %s", got)
	}
}
