package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/install"
	"tocsin/cmd/internal/nodearchive"
	"tocsin/cmd/internal/nodefiles"
	"tocsin/fsm/backup"
)

// unpackFlags holds the flags of the commands that unpack a node's archive.
type unpackFlags struct {
	key                     keyFlags
	overwrite, allowMissing bool
}

func (f *unpackFlags) register(cmd *cobra.Command) {
	f.key.register(cmd, false)
	cmd.Flags().BoolVar(&f.overwrite, "overwrite", false, "Replace files that differ from those in the archive.")
	cmd.Flags().BoolVar(&f.allowMissing, "allow-missing-files", false, "Accept an archive that lacks files that its node had.")
}

func newSnapshotUnpackCmd(r *remote) *cobra.Command {
	i := &installer{con: r.con}
	var f unpackFlags
	var service string
	cmd := &cobra.Command{
		Use:   "unpack FILE",
		Short: "Unpack a node's archive for a service that is already installed",
		Long: "Unpack the result of `tocsin snapshot archive`, as `tocsin install --archive` does, but\n" +
			"install and start nothing. Use it with Ansible or your own unit, or to get a lost file back.",
		Example: "  tocsin snapshot unpack node1.archive --identity-file backup.key --user alertmanager",
		Args:    argsBetween(1, 1, "a file name"),
	}
	f.register(cmd)
	cmd.Flags().StringVar(&service, "user", install.Account, "User that the node runs as. It needs a group of the same name.")
	cmd.Flags().BoolVar(&i.dryRun, "dry-run", false, "Show the steps without running them.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		k, err := f.key.readKey()
		if err != nil {
			return err
		}
		if _, err := user.Lookup(service); err != nil {
			return usageErrorf("this machine has no user %s\nHint: name the node's user with --user, or use `tocsin install --archive`", service)
		}
		m := new(install.Machine)
		u, err := i.inspectArchive(m, args[0], service, k, &f)
		if err != nil {
			return err
		}
		if err := i.runPlan(cmd.Context(), m, u.Plan()); err != nil {
			return err
		}
		i.warnOfUnreadableFiles(u, service)
		return nil
	}
	return cmd
}

// inspectArchive reads an archive, checks it against m, and shows its paths. It changes nothing.
func (i *installer) inspectArchive(m *install.Machine, path, service string, k backup.Key, f *unpackFlags) (*install.Unpacking, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read the archive: %w", err)
	}
	defer file.Close()
	a, err := nodearchive.Read(file, k)
	switch {
	case errors.Is(err, nodearchive.ErrNotArchive):
		return nil, fmt.Errorf("%s: %w\nHint: pass a file created by `tocsin snapshot archive`", path, err)
	case errors.Is(err, backup.ErrEncrypted), errors.Is(err, backup.ErrWrongKey):
		return nil, withBackupHint(path, err)
	case err != nil:
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if missing := strings.Join(a.Missing(), ", "); missing != "" && !f.allowMissing {
		return nil, fmt.Errorf("nothing was changed: %s lacks files that its node had: %s\n"+
			"Hint: use another archive, or pass --allow-missing-files and create them yourself", path, missing)
	}
	u, err := install.InspectArchive(m, a, service, f.overwrite)
	switch {
	case errors.Is(err, install.ErrFilesDiffer):
		return nil, fmt.Errorf("nothing was changed: %w\nHint: to replace them, pass --overwrite", err)
	case errors.Is(err, install.ErrClosedDirectory):
		return nil, fmt.Errorf("nothing was changed: %w\nHint: let that user enter it, through its group or an ACL, and repeat the command", err)
	case errors.Is(err, fs.ErrPermission):
		return nil, fmt.Errorf("nothing was changed: %w\nHint: run the command with sudo", err)
	case err != nil:
		return nil, fmt.Errorf("nothing was changed: %w\nHint: move what is in the way, and repeat the command", err)
	}
	i.con.printf("%s holds:\n%s\n", path, nodefiles.FormatList(a.Paths()))
	return &u, nil
}

// warnOfUnreadableFiles names the unpacked files that the service should read, and can't. The cause is usually a
// directory that is private only on this machine.
func (i *installer) warnOfUnreadableFiles(u *install.Unpacking, service string) {
	account, err := user.Lookup(service)
	if err != nil || i.dryRun || i.root != "" {
		return
	}
	for _, e := range u.Entries {
		if !e.Mode.IsRegular() || e.NotForService {
			continue
		}
		if err := nodefiles.ReadAs(account, e.Path); errors.Is(err, fs.ErrPermission) {
			fmt.Fprintf(i.con.stderr, "Warning: the user %s cannot read %s; check its mode, and those of its directories\n", service, e.Path)
		}
	}
}
