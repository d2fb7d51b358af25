package backup

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// RestoreOptions say how to restore.
type RestoreOptions struct {
	// Now is the wall clock, to find the silences that have expired.
	Now time.Time
	// SameLine: the backup is an earlier state of this very cluster (SameLine).
	SameLine bool
	// Tokens brings back API tokens that are not there any more.
	Tokens bool
	// Name names the backup, for the words about it: when it was made.
	Name string
	// Author is who restores.
	Author string
}

// Plan is what a restore would change.
type Plan struct {
	// Config is the version of the backup that becomes active, nil if the active
	// one says the same or the backup has none.
	Config *command.PutConfig
	// ConfigFrom is its number in the backup.
	ConfigFrom uint64
	// Commands are all other changes.
	Commands []command.Command
	Created  int // silences that come back
	Changed  int // silences that are changed back
	Expired  int // silences that the backup does not have
	Doubted  int // entries of the ledger that come in doubt
	// Settings say which settings are changed, and how: "backup schedule removed".
	Settings []string
	Tokens   []string
}

// Empty reports whether there is nothing to change.
func (p *Plan) Empty() bool { return p.Config == nil && len(p.Commands) == 0 }

// PlanRestore works out how living becomes what backup was.
func PlanRestore(living, backup *fsm.View, o RestoreOptions) Plan {
	var p Plan
	// What may page comes first: if the rest is not reached, nothing is lost.
	if !o.SameLine {
		p.doubt(backup)
	}
	p.silences(living, backup, model.MillisOf(o.Now))
	p.records(living, backup, o.Tokens)
	p.config(living, backup, o)
	return p
}

func (p *Plan) config(living, backup *fsm.View, o RestoreOptions) {
	was, is := backup.Config(), living.Config()
	if was == nil || is != nil && is.Sum() == was.Sum() {
		return
	}
	var base uint64
	if is != nil {
		base = is.Rev
	}
	v := *was.Texts()
	v.Author, v.Comment = o.Author, fmt.Sprintf("version %d of the backup of %s", was.Rev, o.Name)
	p.ConfigFrom = was.Rev
	p.Config = &command.PutConfig{BaseRev: base, Version: v}
	// The same restore, tried again, is the same proposal.
	sum := sha256.Sum256(fmt.Appendf(nil, "restore %d %x %x", base, v.SHA256, living.Cluster()))
	copy(p.Config.Token[:], sum[:])
}

func (p *Plan) silences(living, backup *fsm.View, now model.Millis) {
	for s := range backup.Silences() {
		is, there := living.Silence(s.ID)
		switch {
		case there && sameSilence(is, s):
		case there && is.IsOver(now) && s.IsOver(now):
		case there:
			p.put(s, is.Rev)
			p.Changed++
		case !s.IsOver(now):
			p.put(s, 0)
			p.Created++
		}
	}
	for s := range living.Silences() {
		if _, there := backup.Silence(s.ID); !there && !s.IsOver(now) {
			p.Commands = append(p.Commands, command.ExpireSilence{ID: s.ID, At: now})
			p.Expired++
		}
	}
}

func (p *Plan) put(s *model.Silence, base uint64) {
	c := *s
	c.Rev = 0
	p.Commands = append(p.Commands, command.PutSilence{Silence: c, BaseRev: base})
}

func sameSilence(a, b *model.Silence) bool {
	x, y := *a, *b
	x.Rev, y.Rev = 0, 0
	x.UpdatedAt, y.UpdatedAt = 0, 0
	return bytes.Equal(wire.Encode(&x), wire.Encode(&y))
}

// settings are those that a backup brings back, each with its name for people.
var settings = []struct {
	kind model.RecordKind
	name string
}{
	{model.RecordAutopilot, "removal of dead nodes (autopilot)"},
	{model.RecordBackup, "backup schedule"},
}

