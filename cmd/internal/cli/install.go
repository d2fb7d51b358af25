package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/install"
	"tocsin/dispatcher/config"
)

// installer holds the state shared by the install and uninstall commands.
type installer struct {
	con      *console
	root     string
	dryRun   bool
	restore  restoreFlags
	reported []reportedStep
}

// reportedStep is the JSON output for one step.
type reportedStep struct {
	Step    string `json:"step"`
	Outcome string `json:"outcome"`
	Error   string `json:"error,omitempty"`
}

func (i *installer) addFlags(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.BoolVar(&i.dryRun, "dry-run", false, "Show the steps without running them.")
	fs.StringVar(&i.root, "root", "", "Alternative root directory, for building images. No service is started.")
	fs.StringVarP(&i.con.output, "output", "o", formatTable, "Output format: table or json.")
}

const installLong = `Install Tocsin as a systemd service and start it. This creates the user, directories,
unit file, initial configuration, firewall rules (ufw, firewalld), shell completion
and man pages. Existing configuration and data are kept. If a step fails, the
earlier steps are rolled back. The firewall rules open only the cluster port, to the
peers; the command for opening the API port is printed.

To form a cluster, use the same configuration and command on all three machines:

  tocsin install --peers 10.0.0.1,10.0.0.2,10.0.0.3

To take the place of a lost machine, add --archive. The command shows the archive's
paths, and unpacks them for the same users and groups, by name. After losing all
nodes, also add --backup on one machine. See "tocsin help backup".

Without --peers, a new machine becomes a single-node cluster and an installed one
keeps its flags, so the same command also upgrades the binary.
Put additional flags in ` + install.EnvFile + `.`

func newInstallCmd(s Streams) *cobra.Command {
	i := &installer{con: newConsole(s)}
	var o install.Options
	var tokenFile string
	cmd := &cobra.Command{
		Use:     "install",
		Short:   "Install Tocsin as a systemd service",
		Long:    installLong,
		Example: "  tocsin install --dry-run\n  tocsin install --peers 10.0.0.1,10.0.0.2,10.0.0.3",
		Args:    noArgs,
	}
	i.addFlags(cmd)
	i.restore.register(cmd)
	fs := cmd.Flags()
	fs.StringSliceVar(&o.Peers, "peers", nil, "Comma-separated cluster addresses (host or host:port) of the nodes. May include this machine.")
	fs.StringVar(&o.Advertise, "advertise", "",
		"IP or IP:port to advertise to other nodes. Defaults to that of an earlier install, or is detected at each start.")
	fs.StringVar(&tokenFile, "join-token-file", "",
		"File containing the join token, or - for standard input. It is copied to "+install.TokenFile+".")
	fs.BoolVar(&o.NoStart, "no-start", false, "Do not start or enable the service.")
	fs.BoolVar(&o.NoFirewall, "no-firewall", false, "Do not change the firewall.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		token, err := readJoinToken(tokenFile, i.con.stdin)
		if err != nil {
			return err
		}
		if token != "" {
			o.Token = token + "\n"
		}
		o.NoStart = o.NoStart || i.root != ""
		return i.install(cmd.Context(), o)
	}
	return cmd
}

func (i *installer) install(ctx context.Context, o install.Options) error {
	if err := o.Normalize(); err != nil {
		return usageError{err}
	}
	executable, binary, docs, err := readProgram()
	if err != nil {
		return err
	}
	m := &install.Machine{Root: i.root}
	facts, err := install.Inspect(ctx, m, &o, executable)
	if err != nil {
		return err
	}
	restore, err := i.checkRestore(ctx, m, facts)
	defer restore.close()
	if err != nil {
		return err
	}
	if i.root == "" && !facts.HasData && restore.Restore == (install.Restore{}) {
		if err := checkInitialConfig(install.ConfigFile); err != nil {
			return err
		}
	}
	if err := i.runPlan(ctx, m, install.PlanRestore(o, facts, restore.Restore, binary, docs)); err != nil {
		return err
	}
	i.reportRestore(&restore)
	if i.dryRun || o.NoStart || !facts.HasSystemd {
		return nil
	}
	i.con.printf("\nNode status: %s. `tocsin status` shows more.\n", install.ServiceStatus(ctx, m))
	return nil
}

// readProgram returns the path of the running binary, and what an installation without the package copies.
func readProgram() (executable string, binary []byte, docs []install.Doc, err error) {
	if executable, err = os.Executable(); err == nil {
		executable, err = filepath.EvalSymlinks(executable)
	}
	if err == nil {
		binary, err = os.ReadFile(executable)
	}
	if err != nil {
		return "", nil, nil, fmt.Errorf("read the running binary: %w", err)
	}
	docs, err = Docs()
	return executable, binary, docs, err
}

// checkInitialConfig returns an error if the configuration file is invalid, since the node could
// not bootstrap a cluster with it. A missing file is fine, because install creates a default one.
func checkInitialConfig(file string) error {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	config.UseDefaultMatcherSyntax()
	v, err := config.Bundle(file)
	if err != nil {
		return err
	}
	if err := config.CheckVersion(file, v, config.Options{BaseDir: filepath.Dir(file), Purpose: config.ForStart}).Err(); err != nil {
		return fmt.Errorf("nothing was installed: invalid configuration: %w", err)
	}
	return nil
}

// runPlan runs p, or only prints its steps with --dry-run.
func (i *installer) runPlan(ctx context.Context, m *install.Machine, p install.Plan) error {
	if err := i.con.checkOutput(); err != nil {
		return err
	}
	var err error
	switch {
	case i.dryRun:
		err = install.DryRun(ctx, m, p.Steps, i.reportStep)
	case os.Geteuid() != 0 && i.root == "":
		return errors.New("this command requires root\nHint: run it with sudo, or preview it with --dry-run")
	default:
		err = install.Run(ctx, m, p.Steps, i.reportStep)
	}
	for _, n := range p.Notes {
		i.con.printf("note: %s\n", n)
	}
	if i.con.output == formatJSON {
		err = errors.Join(err, printJSON(i.con.stdout, struct {
			Steps []reportedStep `json:"steps"`
			Notes []string       `json:"notes"`
		}{i.reported, append([]string{}, p.Notes...)}))
	}
	return err
}

func (i *installer) reportStep(s install.Step, o install.Outcome, err error) {
	i.con.printf("%-14s  %s\n", o, s)
	t := reportedStep{Step: s.String(), Outcome: string(o)}
	if err != nil {
		t.Error = err.Error()
	}
	i.reported = append(i.reported, t)
}
