package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/cluster/datadir"
	"tocsin/cluster/recovery"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
	"tocsin/store"
)

func newSnapshotRestoreCmd(r *remote) *cobra.Command {
	var key keyFlags
	o := model.RestoreOptions{Author: username()}
	var dir, mainFile string
	var yes bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup to a running cluster, or bootstrap a cluster from it",
		Long: "Restore a backup to the running cluster. The backup's configuration becomes a new\n" +
			"version, and its silences and settings replace the current ones. The members, key,\n" +
			"history, audit log and notification state are kept. The command shows the changes\n" +
			"and asks for confirmation unless you pass --yes. If the access block of tocsin.yml\n" +
			"would change, the command fails unless you pass --change-access.\n\n" +
			"With --storage.path, the command instead bootstraps the first node of a new cluster in\n" +
			"that directory, and moves the old cluster's data to a subdirectory. It fails if the\n" +
			"directory belongs to another cluster, or if a node listed in the backup is still running.\n" +
			"`tocsin install --backup` does the same for the service.\n" +
			"Start the restored node, then start the others with empty data directories and\n" +
			"--cluster.peer. They need a join token unless the restored node lists them too.\n" +
			"Notifications sent after the backup are unknown, so firing groups are notified again.\n\n" +
			"The whole backup is verified before anything is changed. If FILE is -, the backup is\n" +
			"read from standard input, and restoring to a running cluster requires --yes or --dry-run.",
		Args: argsBetween(1, 1, "a file name"),
	}
	key.register(cmd, false)
	fs := cmd.Flags()
	fs.BoolVar(&o.Force, "force", false,
		"Accept a backup from another cluster. With --storage.path, proceed even if a member is running, unless it reports a quorum.")
	fs.BoolVar(&yes, "yes", false, "Do not prompt for confirmation.")
	fs.BoolVar(&o.DryRun, "dry-run", false, "Show the changes without applying them.")
	fs.BoolVar(&o.Tokens, "api-tokens", false, "Also restore API tokens that were revoked after the backup.")
	fs.BoolVar(&o.ChangeAccess, "change-access", false,
		"Accept a backup whose access block differs from the active one. With --storage.path, accept a backup that opens the API.")
	fs.StringVar(&dir, "storage.path", "", "Data directory in which to bootstrap a cluster from the backup.")
	fs.StringVar(&mainFile, "config.file", "", backupConfigUsage)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		needsConfirmation := dir == "" && !yes && !o.DryRun
		if needsConfirmation && args[0] == standardStream {
			return usageErrorf("cannot ask for confirmation, because the backup is on standard input\n" +
				"Hint: pass --dry-run to see the changes, then --yes to apply them")
		}
		src, err := r.verifyBackup(args[0], &key)
		if err != nil {
			return err
		}
		if dir != "" {
			r.con.warnOfLackingFiles(src, mainFile, dir) // the restore goes ahead, because the other receivers work
			return r.bootstrapFromBackup(cmd.Context(), bootstrapOptions{
				dir:          dir,
				force:        o.Force,
				dryRun:       o.DryRun,
				changeAccess: o.ChangeAccess,
			}, src)
		}
		if needsConfirmation {
			if err := r.confirmRestore(cmd, src, o); err != nil {
				return err
			}
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			result, err := r.uploadBackup(ctx, c, src, o)
			if err != nil {
				return err
			}
			if err := r.con.printRestored(&result); err != nil || !o.DryRun || r.con.output == formatJSON {
				return err
			}
			return printEndingSilences(ctx, c, r.con.stdout, result.EndedSilences)
		})
	}
	return cmd
}

