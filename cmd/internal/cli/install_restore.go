package cli

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/install"
	"tocsin/dispatcher/config"
	"tocsin/fsm/backup"
)

// restoreFlags holds the flags with which install takes the place of a lost machine.
type restoreFlags struct {
	unpackFlags
	archive, backup     string
	force, changeAccess bool
}

func (f *restoreFlags) register(cmd *cobra.Command) {
	f.unpackFlags.register(cmd)
	fs := cmd.Flags()
	fs.StringVar(&f.archive, "archive", "", "Archive of a node, to unpack before the node starts.")
	fs.StringVar(&f.backup, "backup", "",
		"Backup from which this node bootstraps a new cluster, after all nodes were lost. Use it on one machine only.")
	fs.BoolVar(&f.force, "force", false, "Restore the backup even if one of its nodes is running, unless that reports a quorum.")
	fs.BoolVar(&f.changeAccess, "change-access", false, "Accept a backup that opens the API.")
}

// checkedRestore is an archive and a backup that have passed all checks.
type checkedRestore struct {
	install.Restore
	backup  *backupSource
	dataDir string
}

// close removes the temporary copy of the restored data.
func (r *checkedRestore) close() {
	if r.Data != nil && r.Data.Dir != "" {
		_ = os.RemoveAll(r.Data.Dir)
	}
}

// checkRestore reads and checks the files that the flags name, and leaves m as it is. The caller must close the
// result, also after an error.
func (i *installer) checkRestore(ctx context.Context, m *install.Machine, facts install.Facts) (r checkedRestore, err error) {
	f := &i.restore
	k, err := f.key.readKey()
	if err != nil {
		return r, err
	}
	extensions, _ := config.ReadFile(filepath.Join(m.Root, installedExtensions)) // there may be none
	if f.archive != "" {
		r.Files, err = i.inspectArchive(m, f.archive, install.Account, k, &f.unpackFlags)
		if err != nil {
			return r, err
		}
		if !r.Files.FitsInstallation() {
			return r, fmt.Errorf("nothing was changed: the node of %s did not keep its flags in the regular file %s\n"+
				"Hint: with Ansible, your own unit or a link there, use `tocsin snapshot unpack`; see `tocsin help backup`", f.archive, install.EnvFile)
		}
		facts = facts.With(r.Files)
		if e, ok := r.Files.Entries.Find(installedExtensions); ok && e.Mode.IsRegular() {
			extensions = e.Content
		}
	}
	if f.backup != "" {
		r.dataDir = install.DataDirOf(facts.Env)
		err = i.checkBackup(ctx, m, extensions, k, &r)
	}
	return r, err
}

// checkBackup bootstraps a temporary directory from the backup, unless an earlier run has restored it.
func (i *installer) checkBackup(ctx context.Context, m *install.Machine, extensions []byte, k backup.Key, r *checkedRestore) (err error) {
	node := &remote{con: i.con}
	r.backup, err = node.verifyBackupWith(i.restore.backup, k)
	if err != nil {
		return err
	}
	manifest := &r.backup.manifest
	r.Data = &install.RestoredData{Backup: fmt.Sprintf("the backup of cluster %s at index %d", manifest.Cluster, manifest.Index)}
	if m.IsRestored(r.dataDir, r.Data.Backup) {
		return nil
	}
	if err := checkReplaceable(filepath.Join(m.Root, r.dataDir), manifest.Cluster); err != nil {
		return err
	}
	r.Data.Dir, err = os.MkdirTemp("", "tocsin-restore-")
	if err != nil {
		return err
	}
	o := bootstrapOptions{
		dir:          r.Data.Dir,
		force:        i.restore.force,
		changeAccess: i.restore.changeAccess,
		extensions:   extensions,
		actor:        localActor(),
	}
	if _, err := node.bootstrap(ctx, o, r.backup); err != nil {
		return fmt.Errorf("nothing was changed: %w", err)
	}
	return nil
}

// reportRestore prints what the operator must know once the plan has run.
func (i *installer) reportRestore(r *checkedRestore) {
	if r.Files != nil {
		i.warnOfUnreadableFiles(r.Files, install.Account)
	}
	if r.backup != nil && !i.dryRun && i.root == "" {
		i.con.warnOfLackingFiles(r.backup, install.ConfigFile, r.dataDir)
		i.con.printf(expectDuplicates +
			"next: create a token with `tocsin raft token create`, and install the other nodes with it, without --backup\n")
	}
}
