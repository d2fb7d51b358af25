package backup_test

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// openMachine opens a state machine on its own file. The caller must close it.
func openMachine(t *rapid.T, dir string) (*fsm.Machine, func()) {
	state, err := store.OpenState(filepath.Join(dir, "state.db"), store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	m, err := fsm.Open(fsm.Options{State: state})
	if err != nil {
		t.Fatal(err)
	}
	return m, func() { _, _ = m.Close(), state.Close() }
}

func mustApply(t *rapid.T, m *fsm.Machine, cmds ...command.Command) {
	if len(cmds) == 0 {
		return
	}
	b, err := command.Encode(command.Envelope{Stamp: model.Millis(1000 + m.View().Index()), Proposer: "n1", Commands: cmds})
	if err != nil {
		t.Fatal(err)
	}
	results, err := m.ApplyBatch([]fsm.LogEntry{{Index: m.View().Index() + 1, Term: 1, Data: b}})
	if err != nil {
		t.Fatal(err)
	}
	for i, r := range results[0] {
		if r.Code == command.CodeInvalid {
			t.Fatalf("command %d is invalid: %s", i, r.Detail)
		}
	}
}

var keys = []model.DeliveryKey{{Group: "a", Receiver: "r"}, {Group: "b", Receiver: "r"}, {Group: "c", Receiver: "r"}}

func drawAlerts(t *rapid.T, name string) model.AlertSet {
	return model.NewAlertSet(rapid.SliceOfN(rapid.Map(rapid.IntRange(1, 5), func(i int) model.AlertHash { return model.AlertHash(i) }), 0, 4).Draw(t, name)...)
}

// applyRandomCommands applies n random commands to m. Calls with different seeds use different
// tokens.
func applyRandomCommands(t *rapid.T, m *fsm.Machine, n int, seed byte) {
	for i := range n {
		tok := model.Token{seed, byte(i), 1}
		k := rapid.SampledFrom(keys).Draw(t, "key")
		s := fmt.Sprint("s", rapid.IntRange(0, 5).Draw(t, "silence"))
		switch rapid.IntRange(0, 7).Draw(t, "what") {
		case 0:
			v := model.ConfigVersion{YAML: []byte(rapid.SampledFrom([]string{"one", "two", "three"}).Draw(t, "config"))}
			v.SHA256 = v.Sum()
			mustApply(t, m, command.PutConfig{Token: tok, Version: v})
		case 1, 2:
			sil := model.Silence{ID: s, StartsAt: 1, EndsAt: model.Millis(rapid.SampledFrom([]int{100, 1e6}).Draw(t, "end")), Comment: fmt.Sprint(i)}
			if rapid.Bool().Draw(t, "repeats") {
				sil.Annotations = []model.Pair{{Name: model.SilenceRepeat, Value: "day 03:00"}}
			}
			var base uint64
			if old, ok := m.View().Silence(s); ok {
				base = old.Rev
			}
			mustApply(t, m, command.PutSilence{Silence: sil, BaseRev: base})
		case 3:
			mustApply(t, m, command.PutRecord{
				Record: rapid.SampledFrom([]model.RecordKind{model.RecordPKI, model.RecordAPIToken, model.RecordBackup}).Draw(t, "kind"),
				Name:   s, BaseRev: model.AnyRev, Body: []byte{byte(i)},
			})
		default:
			var rev, conf uint64
			if e, ok := m.View().Entry(k); ok {
				rev = e.Rev
			}
			if c := m.View().Config(); c != nil {
				conf = c.Rev
			}
			firing := drawAlerts(t, "firing")
			resolved := drawAlerts(t, "resolved").Minus(firing)
			mustApply(t, m, command.Claim{ClaimRequest: model.ClaimRequest{Key: k, Token: tok, Node: "n1", BaseRev: rev, ConfigRev: conf, Firing: firing, Resolved: resolved}})
			if rapid.Bool().Draw(t, "settle") {
				mustApply(t, m, command.Settle{Settlement: model.Settlement{
					Key: k, Token: tok, Node: "n1", Firing: firing, Resolved: resolved,
					Delivery: model.Delivery{ID: tok.String(), Outcome: model.OutcomeSent},
				}})
			} else if rapid.Bool().Draw(t, "expire") {
				mustApply(t, m, command.Expire{Expiry: model.Expiry{Key: k, Token: tok}})
			}
		}
	}
}

func bootstrap(t *rapid.T, m *fsm.Machine, cluster model.ClusterID) {
	mustApply(t, m, command.BootstrapCluster{ID: cluster}, command.PutNode{Node: model.Node{ID: "n1"}})
}

// backUpAndRestore makes a backup of m and restores it on target.
func backUpAndRestore(t *rapid.T, m, target *fsm.Machine) {
	s, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	var file bytes.Buffer
	if _, err := backup.Write(&file, s, backup.Origin{}); err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Check(bytes.NewReader(file.Bytes()), backup.Key{}); err != nil {
		t.Fatal(err)
	}
	_, err = backup.Read(&file, backup.Key{}, func(_ backup.Manifest, state io.Reader) error { return target.Restore(state) })
	if err != nil {
		t.Fatal(err)
	}
}

func snapshotBytes(t *rapid.T, m *fsm.Machine) []byte {
	s, err := m.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// For any history, restoring a backup gives an identical state, including its index and hash.
func TestRoundTrip(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(t *rapid.T) {
		n++
		m, closeMachine := openMachine(t, filepath.Join(dir, fmt.Sprint(n, "a")))
		defer closeMachine()
		bootstrap(t, m, "c1")
		applyRandomCommands(t, m, rapid.IntRange(0, 25).Draw(t, "n"), 1)
		again, closeMachine := openMachine(t, filepath.Join(dir, fmt.Sprint(n, "b")))
		defer closeMachine()
		backUpAndRestore(t, m, again)
		if m.View().StateHash() != again.View().StateHash() || !bytes.Equal(snapshotBytes(t, m), snapshotBytes(t, again)) {
			t.Fatal("the restored state differs from the state that was backed up")
		}
	})
}

// After a restore, the cluster has the backup's configuration and silences, but keeps its own ID,
// nodes, CA and history. Alerts from the ledger of another cluster are in doubt, never certain. A
// second restore has nothing to do.
func TestRestoreOnARunningCluster(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(t *rapid.T) {
		n++
		m, closeMachine := openMachine(t, filepath.Join(dir, fmt.Sprint(n, "a")))
		defer closeMachine()
		saved, closeMachine := openMachine(t, filepath.Join(dir, fmt.Sprint(n, "b")))
		defer closeMachine()
		bootstrap(t, m, "c1")
		applyRandomCommands(t, m, rapid.IntRange(0, 20).Draw(t, "before"), 1)
		foreign := rapid.Bool().Draw(t, "foreign")
		if foreign {
			bootstrap(t, saved, "c2")
			applyRandomCommands(t, saved, rapid.IntRange(0, 20).Draw(t, "there"), 2)
		} else {
			backUpAndRestore(t, m, saved)
		}
		applyRandomCommands(t, m, rapid.IntRange(0, 20).Draw(t, "after"), 3)
		isAncestor := backup.IsAncestor(m.View(), saved.View(), newestDeliveries(t, saved), func(seq uint64) (model.Delivery, bool) {
			for _, d := range newestDeliveries(t, m) {
				if d.Seq == seq {
					return d, true
				}
			}
			return model.Delivery{}, false
		})
		if isAncestor == foreign {
			t.Fatalf("IsAncestor = %v for a backup with foreign = %v", isAncestor, foreign)
		}
		before := m.View()
		o := backup.RestoreOptions{Now: time.UnixMilli(2000), IsAncestor: isAncestor, Name: "then"}
		p := backup.PlanRestore(before, saved.View(), o)
		cmds := p.Commands
		if p.Config != nil {
			cmds = append(cmds, *p.Config)
		}
		for _, batch := range backup.Batches(cmds) {
			mustApply(t, m, batch...)
		}
		after := m.View()
		checkRestored(t, before, after, saved.View(), isAncestor)
		o.Now = time.UnixMilli(2001) // the silences that the restore expired at 2000 have now ended
		if again := backup.PlanRestore(after, saved.View(), o); isAncestor && !again.Empty() {
			t.Fatalf("a second restore would change %+v", again)
		}
		for _, batch := range backup.Batches(cmds) {
			mustApply(t, m, batch...) // repeated, as after an unknown outcome
		}
		checkRestored(t, before, m.View(), saved.View(), isAncestor)
	})
}

