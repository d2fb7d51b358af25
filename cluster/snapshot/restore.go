package snapshot

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store"
)

// Restore reads a backup from r, and makes the configuration, silences and settings of the cluster
// match it; see [backup.PlanRestore]. It verifies the whole backup before it changes anything.
//
// It returns model.ErrInvalid if the backup is unusable, or belongs to another cluster and o.Force
// is not set. A restore that fails midway can be repeated.
func (s *Service) Restore(ctx context.Context, actor model.Actor, r io.Reader, o model.RestoreOptions) (model.RestoreResult, error) {
	dir, err := os.MkdirTemp(s.opts.DataDir, uploadDirPrefix+"*") // 0700
	if err != nil {
		return model.RestoreResult{}, fmt.Errorf("restore a backup: %w", err)
	}
	defer os.RemoveAll(dir)
	m, err := saveUpload(filepath.Join(dir, "backup"), r)
	if err != nil {
		return model.RestoreResult{}, explainBackupError(err)
	}
	out := model.RestoreResult{DryRun: o.DryRun, Cluster: m.Cluster, Index: m.Index, Created: m.Created}
	if err := s.opts.Proposer.CatchUp(ctx); err != nil { // the upload may have taken a long time
		return out, err
	}
	own := s.opts.Machine.View().Cluster()
	out.Foreign = m.Cluster != own
	if out.Foreign && !o.Force {
		return out, model.Errorf(model.ErrInvalid,
			"the backup belongs to cluster %[1]s, but this is cluster %[2]s: pass --force to restore its configuration and silences here anyway; "+
				"to continue as cluster %[1]s on new machines, restore it into an empty directory with --storage.path", m.Cluster, own)
	}
	saved, closeSaved, err := openBackup(dir)
	if err != nil {
		return out, explainBackupError(err)
	}
	defer closeSaved()
	err = s.restore(ctx, actor, saved, &out, o)
	return out, err
}

// uploadDirPrefix starts the name of each temporary directory that holds an uploaded backup.
const uploadDirPrefix = ".restore-"

// removeUploads removes the uploads that a crash has left in dir. They are large and contain
// secrets.
func removeUploads(dir string, log *slog.Logger) {
	uploads, _ := filepath.Glob(filepath.Join(dir, uploadDirPrefix+"*"))
	for _, f := range uploads {
		if err := os.RemoveAll(f); err != nil {
			log.Warn("Failed to remove the upload of an interrupted restore", "dir", f, "err", err)
		}
	}
}

// saveUpload writes a backup to path and verifies it.
func saveUpload(path string, r io.Reader) (backup.Manifest, error) {
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return backup.Manifest{}, err
	}
	defer f.Close()
	if _, err := io.Copy(f, r); err != nil {
		return backup.Manifest{}, err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return backup.Manifest{}, err
	}
	return backup.Check(f, backup.Key{})
}

// openBackup loads the backup in dir into a temporary state machine, and returns a function that
// closes it.
func openBackup(dir string) (*fsm.Machine, func(), error) {
	f, err := os.Open(filepath.Join(dir, "backup"))
	if err != nil {
		return nil, nil, err
	}
	defer f.Close()
	state, err := store.OpenState(filepath.Join(dir, "state.db"), store.Options{NoSync: true})
	if err != nil {
		return nil, nil, err
	}
	m, err := fsm.Open(fsm.Options{State: state})
	if err == nil {
		_, err = backup.Read(f, backup.Key{}, func(_ backup.Manifest, in io.Reader) error { return m.Restore(in) })
	}
	if err != nil {
		return nil, nil, errors.Join(err, state.Close())
	}
	return m, func() {
		_ = m.Close()
		_ = state.Close() // the file is about to be deleted
	}, nil
}

// comparedDeliveries is how many of the backup's newest history entries must exist in the cluster
// for the backup to count as an earlier state of it.
const comparedDeliveries = 20