func (p *Plan) records(living, backup *fsm.View, tokens bool) {
	for _, s := range settings {
		for was := range backup.Records(s.kind) {
			if is, there := living.Record(s.kind, was.Name); !there || !bytes.Equal(is.Body, was.Body) {
				p.Commands = append(p.Commands, command.PutRecord{Record: s.kind, Name: was.Name, BaseRev: model.AnyRev, Body: was.Body})
				p.Settings = append(p.Settings, s.name+" as in the backup")
			}
		}
		for is := range living.Records(s.kind) {
			if _, there := backup.Record(s.kind, is.Name); !there {
				p.Commands = append(p.Commands, command.DropRecord{Record: s.kind, Name: is.Name, BaseRev: model.AnyRev})
				p.Settings = append(p.Settings, s.name+" removed: the backup has none")
			}
		}
	}
	if !tokens {
		return
	}
	for was := range backup.Records(model.RecordAPIToken) {
		if _, there := living.Record(model.RecordAPIToken, was.Name); !there {
			p.Commands = append(p.Commands, command.PutRecord{Record: was.Kind, Name: was.Name, Body: was.Body})
			p.Tokens = append(p.Tokens, was.Name)
		}
	}
}

// Batches cuts commands into such as one log entry carries. Mostly it is one,
// and then all of it is applied or nothing.
func Batches(cmds []command.Command) [][]command.Command {
	const most, bytes = command.MaxCommands / 2, command.MaxBytes / 2
	var out [][]command.Command
	var batch []command.Command
	size := 0
	for _, c := range cmds {
		n := command.Size(c) + 16
		if len(batch) > 0 && (len(batch) == most || size+n > bytes) {
			out, batch, size = append(out, batch), nil, 0
		}
		batch, size = append(batch, c), size+n
	}
	if len(batch) > 0 {
		out = append(out, batch)
	}
	return out
}

// SameLine reports whether backup is an earlier state of the very cluster that is
// living, rather than of a line of it that ended: of one that was founded again
// from a backup, say. Both know the history of what was sent; newest are the
// newest rows of the backup's, find looks a row up in the living one's.
func SameLine(living, backup *fsm.View, newest []model.Delivery, find func(seq uint64) (model.Delivery, bool)) bool {
	if living.Cluster() != backup.Cluster() || backup.Index() > living.Index() {
		return false
	}
	for _, row := range newest {
		is, there := find(row.Seq)
		if !there || !bytes.Equal(wire.Encode(&is), wire.Encode(&row)) {
			return false
		}
	}
	was, is := backup.Config(), living.Config()
	return was == nil || is != nil && cmp.Compare(is.Rev, was.Rev) >= 0
}

// origin names where overlays come from that a restore makes: from no node.
func origin(backup *fsm.View) model.NodeID {
	return model.NodeID(fmt.Sprintf("restore:%016x", backup.StateHash()))
}

// doubt brings in what receivers may have been sent by the cluster that the
// backup is of.
func (p *Plan) doubt(backup *fsm.View) {
	for e := range backup.Entries() {
		if o := doubtful(e, origin(backup)); len(o.Maybe) > 0 {
			p.Commands = append(p.Commands, command.MergeOverlay{Overlay: o})
			p.Doubted++
		}
	}
}

// doubtful is what an entry says after it is not known any more what was sent
// since: every alert that was, or may have been, notified as firing may be so still.
func doubtful(e *model.Entry, from model.NodeID) model.Overlay {
	maybe := e.Must.Union(e.Maybe)
	if e.Claim != nil {
		maybe = maybe.Union(e.Claim.Firing)
	}
	return model.Overlay{
		Key: e.Key, Origin: from, Epoch: 1, Seq: 1, Stamp: e.Stamp, Data: e.Data, Maybe: maybe,
		Doubt: model.Doubt{}.With(model.CauseRestored, maybe),
	}
}

// ForNewCluster is what a cluster begins with that is founded from a backup: the nodes of
// the old one are gone and their claims are over, and nothing that its ledger says
// is certain. It is empty for a state that has none of that. doubted is the number
// of entries that come in doubt.
func ForNewCluster(backup *fsm.View) (cmds []command.Command, doubted int) {
	for e := range backup.Claims() {
		cmds = append(cmds, command.Expire{Expiry: model.Expiry{Key: e.Key, Token: e.Claim.Token}})
	}
	for e := range backup.Entries() {
		if len(e.Must)+len(e.Maybe)+len(e.Resolved) == 0 && e.Claim == nil {
			continue
		}
		o := doubtful(e, origin(backup))
		cmds = append(cmds, command.MergeOverlay{Overlay: o})
		doubted++
	}
	for n := range backup.Nodes() {
		cmds = append(cmds, command.RemoveNode{ID: n.ID})
	}
	return cmds, doubted
}
