package join

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/loop"
	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/service/silences"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	rules "tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

const (
	// importRetryInterval is the time between attempts to import.
	importRetryInterval = time.Second
	// importLogInterval is the minimum time between warnings about a failing import.
	importLogInterval = time.Minute
	// maxRefusedImports limits the refused items that are reported individually.
	maxRefusedImports = 100
)

// A joining node imports three things: silences, timed records (acknowledgements and overrides) and
// the ledger. It never imports claims or members. Only an automatic join imports tokens or the
// configuration; see import_settings.go.
//
// The previous cluster may have let anyone create silences, and a move must not become a way around
// the new cluster's access policy. Silences and timed records are therefore imported
// with the permissions of an API token of the new cluster. Without such a token, they are imported
// with the permissions of an anonymous request. No permission is needed if the clusters share a past or
// were joined automatically, and the previous one had a closed API or the same tocsin.yml.

// The values of model.RefusedImport.Kind.
const (
	kindSilence      = "silence"
	kindAck          = "acknowledgement"
	kindOverride     = "override"
	kindNotification = "notification"
	kindConfig       = "configuration"
	kindData         = "data"
)

// recordKinds holds the value of model.RefusedImport.Kind for each timed record.
var recordKinds = map[model.RecordKind]string{model.RecordAck: kindAck, model.RecordOverride: kindOverride}

const (
	// importTimeout limits one attempt to import.
	importTimeout = time.Minute
	// claimWaitTimeout is how long the import waits if a ledger entry to be imported is claimed. It
	// is a little longer than the lifetime of a claim. claimPollInterval is how often the import
	// checks the claims.
	claimWaitTimeout  = 12 * time.Second
	claimPollInterval = 100 * time.Millisecond
)

// importAttempt is one attempt to import the data of a previous cluster. Attempts are idempotent.
type importAttempt struct {
	opts     *Options
	previous *previousCluster
	ancestry ancestry
	// trusted is set if the writes need no permission.
	trusted bool
	report  model.JoinImport
}

// importAll imports the previous cluster's data and records the join as done.
func (j *Joiner) importAll(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	previous := j.state.previous.Load()
	if datadir.IsUnwritable(previous.err) { // reading replays the old log, which needs a working disk
		previous = j.state.readPrevious()
		if datadir.IsUnwritable(previous.err) {
			return previous.err
		}
	}
	// Catch up even though the node is ready. It may have become ready without a leader, and the
	// import must use the current access policy.
	if err := j.opts.Raft.CatchUp(ctx); err != nil {
		return err
	}
	v := j.opts.Machine.View()
	if err := j.opts.WaitLoaded(ctx, max(1, model.RevOf(v.Config()))); err != nil && ctx.Err() != nil {
		return err
	}
	im := importAttempt{
		opts: &j.opts, previous: previous, ancestry: ancestryOf(previous.state, v),
		report: model.JoinImport{Cluster: v.Cluster(), At: model.At(j.opts.Cluster.Now()), KeptIn: previous.dir},
	}
	if j.state.current().Automatic {
		if err := im.importSettings(ctx); err != nil {
			return err
		}
	}
	im.trusted = (j.state.current().Automatic || im.ancestry.isShared()) && im.wereWritesAuthorized(ctx)
	active, old := j.opts.Machine.View().Config(), j.state.PreviousConfig()
	im.report.ConfigVersion = model.RevOf(active)
	im.report.ConfigChanged = old != nil && active != nil && old.Sum() != active.Sum()
	if im.report.ConfigChanged {
		im.reportAccessEffects(ctx, old, active)
	}
	if previous.err != nil {
		im.refuse(model.RefusedImport{Kind: kindData, ID: previous.dir}, previous.err)
	}
	if err := im.importWrites(ctx, j.state.current().ImportToken, func(string) bool { return true }); err != nil {
		return err
	}
	if err := im.importLedger(ctx, config.SameReceivers(old, active)); err != nil {
		return err
	}
	if err := j.recordImport(im.report); err != nil {
		return err
	}
	r := &im.report
	j.opts.Logger.Info("Joined cluster",
		"cluster", r.Cluster, "silences", r.Silences, "acknowledgements", r.Acks, "notifications", r.Notifications,
		"refused", len(r.Refused), "config_version", r.ConfigVersion, "config_changed", r.ConfigChanged, "kept_in", r.KeptIn)
	return nil
}