// restore plans the restore of saved, describes the plan in out, and applies it unless o.DryRun is
// set.
func (s *Service) restore(ctx context.Context, actor model.Actor, saved *fsm.Machine, out *model.RestoreResult, o model.RestoreOptions) error {
	newest, err := saved.History(model.HistoryQuery{Limit: comparedDeliveries})
	if err != nil {
		return err
	}
	live := s.opts.Machine.View()
	same := backup.SameLine(live, saved.View(), newest, s.findDelivery)
	plan := backup.PlanRestore(live, saved.View(), backup.RestoreOptions{
		Now: s.opts.Node.Now(), SameLine: same, Tokens: o.Tokens,
		Name: out.Created.UTC().Format("2006-01-02 15:04:05 MST"), Author: actor.Name,
	})
	out.OtherIncarnation, out.ConfigFrom = !same && !out.Foreign, plan.ConfigFrom
	out.SilencesCreated, out.SilencesChanged, out.SilencesExpired = plan.Created, plan.Changed, plan.Expired
	out.Doubted, out.Settings, out.Tokens = plan.Doubted, plan.Settings, plan.Tokens
	out.Changes = len(plan.Commands)
	if plan.Config != nil {
		out.Changes++
		if err := s.opts.Configs.CheckOnAllVoters(ctx, &plan.Config.Version); err != nil {
			return err
		}
	}
	if o.DryRun || plan.Empty() {
		return nil
	}
	return s.applyPlan(ctx, actor, plan, out)
}

// applyPlan proposes the commands of plan. If they fit in one log entry, the restore is atomic.
func (s *Service) applyPlan(ctx context.Context, actor model.Actor, plan backup.Plan, out *model.RestoreResult) error {
	cmds := plan.Commands
	if plan.Config != nil {
		cmds = append(cmds, *plan.Config)
	}
	var token model.Token
	rand.Read(token[:]) // never fails
	note := command.SignedBy(actor, s.opts.Node.ID(), token, command.Note("snapshot.restore", string(out.Cluster),
		fmt.Sprintf("backup of %s at index %d, %d changes", out.Created.UTC().Format(time.RFC3339), out.Index, len(cmds))))
	batches := backup.Batches(append([]command.Command{note}, cmds...))
	for i, batch := range batches {
		results, err := s.opts.Log.Propose(ctx, batch...)
		if err == nil {
			err = command.FirstError(results)
		}
		if err != nil && i > 0 {
			return model.Errorf(model.ErrConflict, "%d of %d parts were restored, then: %v; run the same command again to continue", i, len(batches), err)
		}
		if err != nil {
			return err
		}
		if plan.Config != nil && i == len(batches)-1 {
			out.ConfigRev = results[len(results)-1].Rev
		}
	}
	if out.ConfigRev == 0 {
		return nil
	}
	return s.opts.Configs.WaitLoaded(ctx, out.ConfigRev)
}

// findDelivery returns the entry of the cluster's delivery history with sequence number seq.
func (s *Service) findDelivery(seq uint64) (model.Delivery, bool) {
	rows, err := s.opts.Machine.History(model.HistoryQuery{Before: seq + 1, Limit: 1})
	if err != nil || len(rows) == 0 || rows[0].Seq != seq {
		return model.Delivery{}, false
	}
	return rows[0], true
}

// explainBackupError adds the most likely fix to an error from reading a backup. If err has several
// causes, the first in the list wins: a backup may look corrupt only because the disk is full.
func explainBackupError(err error) error {
	for _, known := range []struct {
		reason error
		next   string
	}{
		{store.ErrDiskFull, "free up disk space under --storage.path; nothing was changed"},
		{backup.ErrTooNew, "upgrade this node first; nothing was changed"},
		{backup.ErrSealed, "run `tocsin snapshot restore` with --passphrase-file or --identity-file"},
		{backup.ErrNotArchive, "use a file created by `tocsin snapshot save`"},
		{backup.ErrDamaged, "use another backup; nothing was changed"},
	} {
		if errors.Is(err, known.reason) {
			return &model.Error{Kind: model.ErrInvalid, Message: err.Error() + ": " + known.next}
		}
	}
	return err
}
