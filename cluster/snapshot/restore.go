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
// It returns model.ErrInvalid if the backup is unusable. It returns the same error for a backup of
// another cluster, which only o.Force allows. A restore that fails midway can be repeated.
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
	result := model.RestoreResult{DryRun: o.DryRun, Cluster: m.Cluster, Index: m.Index, Created: m.Created}
	backupState, closeBackup, err := openBackup(dir)
	if err != nil {
		return result, explainBackupError(err)
	}
	defer closeBackup()
	if backupState.View().IsShadow() {
		return result, backup.ErrShadow
	}
	if err := s.opts.Proposer.CatchUp(ctx); err != nil { // the upload may have taken a long time
		return result, err
	}
	ownCluster := s.opts.Machine.View().Cluster()
	result.Foreign = !backup.SharesPast(s.opts.Machine.View(), m.Cluster)
	if result.Foreign && !o.Force {
		return result, model.Errorf(model.ErrInvalid,
			"the backup belongs to cluster %[1]s, but this is cluster %[2]s: pass --force to restore its configuration and silences here anyway; "+
				"to begin a new cluster from it, restore it into an empty directory with --storage.path", m.Cluster, ownCluster)
	}
	err = s.restore(ctx, actor, backupState, &result, o)
	return result, err
}

// comparedDeliveries is how many of the backup's newest history entries are compared with the
// cluster's history. If they all exist there, the backup can count as an earlier state of the
// cluster.
const comparedDeliveries = 20

// restore plans how to restore the backup in backupState, and describes the plan in result. It then
// applies the plan, unless o.DryRun is set.
func (s *Service) restore(
	ctx context.Context, actor model.Actor, backupState *fsm.Machine, result *model.RestoreResult, o model.RestoreOptions,
) error {
	newest, err := backupState.History(model.HistoryQuery{Limit: comparedDeliveries, NoRetries: true})
	if err != nil {
		return err
	}
	live := s.opts.Machine.View()
	isAncestor := backup.IsAncestor(live, backupState.View(), newest, s.findDelivery)
	plan := backup.PlanRestore(live, backupState.View(), backup.RestoreOptions{
		Now: s.opts.Node.Now(), IsAncestor: isAncestor, Tokens: o.Tokens,
		Name: result.Created.UTC().Format("2006-01-02 15:04:05 MST"), Author: actor.ConfigAuthor(o.Author),
	})
	result.Diverged, result.ConfigFrom = !isAncestor && !result.Foreign, plan.ConfigFrom
	result.SilencesCreated = plan.Created
	result.SilencesChanged = plan.Changed
	result.SilencesExpired = plan.Expired
	result.EndedSilences = plan.Ended
	result.Doubted = plan.Doubted
	result.Settings = plan.Settings
	result.Tokens = plan.Tokens
	result.Overrides, result.Changes = plan.Overrides, len(plan.Commands)
	if plan.Config != nil {
		result.Changes++
		result.Config = &plan.Config.Version
		// A dry run reports a change of the access block instead of refusing it.
		source := model.EarlierSource(o.ChangeAccess || o.DryRun)
		if err := s.opts.Configs.CheckOnAllVoters(ctx, &plan.Config.Version, source); err != nil {
			return err
		}
		result.ConfigWarnings = s.opts.Configs.Warnings(&plan.Config.Version)
		if result.AccessChange, err = s.opts.Configs.AccessChange(ctx, &plan.Config.Version); err != nil {
			return err
		}
	}
	if o.DryRun || plan.Empty() {
		return nil
	}
	return s.applyPlan(ctx, actor, plan, result)
}

// applyPlan proposes the commands of plan. If they fit in one log entry, the restore is atomic.
func (s *Service) applyPlan(ctx context.Context, actor model.Actor, plan backup.Plan, result *model.RestoreResult) error {
	cmds := plan.Commands
	if plan.Config != nil {
		cmds = append(cmds, s.opts.Configs.KeepShifts(&plan.Config.Version)...)
		cmds = append(cmds, *plan.Config)
	}
	var token model.Token
	rand.Read(token[:]) // never fails
	note := command.SignedBy(actor, s.opts.Node.ID(), token, command.Note("snapshot.restore", string(result.Cluster),
		fmt.Sprintf("backup of %s at index %d, %d changes", result.Created.UTC().Format(time.RFC3339), result.Index, len(cmds))))
	batches := backup.Batches(append([]command.Command{note}, cmds...))
	for i, batch := range batches {
		results, err := s.opts.Log.Propose(ctx, batch...)
		if err == nil {
			err = command.FirstError(results)
		}
		if err != nil && i > 0 {
			return model.Errorf(model.ErrConflict, "%d of %d parts were restored, then: %v; run the same command again to continue",
				i, len(batches), err)
		}
		if err != nil {
			return err
		}
		if plan.Config != nil && i == len(batches)-1 {
			result.ConfigRev = results[len(results)-1].Rev
		}
	}
	s.opts.Log.AnnounceCommit(ctx)
	if result.ConfigRev == 0 {
		return nil
	}
	return s.opts.Configs.WaitLoaded(ctx, result.ConfigRev)
}

// findDelivery returns the entry of the cluster's delivery history with sequence number seq.
func (s *Service) findDelivery(seq uint64) (model.Delivery, bool) {
	deliveries, err := s.opts.Machine.History(model.HistoryQuery{Before: seq + 1, Limit: 1})
	if err != nil || len(deliveries) == 0 || deliveries[0].Seq != seq {
		return model.Delivery{}, false
	}
	return deliveries[0], true
}
