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

// Restore brings back what people decided, from a backup; see package backup.
func (s *Service) Restore(ctx context.Context, actor model.Actor, r io.Reader, o model.RestoreOptions) (model.RestoreResult, error) {
	dir, err := os.MkdirTemp(s.opts.DataDir, restoreFolder+"*") // 0700
	if err != nil {
		return model.RestoreResult{}, fmt.Errorf("restore a backup: %w", err)
	}
	defer os.RemoveAll(dir)
	m, err := receive(filepath.Join(dir, "backup"), r)
	if err != nil {
		return model.RestoreResult{}, badBackup(err)
	}
	out := model.RestoreResult{DryRun: o.DryRun, Cluster: m.Cluster, Index: m.Index, Created: m.Created}
	if err := s.opts.Proposer.CatchUp(ctx); err != nil { // again, because the upload may have taken long
		return out, err
	}
	own := s.opts.Machine.View().Cluster()
	out.Foreign = m.Cluster != own
	if out.Foreign && !o.Force {
		return out, &model.Error{Kind: model.ErrInvalid, Message: fmt.Sprintf(
			"the backup is of cluster %s, and this is cluster %s: to bring that configuration and those silences here all the same, give --force; "+
				"to go on as cluster %s on new machines, restore it into an empty folder with --storage.path", m.Cluster, own, m.Cluster)}
	}
	saved, done, err := openBackup(dir)
	if err != nil {
		return out, badBackup(err)
	}
	defer done()
	err = s.restore(ctx, actor, saved, &out, o)
	return out, err
}

// restoreFolder is how the folders begin that backups are received in.
const restoreFolder = ".restore-"

// clearRestores removes what a crash in the middle of a restore has left: it is as
// large as the backup, and has all its secrets.
func clearRestores(dir string, log *slog.Logger) {
	left, _ := filepath.Glob(filepath.Join(dir, restoreFolder+"*"))
	for _, f := range left {
		if err := os.RemoveAll(f); err != nil {
			log.Warn("what is left of a restore could not be removed", "folder", f, "err", err)
		}
	}
}

// receive keeps a backup that comes in and checks all of it.
func receive(path string, r io.Reader) (backup.Manifest, error) {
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

// openBackup opens the state of the backup in dir beside the living one.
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
		_ = state.Close() // nobody needs it any more
	}, nil
}

// sameLineRows is how many of the newest rows of the history are compared.
const sameLineRows = 20

func (s *Service) restore(ctx context.Context, actor model.Actor, saved *fsm.Machine, out *model.RestoreResult, o model.RestoreOptions) error {
	newest, err := saved.History(model.HistoryQuery{Limit: sameLineRows})
	if err != nil {
		return err
	}
	living := s.opts.Machine.View()
	same := backup.SameLine(living, saved.View(), newest, s.delivery)
	plan := backup.PlanRestore(living, saved.View(), backup.RestoreOptions{
		Now: s.opts.Node.Now(), SameLine: same, Tokens: o.Tokens,
		Name: out.Created.UTC().Format("2006-01-02 15:04:05 MST"), Author: actor.Name,
	})
	out.OtherGeneration, out.ConfigFrom = !same && !out.Foreign, plan.ConfigFrom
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
	return s.carryOut(ctx, actor, plan, out)
}

// carryOut proposes a plan: in one log entry where it fits, so that all of it is
// applied or nothing.
func (s *Service) carryOut(ctx context.Context, actor model.Actor, plan backup.Plan, out *model.RestoreResult) error {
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
			return &model.Error{Kind: model.ErrConflict, Message: fmt.Sprintf(
				"%d of %d parts were restored, then: %v; run the same command again, it goes on from there", i, len(batches), err)}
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

// delivery is a row of the living history.
func (s *Service) delivery(seq uint64) (model.Delivery, bool) {
	rows, err := s.opts.Machine.History(model.HistoryQuery{Before: seq + 1, Limit: 1})
	if err != nil || len(rows) == 0 || rows[0].Seq != seq {
		return model.Delivery{}, false
	}
	return rows[0], true
}

// badBackup says what is wrong with a backup, and what to do. Of an error with
// several reasons the first of the list counts: what looks damaged may be so for
// one of the others.
func badBackup(err error) error {
	for _, is := range []struct {
		reason error
		next   string
	}{
		{store.ErrDiskFull, "make room below --storage.path; nothing was changed"},
		{backup.ErrTooNew, "upgrade this node first; nothing was changed"},
		{backup.ErrSealed, "let `tocsin snapshot restore` open it, with --passphrase-file or --identity-file"},
		{backup.ErrNotArchive, "give a file that `tocsin snapshot save` made"},
		{backup.ErrDamaged, "take another backup; nothing was changed"},
	} {
		if errors.Is(err, is.reason) {
			return &model.Error{Kind: model.ErrInvalid, Message: err.Error() + ": " + is.next}
		}
	}
	return err
}
