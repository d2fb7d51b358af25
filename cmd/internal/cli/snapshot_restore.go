package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/cluster/datadir"
	"tocsin/fsm/backup"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newSnapshotRestore(r *remote) *cobra.Command {
	var key keyFlags
	var o admin.RestoreOptions
	var dir string
	var yes bool
	cmd := &cobra.Command{
		Use:   "restore FILE",
		Short: "Restore a backup to a running cluster, or start a new cluster from it",
		Long: "Restore a backup to the running cluster: its configuration becomes a new\n" +
			"version, its silences and settings are those of the backup. The cluster's nodes,\n" +
			"CA, history and audit stay, and so does what it knows of what was sent. What would\n" +
			"change is shown, and asked about; --yes goes on without a question.\n\n" +
			"With --storage.path the nodes of the backup are asked only whether they still\n" +
			"run, which is refused then: an empty data folder becomes that of the\n" +
			"first node of a cluster that goes on where the backup ends, under the same cluster\n" +
			"ID. Start that node, then the others, empty, with --cluster.peer. What was sent\n" +
			"after the backup is not known then, so firing groups are notified again.\n\n" +
			"Until a backup was read and checked to its end nothing is changed.",
		Args: between(1, 1, "the name of a file"),
	}
	key.register(cmd, false)
	fs := cmd.Flags()
	fs.BoolVar(&o.Force, "force", false, "Take a backup of another cluster. With --storage.path: although a member still runs that has no quorum, or does not say whether there is one.")
	fs.BoolVar(&yes, "yes", false, "Do not ask before a running cluster is changed.")
	fs.BoolVar(&o.DryRun, "dry-run", false, "Show what would be changed, and change nothing.")
	fs.BoolVar(&o.Tokens, "api-tokens", false, "Bring back API tokens that were removed since.")
	fs.StringVar(&dir, "storage.path", "", "Found a cluster from the backup in this empty data folder instead.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		k, m, err := r.readBackup(args[0], &key)
		if err != nil {
			return err
		}
		if dir != "" {
			return r.found(cmd.Context(), founding{dir, args[0], o.Force, o.DryRun}, k, &m)
		}
		if !yes && !o.DryRun {
			if err := r.agree(cmd, args[0], k, o); err != nil {
				return err
			}
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			got, err := r.restore(ctx, c, args[0], k, o)
			if err != nil {
				return err
			}
			return r.printRestored(&got)
		})
	}
	return cmd
}

// checkOutput refuses an --output that there is not.
func (con *console) checkOutput() error {
	if con.output != asTable && con.output != asJSON {
		return usagef("--output must be table or json, not %q", con.output)
	}
	return nil
}

// agree shows what the backup would change and asks whether it shall: silences made
// since it end, and what they kept quiet pages.
func (r *remote) agree(cmd *cobra.Command, path string, k backup.Key, o admin.RestoreOptions) error {
	o.DryRun = true
	var would admin.Restored
	err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
		would, err = r.restore(ctx, c, path, k, o)
		return err
	})
	if err != nil || would.Changes == 0 {
		return err
	}
	fmt.Fprint(r.Err, restoredText(&would))
	if would.SilencesExpired > 0 {
		fmt.Fprintf(r.Err, "silences end that were made since (%d): their alerts are notified from then on\n", would.SilencesExpired)
	}
	return r.typeYes()
}

// restore sends the backup, opened, to a node.
func (r *remote) restore(ctx context.Context, c *client.Client, path string, k backup.Key, o admin.RestoreOptions) (admin.Restored, error) {
	f, err := os.Open(path)
	if err != nil {
		return admin.Restored{}, err
	}
	defer f.Close()
	in, err := backup.Open(f, k)
	if err != nil {
		return admin.Restored{}, explainBackup(path, err)
	}
	what := "restoring the backup"
	if o.DryRun {
		what = "looking at what the backup changes"
	}
	defer r.waiting(what)()
	return c.Restore(ctx, in, o)
}

func (con *console) printRestored(got *admin.Restored) error {
	if con.output == asJSON {
		return printJSON(con.Out, got)
	}
	con.printf("%s", restoredText(got))
	return nil
}