// confirmRestore shows what a restore would change and asks for confirmation. It asks because a
// restore expires the silences created after the backup, which can trigger notifications.
func (r *remote) confirmRestore(cmd *cobra.Command, src *backupSource, o model.RestoreOptions) error {
	o.DryRun = true
	var preview apitypes.Restored
	err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
		preview, err = r.uploadBackup(ctx, c, src, o)
		if err != nil || preview.Changes == 0 {
			return err
		}
		prompt := *r.con // the result alone goes to standard output
		prompt.stdout = prompt.stderr
		prompt.describeRestore(&preview)
		return printEndingSilences(ctx, c, r.con.stderr, preview.EndedSilences)
	})
	if err != nil || preview.Changes == 0 {
		return err
	}
	if preview.AccessChange != "" && !o.ChangeAccess {
		return errors.New("the backup changes the access block of tocsin.yml\nHint: to restore its access block too, pass --change-access")
	}
	if preview.SilencesExpired > 0 {
		fmt.Fprintf(r.con.stderr, "Warning: this expires %s created after the backup. The silenced alerts will be notified.\n",
			wording.Count(preview.SilencesExpired, "silence"))
	}
	return r.con.confirm()
}

// printEndingSilences lists the silences with the given IDs, starting with those that mute the most
// alerts.
func printEndingSilences(ctx context.Context, c *client.Client, w io.Writer, ids []string) error {
	if len(ids) == 0 {
		return nil
	}
	silences, err := c.Silences(ctx, nil)
	if err != nil {
		return fmt.Errorf("list the silences that would end: %w", err)
	}
	alerts, err := c.Alerts(ctx, queryAllStates(nil))
	if err != nil {
		return fmt.Errorf("count the silenced alerts: %w", err)
	}
	muted := make(map[string]int)
	for i := range alerts {
		for _, id := range alerts[i].Status.SilencedBy {
			muted[id]++
		}
	}
	silences = slices.DeleteFunc(silences, func(s client.Silence) bool { return !slices.Contains(ids, s.ID) })
	slices.SortStableFunc(silences, func(a, b client.Silence) int { return muted[b.ID] - muted[a.ID] })
	fmt.Fprint(w, "\nThese silences would end:\n")
	t := newTable(w)
	t.row("ID", "SILENCED ALERTS", "MATCHERS", "CREATED BY", "COMMENT")
	for _, s := range silences {
		t.row(s.ID, strconv.Itoa(muted[s.ID]), formatMatchers(s.Matchers), s.CreatedBy, commentWithRule(&s))
	}
	return t.flush()
}

// uploadBackup decrypts the backup and sends it to a node, which restores it.
func (r *remote) uploadBackup(ctx context.Context, c *client.Client, src *backupSource, o model.RestoreOptions) (apitypes.Restored, error) {
	f, err := src.open()
	if err != nil {
		return apitypes.Restored{}, err
	}
	defer f.Close()
	in, err := backup.Decrypt(f, src.key)
	if err != nil {
		return apitypes.Restored{}, withBackupHint(src.name, err)
	}
	message := "restoring the backup"
	if o.DryRun {
		message = "comparing the backup with the cluster"
	}
	done := r.con.startProgress(message)
	result, err := c.Restore(ctx, in, o)
	done()
	if err != nil {
		return result, r.con.printRejection(err, nil)
	}
	return result, nil
}

func (con *console) printRestored(result *apitypes.Restored) error {
	if con.output == formatJSON {
		con.printRestoreWarnings(result)
		return printJSON(con.stdout, result)
	}
	con.describeRestore(result)
	return nil
}

// describeRestore prints the changes of a restore. A preview includes the output of `config plan`.
func (con *console) describeRestore(result *apitypes.Restored) {
	con.printRestoreWarnings(result)
	con.printf("%s", formatRestoreResult(result))
	if p := result.ConfigPlan; p != nil {
		con.printf("\n")
		con.printPlan(p)
		con.printFileWarnings(p.FileWarnings, nil)
	}
}

func (con *console) printRestoreWarnings(result *apitypes.Restored) {
	for _, w := range result.ConfigWarnings {
		fmt.Fprintf(con.stderr, "Warning: %s\n", w)
	}
}