// checkRestored checks the state after a restore against the state before it and against the
// backup.
func checkRestored(t *rapid.T, before, after, backup *fsm.View, isAncestor bool) {
	if inBackup := backup.Config(); inBackup != nil && (after.Config().Sum() != inBackup.Sum() || before.Config() != nil && after.Config().Rev < before.Config().Rev) {
		t.Fatalf("active configuration is version %d with text %s, want the backup's text and no lower version than before", after.Config().Rev, after.Config().YAML)
	}
	for _, v := range [][2]*fsm.View{{backup, after}, {after, backup}} {
		for s := range v[0].Silences() {
			counterpart, ok := v[1].Silence(s.ID)
			if live := !s.IsOver(2001); live && (!ok || counterpart.Comment != s.Comment || counterpart.EndsAt != s.EndsAt) {
				t.Fatalf("silence %s differs between the backup and the restored state: %+v, %+v", s.ID, s, counterpart)
			}
		}
	}
	if after.Cluster() != "c1" {
		t.Fatalf("cluster ID = %s, want c1", after.Cluster())
	}
	for r := range before.Records(model.RecordPKI) {
		if restored, _ := after.Record(model.RecordPKI, r.Name); !bytes.Equal(restored.Body, r.Body) {
			t.Fatal("the restore changed the CA")
		}
	}
	for _, k := range keys {
		inBackup, _ := backup.Entry(k)
		restored, exists := after.Entry(k)
		old, existed := before.Entry(k)
		switch {
		case isAncestor && existed && restored.Rev != old.Rev:
			t.Fatalf("ledger entry %v changed, although the backup is an earlier state of this cluster", k)
		case !isAncestor && inBackup != nil && exists && len(inBackup.Must)+len(inBackup.Maybe) > 0:
			if all := restored.Must.Union(restored.Maybe); len(restored.Must) > 0 || len(inBackup.Must.Minus(all)) > 0 || existed && len(old.Must.Minus(all)) > 0 {
				t.Fatalf("ledger entry %v has must %v and maybe %v, want no must, and the backup's %v and the old must in maybe (old entry: %+v)", k, restored.Must, restored.Maybe, inBackup.Must, old)
			}
		}
	}
}

