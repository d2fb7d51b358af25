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

// RestoreOptions configures [PlanRestore].
type RestoreOptions struct {
	// Now determines which silences have expired.
	Now time.Time
	// IsAncestor is the result of [IsAncestor].
	SameLine bool
	// Tokens also restores API tokens that no longer exist.
	Tokens bool
	// Name identifies the backup in the comment of a restored configuration, usually by its time.
	Name string
	// Author is recorded as the author of a restored configuration.
	Author string
}

// Plan holds the commands of a restore, and a summary of their effect.
type Plan struct {
	// Config activates the backup's configuration. It is nil if that is already active, or the
	// backup has none.
	Config *command.PutConfig
	// ConfigFrom is that configuration's version number in the backup.
	ConfigFrom uint64
	// Commands holds all other changes.
	Commands []command.Command
	Created  int // silences that are recreated
	Changed  int // silences that are reverted
	Expired  int // silences that are expired because the backup lacks them
	Doubted  int // ledger entries that are put in doubt
	// Settings describes each changed setting. Tokens names the restored API tokens.
	Settings []string
	Tokens   []string
}

// Empty reports whether there is nothing to change.
func (p *Plan) Empty() bool { return p.Config == nil && len(p.Commands) == 0 }

// PlanRestore returns the changes that make the live state match backup.
func PlanRestore(living, backup *fsm.View, o RestoreOptions) Plan {
	var p Plan
	// The ledger comes first, so that no notification is lost if the restore stops midway.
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
	// Derive the token, so that a repeated restore is recognized as the same proposal.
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

// settings lists the kinds of record that a restore brings back, with their display names.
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

// Batches splits cmds into batches that each fit in a log entry. There is usually only one, which
// makes the restore atomic.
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

// IsAncestor reports whether backup is an earlier state of live, rather than of another cluster or
// incarnation. It compares their delivery histories: newest holds the backup's newest entries, and
// find looks up an entry in the live history.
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

// overlayOrigin returns the origin of the overlays that restore backup.
func origin(backup *fsm.View) model.NodeID {
	return model.NodeID(fmt.Sprintf("restore:%016x", backup.StateHash()))
}

// planLedger merges the backup's ledger as being in doubt.
func (p *Plan) doubt(backup *fsm.View) {
	for e := range backup.Entries() {
		if o := doubtful(e, origin(backup)); len(o.Maybe) > 0 {
			p.Commands = append(p.Commands, command.MergeOverlay{Overlay: o})
			p.Doubted++
		}
	}
}

// doubtOverlay returns e as an overlay in which every alert that may have been notified as firing
// is in doubt.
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

// ForNewCluster returns the first commands of a cluster that is bootstrapped from backup. They
// expire all claims, put the whole ledger in doubt, and remove the old members. doubted is the
// number of affected entries.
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