func formatRestoreResult(d *apitypes.Restored) string {
	var b strings.Builder
	verb := "restored"
	if d.DryRun {
		verb = "would be restored"
	}
	settings := ""
	for _, s := range d.Settings {
		settings += "setting: " + s + "\n"
	}
	if d.Changes == 0 {
		fmt.Fprintf(&b, "nothing to do: the cluster already matches the backup of %s\n", formatTime(d.Created))
		return b.String() + settings
	}
	fmt.Fprintf(&b, "%s: the backup of %s, index %d, of cluster %s\n", verb, formatTime(d.Created), d.Index, d.Cluster)
	switch {
	case d.ConfigRev > 0:
		fmt.Fprintf(&b, "configuration: version %d of the backup is version %d now\n", d.ConfigFrom, d.ConfigRev)
	case d.ConfigFrom > 0:
		fmt.Fprintf(&b, "configuration: version %d of the backup becomes the active one\n", d.ConfigFrom)
	default:
		b.WriteString("configuration: unchanged\n")
	}
	switch {
	case d.AccessChange != "" && d.DryRun:
		fmt.Fprintf(&b, "access block: %s (requires --change-access)\n", d.AccessChange)
	case d.AccessChange != "":
		fmt.Fprintf(&b, "access block: %s\n", d.AccessChange)
	}
	fmt.Fprintf(&b, "silences: %d created, %d changed, %d ended\n", d.SilencesCreated, d.SilencesChanged, d.SilencesExpired)
	if d.Overrides > 0 {
		fmt.Fprintf(&b, "overrides: %d created\n", d.Overrides)
	}
	b.WriteString(settings)
	if len(d.Tokens) > 0 {
		fmt.Fprintf(&b, "API tokens that are valid again: %s\n", strings.Join(d.Tokens, ", "))
	}
	if d.Foreign || d.Diverged {
		b.WriteString(expectDuplicates)
	} else {
		b.WriteString("notification history: kept, because it is newer than the backup\n")
	}
	return b.String()
}

// bootstrapOptions holds the arguments of `snapshot restore --storage.path`.
type bootstrapOptions struct {
	dir                         string
	force, dryRun, changeAccess bool
	// extensions is the text of this machine's tocsin.yml, if it has one.
	extensions []byte
	// actor is the user who ran the command.
	actor model.Actor
}

// bootstrapped describes a cluster that was bootstrapped from a backup.
type bootstrapped struct {
	recovery.Result
	anonymousRole string
}

const stopBeforeRestoreHint = "stop the node first; to restore to a running cluster, use `tocsin snapshot restore` without --storage.path"

// bootstrapFromBackup gives the data directory the state of a backup, and prints the result.
func (r *remote) bootstrapFromBackup(ctx context.Context, o bootstrapOptions, src *backupSource) error {
	o.extensions, _ = config.ReadFile(installedExtensions) // most clients have no such file
	o.actor = localActor()
	if err := checkReplaceable(o.dir, src.manifest.Cluster); err != nil {
		return err
	}
	if o.dryRun {
		return r.previewBootstrap(ctx, o, src)
	}
	result, err := r.bootstrap(ctx, o, src)
	if err != nil {
		return err
	}
	if result.KeptIn != "" {
		r.con.printf("the previous data is kept in %s\n", result.KeptIn)
	}
	return r.printBootstrapped(o.dir, result.anonymousRole, &src.manifest, &result.Result)
}

// checkReplaceable returns an error if the node in dir is running, or belongs to another cluster than a backup does.
// The backup is then the wrong one, or was restored already, and the node has everything that happened since.
func checkReplaceable(dir string, backupCluster model.ClusterID) error {
	if err := datadir.CheckStopped(dir); err != nil {
		return fmt.Errorf("nothing was changed: %w\nHint: %s", err, stopBeforeRestoreHint)
	}
	if node, err := datadir.LoadIdentity(dir); err == nil && node.Cluster != "" && node.Cluster != backupCluster {
		return fmt.Errorf("nothing was changed: %s holds a node of cluster %s, but the backup is of cluster %s\n"+
			"Hint: if you have restored it already, start the node; to replace the node's data, first run `tocsin raft reset --storage.path %s`",
			dir, node.Cluster, backupCluster, dir)
	}
	return nil
}