func restoredText(d *admin.Restored) string {
	var b strings.Builder
	did := "restored"
	if d.DryRun {
		did = "would be restored"
	}
	if d.Changes == 0 {
		fmt.Fprintf(&b, "nothing to do: the cluster goes by the backup of %s already\n", when(d.Created))
		return b.String()
	}
	fmt.Fprintf(&b, "%s: the backup of %s, index %d, of cluster %s\n", did, when(d.Created), d.Index, d.Cluster)
	switch {
	case d.ConfigRev > 0:
		fmt.Fprintf(&b, "configuration: version %d of the backup is version %d now\n", d.ConfigFrom, d.ConfigRev)
	case d.ConfigFrom > 0:
		fmt.Fprintf(&b, "configuration: version %d of the backup becomes the active one\n", d.ConfigFrom)
	default:
		b.WriteString("configuration: the same\n")
	}
	fmt.Fprintf(&b, "silences: %d created, %d changed, %d ended\n", d.SilencesCreated, d.SilencesChanged, d.SilencesExpired)
	for _, s := range d.Settings {
		fmt.Fprintf(&b, "setting: %s\n", s)
	}
	if len(d.Tokens) > 0 {
		fmt.Fprintf(&b, "API tokens that are valid again: %s\n", strings.Join(d.Tokens, ", "))
	}
	if d.Foreign || d.OtherGeneration {
		fmt.Fprintf(&b, "notifications: %d groups in doubt; those that fire are notified again\n", d.Doubted)
	} else {
		b.WriteString("notification history: kept as this cluster knows it, which is more than the backup\n")
	}
	return b.String()
}

// founding is what to make of which backup.
type founding struct {
	dir, path  string
	force, dry bool
}

// found makes a data folder of a backup, unless the cluster that it is of lives:
// there would be two of one ID, and both would notify.
func (r *remote) found(ctx context.Context, o founding, k backup.Key, m *backup.Manifest) error {
	dir, path := o.dir, o.path
	if o.dry {
		return usagef("--dry-run is for a running cluster: `tocsin snapshot inspect` shows what would be in %s", dir)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	keepPrivate()
	done := r.waiting("founding the cluster")
	var got datadir.Founded
	var silent []string
	_, err = backup.Read(f, k, func(_ backup.Manifest, state io.Reader) (err error) {
		got, err = datadir.Folder{Dir: dir, By: atTheMachine(), Permit: func(id model.ClusterID, old []datadir.Member) (err error) {
			silent, err = r.refuseLiving(ctx, &datadir.NodeState{Cluster: id, Members: old}, o.force, "a machine joins it with an empty data folder and --cluster.peer; to bring it the backup, leave --storage.path out")
			return err
		}}.Found(state)
		return err
	})
	done()
	switch {
	case errors.Is(err, datadir.ErrFolderUsed):
		return fmt.Errorf("%w: give an empty folder; to bring this backup to a running cluster, leave --storage.path out", err)
	case err != nil:
		return explainBackup(path, err)
	}
	if hash := fmt.Sprintf("%016x", got.StateHash); got.Index != m.Index || hash != m.StateHash {
		return fmt.Errorf("BUG: the restored state is at index %d with hash %s, the backup at %d with %s", got.Index, hash, m.Index, m.StateHash)
	}
	if len(silent) > 0 {
		fmt.Fprintf(r.Err, "no answer from %s: make sure that they are stopped before this node is started. "+
			"Nodes that still run are a second cluster of the same ID, and both notify.\n", strings.Join(silent, ", "))
	}
	return r.printFounded(dir, &got)
}

// printFounded says what was made, and what comes next.
func (r *remote) printFounded(dir string, got *datadir.Founded) error {
	hash := fmt.Sprintf("%016x", got.StateHash)
	r.printf("founded in %s: the first node of cluster %s, which goes on after index %d, hash %s, as in the backup\n"+
		"the %d nodes of the old cluster are forgotten; %d groups are in doubt, so those that fire are notified again\n"+
		"next: start this node without --cluster.peer and without --raft.bootstrap-expect, then the others with empty data folders and --cluster.peer naming it\n",
		dir, got.Cluster, got.Index, hash, got.Nodes, got.Doubted)
	if r.output == asJSON {
		return printJSON(r.Out, struct {
			Dir       string `json:"dir"`
			Cluster   string `json:"cluster_id"`
			Node      string `json:"node_id"`
			Index     uint64 `json:"index"`
			StateHash string `json:"state_hash"`
			Doubted   int    `json:"doubted"`
			Nodes     int    `json:"nodes_forgotten"`
		}{dir, string(got.Cluster), string(got.Node), got.Index, hash, got.Doubted, got.Nodes})
	}
	return nil
}
