package backup

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// RestoreOptions configures [PlanRestore].
type RestoreOptions struct {
	// Now is the current time, used to decide which silences have expired.
	Now time.Time
	// IsAncestor is the result of [IsAncestor].
	IsAncestor bool
	// Tokens enables restoring API tokens that have been deleted since the backup.
	Tokens bool
	// Name identifies the backup in the comment of a restored configuration, usually by its time.
	Name string
	// Author is recorded as the author of a restored configuration.
	Author string
}

// Plan holds the commands of a restore, and a summary of their effect.
type Plan struct {
	// Config activates the backup's configuration. It is nil if that configuration is already
	// active, or if the backup has none.
	Config *command.PutConfig
	// ConfigFrom is the version number that Config had in the backup.
	ConfigFrom uint64
	// Commands holds all other changes.
	Commands []command.Command
	Created  int // number of silences to recreate
	Changed  int // number of silences to revert
	Expired  int // number of silences to expire because the backup lacks them
	Doubted  int // number of ledger entries to put in doubt
	// Overrides is the number of overrides to recreate.
	Overrides int
	// Ended holds the IDs of the silences that end, by expiry or by reverting to an ended state.
	Ended []string
	// Settings describes each changed setting. Tokens names the restored API tokens.
	Settings []string
	Tokens   []string
}

// Empty reports whether there is nothing to change.
func (p *Plan) Empty() bool { return p.Config == nil && len(p.Commands) == 0 }

// PlanRestore returns the changes that make the live state match backup.
func PlanRestore(live, backup *fsm.View, o RestoreOptions) Plan {
	var p Plan
	// The ledger comes first, so that no notification is lost if the restore stops midway.
	if !o.IsAncestor {
		p.planLedger(backup)
	}
	p.planSilences(live, backup, model.MillisOf(o.Now))
	p.planRecords(live, backup, o.Tokens)
	p.planOverrides(live, backup, model.MillisOf(o.Now))
	p.planConfig(live, backup, o)
	return p
}

func (p *Plan) planConfig(live, backup *fsm.View, o RestoreOptions) {
	saved, current := backup.Config(), live.Config()
	if saved == nil || current != nil && current.Sum() == saved.Sum() {
		return
	}
	var base uint64
	if current != nil {
		base = current.Rev
	}
	v := *saved.Texts()
	v.Author, v.Comment = o.Author, fmt.Sprintf("version %d of the backup of %s", saved.Rev, o.Name)
	p.ConfigFrom = saved.Rev
	p.Config = &command.PutConfig{Seed: current == nil, BaseRev: base, Version: v}
	// Use a deterministic token, so that a retried restore is recognized as the same proposal.
	sum := sha256.Sum256(fmt.Appendf(nil, "restore %d %x %x", base, v.SHA256, live.Cluster()))
	copy(p.Config.Token[:], sum[:])
}

func (p *Plan) planSilences(live, backup *fsm.View, now model.Millis) {
	for s := range backup.Silences() {
		current, exists := live.Silence(s.ID)
		switch {
		case exists && fsm.SameSilence(current, s):
		case exists && current.IsOver(now) && s.IsOver(now):
		case exists:
			p.putSilence(s, current.Rev)
			p.Changed++
			if s.IsOver(now) {
				p.Ended = append(p.Ended, s.ID)
			}
		case !s.IsOver(now):
			p.putSilence(s, 0)
			p.Created++
		}
	}
	for s := range live.Silences() {
		if _, exists := backup.Silence(s.ID); !exists && !s.IsOver(now) {
			p.Commands = append(p.Commands, command.ExpireSilence{ID: s.ID, At: now})
			p.Expired++
			p.Ended = append(p.Ended, s.ID)
		}
	}
}

func (p *Plan) putSilence(s *model.Silence, base uint64) {
	c := *s
	c.Rev = 0
	p.Commands = append(p.Commands, command.PutSilence{Silence: c, BaseRev: base})
}

func (p *Plan) planRecords(live, backup *fsm.View, tokens bool) {
	for saved := range backup.Records(model.RecordBackup) {
		current, _ := live.Record(saved.Kind, saved.Name)
		p.planSchedule(current, saved)
	}
	for current := range live.Records(model.RecordBackup) {
		if _, exists := backup.Record(current.Kind, current.Name); !exists {
			p.planSchedule(current, model.Record{Kind: current.Kind, Name: current.Name})
		}
	}
	if !tokens {
		return
	}
	for saved := range backup.Records(model.RecordAPIToken) {
		if _, exists := live.Record(model.RecordAPIToken, saved.Name); !exists {
			p.Commands = append(p.Commands, command.PutRecord{Record: saved.Kind, Name: saved.Name, Body: saved.Body})
			p.Tokens = append(p.Tokens, saved.Name)
		}
	}
}