// previewBootstrap runs all checks of a bootstrap, in a temporary directory.
func (r *remote) previewBootstrap(ctx context.Context, o bootstrapOptions, src *backupSource) error {
	dir := o.dir
	temporary, err := os.MkdirTemp("", "tocsin-restore-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(temporary)
	o.dir = temporary
	result, err := r.bootstrap(ctx, o, src)
	if err != nil {
		return err
	}
	hasData := datadir.HasData(dir)
	if hasData {
		r.con.printf("would move the previous data to a subdirectory of %s\n", dir)
	}
	r.con.printf("would bootstrap in %s: the first node of a new cluster, from the backup of cluster %s at index %d\n",
		dir, result.Previous, src.manifest.Index)
	return r.con.printIfJSON(struct {
		Dir       string `json:"dir"`
		DryRun    bool   `json:"dry_run"`
		MovesData bool   `json:"moves_data"`
		Anonymous string `json:"anonymous_role"`
	}{dir, true, hasData, result.anonymousRole})
}

// bootstrap creates a data directory from a backup. It fails if the original cluster is still running, because
// both clusters would notify. Afterwards, the process runs as the directory's owner.
func (r *remote) bootstrap(ctx context.Context, o bootstrapOptions, src *backupSource) (result bootstrapped, err error) {
	m := &src.manifest
	f, err := src.open()
	if err != nil {
		return result, err
	}
	defer f.Close()
	restrictUmask()
	if err := switchToOwnerOf(o.dir); err != nil {
		return result, err
	}
	var unreachable []string
	permit := func(saved *fsm.View, old []recovery.Member) (err error) {
		if hash := fmt.Sprintf("%016x", saved.StateHash()); saved.Index() != m.Index || hash != m.StateHash {
			return fmt.Errorf("BUG: the restored state is at index %d with hash %s, the backup at %d with %s",
				saved.Index(), hash, m.Index, m.StateHash)
		}
		if result.anonymousRole, err = checkBootstrapAccess(ctx, saved, o.extensions, o.changeAccess); err != nil {
			return err
		}
		unreachable, err = r.checkMembersStopped(ctx, &recovery.NodeState{Cluster: saved.Cluster(), Members: old}, o.force,
			"to add this machine to that cluster, see `tocsin help nodes`; "+
				"to restore the backup to that cluster, use `tocsin snapshot restore` without --storage.path")
		return err
	}
	done := r.con.startProgress("bootstrapping the cluster")
	_, err = backup.Read(f, src.key, func(_ backup.Manifest, state io.Reader) (err error) {
		result.Result, err = recovery.DataDir{Path: o.dir, Actor: o.actor}.Bootstrap(state, permit)
		return err
	})
	done()
	switch {
	case errors.Is(err, store.ErrLocked):
		return result, fmt.Errorf("%w\nHint: %s", err, stopBeforeRestoreHint)
	case err != nil:
		return result, withBackupHint(src.name, err)
	}
	if len(unreachable) > 0 {
		fmt.Fprintf(r.con.stderr,
			"Warning: no response from the backup's nodes (%s). Make sure that they are stopped before you start this node. "+
				"Otherwise, two clusters will send notifications.\n", strings.Join(unreachable, ", "))
	}
	return result, nil
}

// printBootstrapped prints the result of bootstrapFromBackup and the next steps.
func (r *remote) printBootstrapped(dir, anonymousRole string, m *backup.Manifest, result *recovery.Result) error {
	r.con.printf("bootstrapped in %s: the first node of cluster %s, from the backup of cluster %s at index %d and hash %s\n"+
		"old members removed: %d\n"+expectDuplicates+
		"role of anonymous requests, from the backup's configuration: %s\n"+
		"next: start this node with its usual flags; then start the others with empty data directories and --cluster.peer. "+
		"Unless this node lists them too, they need a token from `tocsin raft token create`. `tocsin help backup` has the commands\n",
		dir, result.Cluster, result.Previous, m.Index, m.StateHash, result.Dropped, anonymousRole)
	return r.con.printIfJSON(struct {
		Dir string `json:"dir"`
		*recovery.Result
		Index     uint64 `json:"index"`
		StateHash string `json:"state_hash"`
		Anonymous string `json:"anonymous_role"`
	}{dir, result, m.Index, m.StateHash, anonymousRole})
}