func newestDeliveries(t *rapid.T, m *fsm.Machine) []model.Delivery {
	deliveries, err := m.History(model.HistoryQuery{Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	return deliveries
}

// A cluster that is bootstrapped from a backup has its whole ledger in doubt, no claims, and none
// of the old members.
func TestForNewCluster(t *testing.T) {
	dir := t.TempDir()
	n := 0
	rapid.Check(t, func(t *rapid.T) {
		n++
		m, closeMachine := openMachine(t, filepath.Join(dir, fmt.Sprint(n)))
		defer closeMachine()
		bootstrap(t, m, "c1")
		applyRandomCommands(t, m, rapid.IntRange(0, 25).Draw(t, "n"), 1)
		before := m.View()
		cmds, _ := backup.ForNewCluster(before)
		for _, batch := range backup.Batches(cmds) {
			mustApply(t, m, batch...)
		}
		after := m.View()
		for e := range before.Entries() {
			restored, ok := after.Entry(e.Key)
			if !ok || restored.Claim != nil || len(restored.Must)+len(restored.Resolved) > 0 || len(e.Must.Union(e.Maybe).Minus(restored.Maybe)) > 0 ||
				e.Claim != nil && len(e.Claim.Firing.Minus(restored.Maybe)) > 0 {
				t.Fatalf("ledger entry %v was %+v and is %+v, want no claim and all firing alerts in doubt", e.Key, e, restored)
			}
		}
		for n := range after.Nodes() {
			t.Fatalf("old member %s was not removed", n.ID)
		}
	})
}

func TestRestoreOfDeletedRecords(t *testing.T) {
	for name, c := range map[string]struct {
		kind         model.RecordKind
		options      backup.RestoreOptions
		wantRestored bool
	}{
		"backup schedule":           {model.RecordBackup, backup.RestoreOptions{}, true},
		"revoked token":             {model.RecordAPIToken, backup.RestoreOptions{}, false},
		"revoked token, on request": {model.RecordAPIToken, backup.RestoreOptions{Tokens: true}, true},
	} {
		t.Run(name, func(t *testing.T) {
			live, saved := populatedMachine(t), populatedMachine(t)
			apply(t, saved, command.PutRecord{Record: c.kind, Name: "a", Body: []byte("{}")})
			for _, cmd := range backup.PlanRestore(live.View(), saved.View(), c.options).Commands {
				apply(t, live, cmd)
			}
			if _, restored := live.View().Record(c.kind, "a"); restored != c.wantRestored {
				t.Errorf("restored = %v, want %v", restored, c.wantRestored)
			}
		})
	}
}

func TestRestoreOfOverrides(t *testing.T) {
	live, saved := populatedMachine(t), populatedMachine(t)
	record := func(o model.Override) command.PutRecord {
		return command.PutRecord{Record: model.RecordOverride, Name: o.ID, Body: o.Record().Body}
	}
	apply(t, saved, record(model.Override{ID: "missing", Until: 3000}))
	apply(t, saved, record(model.Override{ID: "over", Until: 1000}))
	apply(t, saved, record(model.Override{ID: "ended since", Until: 3000}))
	apply(t, live, record(model.Override{ID: "ended since", Until: 1500, EndedBy: "ann"}))
	apply(t, live, record(model.Override{ID: "newer", Until: 3000}))

	plan := backup.PlanRestore(live.View(), saved.View(), backup.RestoreOptions{Now: time.UnixMilli(2000), IsAncestor: true})
	for _, cmd := range plan.Commands {
		apply(t, live, cmd)
	}
	if plan.Overrides != 1 {
		t.Errorf("the plan has %d overrides, want 1", plan.Overrides)
	}
	for id, want := range map[string]bool{"missing": true, "over": false, "ended since": false, "newer": true} {
		r, exists := live.View().Record(model.RecordOverride, id)
		o, err := model.OverrideOf(r)
		if got := exists && err == nil && !o.IsOver(2000); got != want {
			t.Errorf("override %q is in effect: %v, want %v", id, got, want)
		}
	}
}

func TestRestoreKeepsEncryption(t *testing.T) {
	const (
		plain     = `{"every_seconds":60,"keep":1,"dir":"old"}`
		oldKey    = `{"every_seconds":60,"keep":1,"dir":"old","recipients":["age1old"]}`
		encrypted = `{"every_seconds":3600,"keep":24,"dir":"new","recipients":["age1new"]}`
		merged    = `{"every_seconds":60,"keep":1,"dir":"old","recipients":["age1new"]}`
	)
	for name, c := range map[string]struct{ live, saved, want string }{
		"from before the encryption": {encrypted, plain, merged},
		"with a replaced key":        {encrypted, oldKey, merged},
		"from before the schedule":   {encrypted, "", encrypted},
		"with the schedule off":      {encrypted, `{"every_seconds":0}`, encrypted},
		"repeated":                   {merged, plain, merged},
		"turns encryption on":        {plain, encrypted, encrypted},
		"removes a plain schedule":   {plain, "", ""},
	} {
		live, saved := populatedMachine(t), populatedMachine(t)
		apply(t, live, command.PutRecord{Record: model.RecordBackup, Name: "schedule", Body: []byte(c.live)})
		if c.saved != "" {
			apply(t, saved, command.PutRecord{Record: model.RecordBackup, Name: "schedule", Body: []byte(c.saved)})
		}
		plan := backup.PlanRestore(live.View(), saved.View(), backup.RestoreOptions{IsAncestor: true})
		for _, cmd := range plan.Commands {
			apply(t, live, cmd)
		}
		if got, _ := live.View().Record(model.RecordBackup, "schedule"); string(got.Body) != c.want || plan.Empty() != (c.live == c.want) {
			t.Errorf("%s: the schedule is %s after %d commands, want %s", name, got.Body, len(plan.Commands), c.want)
		}
		for _, body := range []string{c.live, c.saved} {
			if want := backup.ScheduleOf(model.Record{Body: []byte(body)}).Describe(); len(plan.Settings) != 1 || !strings.Contains(plan.Settings[0], want) {
				t.Errorf("%s: the preview is %q, want %q in it", name, plan.Settings, want)
			}
		}
	}
}