// planSchedule restores the backup schedule. An encrypted schedule stays on and keeps its recipients, because
// the backup may have none, or keys that were replaced since. A missing record has no body.
func (p *Plan) planSchedule(current, saved model.Record) {
	if bytes.Equal(current.Body, saved.Body) {
		return
	}
	now, then := ScheduleOf(current), ScheduleOf(saved)
	result, body := "the backup's applies", saved.Body
	switch {
	case now.EverySeconds <= 0 || len(now.Recipients) == 0:
	case then.EverySeconds <= 0:
		result, body = "the current one stays, because it is encrypted", current.Body
	default:
		merged := then
		merged.Recipients = now.Recipients
		result += ", but with the current encryption"
		body, _ = json.Marshal(merged) // never fails
	}
	p.Settings = append(p.Settings, fmt.Sprintf("backup schedule: %s (current: %s; in the backup: %s)",
		result, now.Describe(), then.Describe()))
	if body == nil {
		p.Commands = append(p.Commands, command.DropRecord{Record: saved.Kind, Name: saved.Name, BaseRev: model.AnyRev})
	} else if !bytes.Equal(body, current.Body) {
		p.Commands = append(p.Commands, command.PutRecord{Record: saved.Kind, Name: saved.Name, BaseRev: model.AnyRev, Body: body})
	}
}

// planOverrides recreates the backup's overrides that the cluster lacks and that have not ended.
// Overrides that were created or ended since the backup stay as they are, because they say who can
// be reached now.
func (p *Plan) planOverrides(live, backup *fsm.View, now model.Millis) {
	for saved := range backup.Records(model.RecordOverride) {
		if _, exists := live.Record(saved.Kind, saved.Name); exists {
			continue
		}
		if o, err := model.OverrideOf(saved); err == nil && !o.IsOver(now) {
			p.Commands = append(p.Commands, command.PutRecord{Record: saved.Kind, Name: saved.Name, Body: saved.Body})
			p.Overrides++
		}
	}
}

// Batches splits cmds into batches that each fit in a log entry. Usually a single batch is enough,
// and the restore is then atomic.
func Batches(cmds []command.Command) [][]command.Command {
	const maxCommands, maxBytes = command.MaxCommands / 2, command.MaxBytes / 2
	var out [][]command.Command
	var batch []command.Command
	size := 0
	for _, c := range cmds {
		n := command.Size(c) + 16
		if len(batch) > 0 && (len(batch) == maxCommands || size+n > maxBytes) {
			out = append(out, batch)
			batch = nil
			size = 0
		}
		batch = append(batch, c)
		size += n
	}
	if len(batch) > 0 {
		out = append(out, batch)
	}
	return out
}

// IsAncestor reports whether the backup is an earlier state of the live cluster, rather than a
// state of another cluster, or one that a recovery has lost. It does so by checking that the backup's latest
// deliveries are also in the live history. The lookup function returns the live delivery with a
// given sequence number.
func IsAncestor(live, backup *fsm.View, latestDeliveries []model.Delivery, lookup func(seq uint64) (model.Delivery, bool)) bool {
	if !SharesPast(live, backup.Cluster()) || backup.Index() > live.Index() {
		return false
	}
	for _, delivery := range latestDeliveries {
		current, exists := lookup(delivery.Seq)
		if !exists || !bytes.Equal(wire.Encode(&current), wire.Encode(&delivery)) {
			return false
		}
	}
	saved, current := backup.Config(), live.Config()
	return saved == nil || current != nil && cmp.Compare(current.Rev, saved.Rev) >= 0
}

// overlayOrigin returns the pseudo node ID that identifies overlays created from this backup.
func overlayOrigin(backup *fsm.View) model.NodeID {
	return model.NodeID(fmt.Sprintf("restore:%016x", backup.StateHash()))
}

// planLedger adds the commands that merge the backup's ledger with all of its alerts in doubt.
func (p *Plan) planLedger(backup *fsm.View) {
	for e := range backup.Entries() {
		if o := doubtOverlay(e, overlayOrigin(backup)); len(o.Maybe) > 0 {
			p.Commands = append(p.Commands, command.MergeOverlay{Overlay: o})
			p.Doubted++
		}
	}
}

// doubtOverlay converts e to an overlay that asserts nothing for certain. If an alert may have been
// notified as firing, the overlay puts it in doubt.
func doubtOverlay(e *model.Entry, from model.NodeID) model.Overlay {
	maybe := e.Must.Union(e.Maybe)
	if e.Claim != nil {
		maybe = maybe.Union(e.Claim.Firing)
	}
	return model.Overlay{
		Key: e.Key, Origin: from, Epoch: 1, Seq: 1, Stamp: e.Stamp, Data: e.Data, Maybe: maybe,
		Doubt: model.Doubt{}.With(model.CauseRestored, maybe),
	}
}

// ForNewCluster returns the first commands of a cluster that is bootstrapped from a backup. The
// commands expire all claims, put the whole ledger in doubt, and remove the old members. The second
// result is the number of ledger entries put in doubt.
func ForNewCluster(backup *fsm.View) (cmds []command.Command, doubted int) {
	for e := range backup.Claims() {
		cmds = append(cmds, command.Expire{Expiry: model.Expiry{Key: e.Key, Token: e.Claim.Token}})
	}
	for e := range backup.Entries() {
		if len(e.Must)+len(e.Maybe)+len(e.Resolved) == 0 && e.Claim == nil {
			continue
		}
		o := doubtOverlay(e, overlayOrigin(backup))
		cmds = append(cmds, command.MergeOverlay{Overlay: o})
		doubted++
	}
	var members []model.NodeID
	for n := range backup.Nodes() {
		members = append(members, n.ID)
	}
	return append(cmds, RemoveNodes(backup, members...)...), doubted
}

// ScheduleOf decodes the record of a schedule. An empty or unreadable one disables backups.
func ScheduleOf(r model.Record) (s model.BackupSchedule) {
	_ = json.Unmarshal(r.Body, &s)
	return s
}
