package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/backup"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
	"tocsin/store/atomicfile"
)

func newSnapshotArchiveCmd(r *remote) *cobra.Command {
	var key keyFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "archive FILE",
		Short: "Save the files that this node needs besides a backup",
		Long: "Save this node's configuration files, secrets, certificates, flags and systemd drop-ins,\n" +
			"wherever they are. Run it as root on each node. `tocsin install --archive FILE` unpacks\n" +
			"the result on a new machine.\n\n" +
			"The archive is encrypted for the keys of `tocsin snapshot schedule`, unless you pass others.\n" +
			"The command also writes files.list beside the main file, so that `tocsin doctor` and the\n" +
			"alert TocsinArchiveOutdated can tell when to repeat it.",
		Example: "  tocsin snapshot archive $(hostname).archive",
		Args:    argsBetween(1, 1, "a file name"),
	}
	key.register(cmd, true)
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "List the files without writing anything.")
	cmd.RunE = r.run(func(ctx context.Context, c *client.Client, args []string) error {
		k, err := key.readKey()
		if err != nil {
			return err
		}
		if args[0] == standardStream {
			return usageErrorf("cannot write an archive to standard output\nHint: name a file")
		}
		if err := archiveOutput.checkPath(args[0]); err != nil {
			return err
		}
		return r.archiveNode(ctx, c, args[0], k, dryRun)
	})
	return cmd
}

func (r *remote) archiveNode(ctx context.Context, c *client.Client, out string, k backup.Key, dryRun bool) error {
	if !strings.HasPrefix(c.Address(), socketScheme) { // another node's paths would name other files here
		return fmt.Errorf("this command reads the local node's files, so it needs that node's admin socket instead of %s\n"+
			"Hint: run it as root on a running node; with your own --storage.path, add `--address unix:///DIR/admin.sock`",
			withoutPasswords(c.Address()))
	}
	began := time.Now()
	files, err := r.listFiles(ctx, c)
	if err != nil {
		return err
	}
	if err := checkListCanChange(files); err != nil {
		return err
	}
	if slices.ContainsFunc(append(files.Paths, files.List), func(path string) bool { return isSameFile(path, out) }) {
		return usageErrorf("%s is one of the files to archive\nHint: name another file", out)
	}
	if !k.Encrypts() {
		schedule, err := c.Schedule(ctx)
		if err != nil {
			return fmt.Errorf("get the key of the backup schedule: %w", err)
		}
		k.Recipients = schedule.Recipients
	}
	archive, err := nodearchive.Collect(files.Paths, files.List, files.UID)
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w\nHint: run the command with sudo", err)
	} else if err != nil {
		return err
	}
	if !dryRun {
		if err := saveArchive(out, archive, k); err != nil {
			return err
		}
		if err := (nodefiles.SavedList{File: files.List, Paths: archive.Paths(), Time: began}).Save(); err != nil {
			return fmt.Errorf("%s is saved, but the node cannot tell when it is outdated: %w", out, err)
		}
	}
	return r.con.printArchived(out, archive.Paths(), k, dryRun)
}

// checkListCanChange returns an error if root may not replace the node's list of files, or if the new list would drop
// a file that is still needed. The next archive would replace the last one that has the file.
func checkListCanChange(files apitypes.NodeFiles) error {
	if err := fileListOutput.checkPath(files.List); err != nil {
		return err
	}
	for _, path := range nodefiles.LoadList(files.List).Paths {
		if _, isUnreadable := files.Unreadable[path]; isUnreadable && !slices.Contains(files.Paths, path) {
			return fmt.Errorf("nothing was written: the last archive has %s, which the node still needs but cannot read\n"+
				"Hint: restore that file, or remove it from the configuration", path)
		}
	}
	return nil
}

func saveArchive(path string, a nodearchive.Archive, k backup.Key) error {
	var encoded bytes.Buffer
	err := a.Write(&encoded, k)
	if err == nil {
		err = atomicfile.Write(filepath.Clean(path), encoded.Bytes())
	}
	if err != nil {
		return fmt.Errorf("save the archive %s: %w", path, err)
	}
	return nil
}

func (con *console) printArchived(file string, paths []string, k backup.Key, dryRun bool) error {
	verb, protection := "saved", "not encrypted"
	if dryRun {
		verb = "would save"
	}
	switch {
	case len(k.Recipients) > 0:
		protection = "encrypted for " + strings.Join(k.Recipients, ", ")
	case k.Encrypts():
		protection = "encrypted with the passphrase"
	default:
		fmt.Fprint(con.stderr,
			"Warning: the archive holds secrets, and the backup schedule has no key to encrypt it for; pass --recipient or --passphrase-file\n")
	}
	con.printf("%s\n%s %s: %s, %s\n", nodefiles.FormatList(paths), verb, file, wording.Count(len(paths), "path"), protection)
	return con.printIfJSON(struct {
		File      string   `json:"file"`
		Paths     []string `json:"paths"`
		Encrypted bool     `json:"encrypted"`
		DryRun    bool     `json:"dry_run"`
	}{file, paths, k.Encrypts(), dryRun})
}
