package snapshot

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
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

// comparedDeliveries is how many of the backup's newest history entries must exist in the cluster
// for the backup to count as an earlier state of it.
const comparedDeliveries = 20

// restore plans how to restore the backup in backupState, and describes the plan in result. It then
// applies the plan, unless o.DryRun is set.
func (s *Service) restore(ctx context.Context, actor model.Actor, saved *fsm.Machine, out *model.RestoreResult, o model.RestoreOptions) error {
	newest, err := saved.History(model.HistoryQuery{Limit: comparedDeliveries})
	if err != nil {
		return err
	}
	live := s.opts.Machine.View()
	same := backup.IsAncestor(live, saved.View(), newest, s.findDelivery)
	plan := backup.PlanRestore(live, saved.View(), backup.RestoreOptions{
		Now: s.opts.Node.Now(), IsAncestor: same, Tokens: o.Tokens,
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