// importRefused retries the silences and timed records that the last import refused.
func (j *Joiner) importRefused(ctx context.Context, last model.JoinImport, token string) error {
	ctx, cancel := context.WithTimeout(ctx, importTimeout)
	defer cancel()
	im := importAttempt{opts: &j.opts, previous: j.state.readPrevious(), report: last}
	if im.previous.err != nil {
		return im.previous.err
	}
	if err := j.opts.CatchUp(ctx); err != nil {
		return err
	}
	im.ancestry = ancestryOf(im.previous.state, j.opts.Machine.View())
	retry := make(map[string]bool)
	im.report.Refused = slices.DeleteFunc(slices.Clone(last.Refused), func(r model.RefusedImport) bool {
		retry[r.ID] = r.Kind == kindSilence || r.Kind == kindAck || r.Kind == kindOverride
		return retry[r.ID]
	})
	if err := im.importWrites(ctx, token, func(id string) bool { return retry[id] }); err != nil {
		return err
	}
	return j.recordImport(im.report)
}

func (j *Joiner) recordImport(report model.JoinImport) error {
	for _, r := range report.Refused[:min(len(report.Refused), maxRefusedImports)] {
		j.opts.Logger.Warn("Import refused", "kind", r.Kind, "id", r.ID, "summary", r.Summary, "reason", r.Reason)
	}
	return j.state.update(func(record *datadir.Join) {
		record.ImportToken, record.Import = "", &report
	})
}

func (im *importAttempt) refuse(item model.RefusedImport, reason error) {
	item.Reason = reason.Error()
	im.report.Refused = append(im.report.Refused, item)
}

// plannedWrite is a command that imports one silence or timed record.
type plannedWrite struct {
	item    model.RefusedImport
	command command.Signed
	// count points to the report's counter that is incremented if the cluster accepts the write.
	count *int
	// check returns an error if the caller may not make this write. The caller is already known to
	// have the operator role.
	check func(authz.Caller) error
}

// importWrites imports silences and timed records with the permissions of the given API token.
// The selected function chooses the items by ID.
func (im *importAttempt) importWrites(ctx context.Context, token string, selected func(id string) bool) error {
	caller, authErr := authz.Caller{Actor: automaticActor}, error(nil)
	if !im.trusted {
		caller, authErr = im.opts.Authorize(ctx, token)
	}
	v, now := im.opts.Machine.View(), model.MillisOf(im.opts.Cluster.Now())
	var allowed []plannedWrite
	for _, w := range slices.Concat(im.planSilences(v, now, selected), im.planRecords(v, now, selected), im.planEndings(v, now, selected)) {
		err := authErr
		if err == nil {
			err = errors.Join(w.check(caller), command.Validate(w.command.Command))
		}
		if err != nil {
			im.refuse(w.item, err)
			continue
		}
		allowed = append(allowed, w)
	}
	cmds := make([]command.Command, len(allowed))
	for i, w := range allowed {
		cmds[i] = w.command
	}
	for _, batch := range backup.Batches(cmds) {
		results, err := im.opts.Raft.ImportAs(ctx, caller.Actor, batch...)
		if err != nil {
			return err
		}
		for i, r := range results {
			switch w := allowed[i]; r.Code {
			case command.CodeOK:
				*w.count++
			case command.CodeConflict, command.CodeNotFound:
				return fmt.Errorf("%s %s changed during the import: %w", w.item.Kind, w.item.ID, model.ErrConflict)
			default:
				im.refuse(w.item, r.Err())
			}
		}
		allowed = allowed[len(batch):]
	}
	return nil
}

// planSilences plans the import of silences. Both clusters can have a silence with the same ID, if
// both imported the data of the same Alertmanager. In that case the more recently updated silence
// wins.
func (im *importAttempt) planSilences(v *fsm.View, now model.Millis, selected func(id string) bool) (writes []plannedWrite) {
	for _, s := range im.previous.silences {
		existing, exists := v.Silence(s.ID)
		if !selected(s.ID) || s.IsOver(now) && (!exists || existing.IsOver(now)) || !exists && im.ancestry.stale.Includes(s.Rev, s.UpdatedAt) {
			continue
		}
		count := &im.report.Silences
		if s.IsOver(now) {
			count = new(int) // not counted, because the import only expires the cluster's copy
		}
		if exists && (existing.UpdatedAt >= s.UpdatedAt || fsm.SameSilence(existing, s)) {
			*count++
			continue
		}
		put := command.PutSilence{Silence: *s, MaxSilences: im.opts.MaxSilences}
		put.Silence.Rev = 0
		if exists {
			put.BaseRev = existing.Rev
		}
		writes = append(writes, plannedWrite{
			item:    model.RefusedImport{Kind: kindSilence, ID: s.ID, Summary: s.MatcherText()},
			command: command.As(put, "silence.import", s.ID, silences.Describe(s)),
			count:   count,
			check: func(caller authz.Caller) error {
				if err := caller.AuthorizeSilence(s); err != nil {
					return err
				}
				return caller.AuthorizeSilence(existing)
			},
		})
	}
	return writes
}

// planRecords plans the import of timed records.
func (im *importAttempt) planRecords(v *fsm.View, now model.Millis, selected func(id string) bool) (writes []plannedWrite) {
	counts := map[model.RecordKind]*int{model.RecordAck: &im.report.Acks, model.RecordOverride: &im.report.Overrides}
	for _, r := range im.previous.records {
		l, err := model.LifetimeOf(r)
		if err != nil || !selected(r.Name) || l.IsOver(now) || im.ancestry.stale.Includes(r.Rev, r.Stamp) {
			continue
		}
		if _, exists := v.Record(r.Kind, r.Name); exists {
			*counts[r.Kind]++
			continue
		}
		writes = append(writes, plannedWrite{
			item:    model.RefusedImport{Kind: recordKinds[r.Kind], ID: r.Name, Summary: "by " + l.By},
			command: command.As(command.PutRecord{Record: r.Kind, Name: r.Name, Body: r.Body}, r.Kind.String()+".import", r.Name, "by "+l.By),
			count:   counts[r.Kind],
			check:   authorizeRecordImport,
		})
	}
	return writes
}

// authorizeRecordImport refuses a team's token. An acknowledgement holds only hashes of its alerts,
// so there is no way to check that they belong to the team.
func authorizeRecordImport(caller authz.Caller) error {
	if caller.Scope.IsRestricted() {
		return caller.Scope.Deny("a team's token cannot import acknowledgements or overrides")
	}
	return nil
}

// importLedger imports the ledger entries of the given receivers, which are configured identically
// in both clusters. Other receivers are skipped, because they may have a different destination in
// this cluster. An imported entry would then suppress a notification that the new destination has
// never received.
//
// The import repeats until nothing is left to do, because another node may be importing the same
// keys.
func (im *importAttempt) importLedger(ctx context.Context, receivers map[string]bool) error {
	entries := slices.DeleteFunc(slices.Clone(im.previous.entries), func(e model.Entry) bool { return !receivers[e.Key.Receiver] })
	startedAt := time.Now()
	tooLarge := make(map[model.DeliveryKey]bool)
	for {
		var cmds []command.Command
		claimed := false
		v, now := im.opts.Machine.View(), model.MillisOf(im.opts.Cluster.Now())
		for _, old := range entries {
			var e model.Entry
			if existing, ok := v.Entry(old.Key); ok {
				e = *existing
			}
			old.Stamp = min(old.Stamp, now) // a clock that ran ahead must not delay repeat notifications
			overlay, due := rules.Import(e, old, im.previous.state.Cluster())
			if !due || tooLarge[old.Key] {
				continue
			}
			if e.Claim != nil && time.Since(startedAt) < claimWaitTimeout {
				claimed = true // merging now would mark the notification in flight as uncertain
				continue
			}
			merge := command.MergeOverlay{Overlay: overlay}
			if err := command.Validate(merge); err != nil {
				tooLarge[old.Key] = true
				im.refuse(model.RefusedImport{Kind: kindNotification, ID: old.Key.String()}, err)
				continue
			}
			cmds = append(cmds, merge)
		}
		if len(cmds) == 0 && !claimed {
			im.report.Notifications = len(entries) - len(tooLarge)
			return nil
		}
		if err := command.ProposeInBatches(ctx, im.opts.Raft.Propose, cmds); err != nil {
			return err
		}
		if claimed && !loop.Sleep(ctx, claimPollInterval) {
			return ctx.Err()
		}
	}
}
