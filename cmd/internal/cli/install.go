package cli

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/install"
	"tocsin/dispatcher/config"
	"tocsin/httpapi/client"
)

// installer holds the state shared by the install and uninstall commands.
type installer struct {
	con      *console
	root     string
	dryRun   bool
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
earlier steps are rolled back.

To form a cluster, use the same configuration and command on all three machines:

  tocsin install --peers 10.0.0.1,10.0.0.2,10.0.0.3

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
	fs := cmd.Flags()
	fs.StringSliceVar(&o.Peers, "peers", nil, "Comma-separated cluster addresses (host or host:port) of the nodes. May include this machine.")
	fs.StringVar(&o.Advertise, "advertise", "", "IP or IP:port to advertise to other nodes. By default, it is detected at each start.")
	fs.StringVar(&tokenFile, "join-token-file", "", "File containing the join token, or - for standard input. It is copied to "+install.TokenFile+".")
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
	if err := o.Check(); err != nil {
		return usageError{err}
	}
	docs, err := Docs()
	if err != nil {
		return err
	}
	executable, err := os.Executable()
	if err != nil {
		return fmt.Errorf("locate the running binary: %w", err)
	}
	if executable, err = filepath.EvalSymlinks(executable); err != nil {
		return fmt.Errorf("locate the running binary: %w", err)
	}
	binary, err := os.ReadFile(executable)
	if err != nil {
		return fmt.Errorf("read the running binary: %w", err)
	}
	m := &install.Machine{Root: i.root}
	facts, err := install.Look(ctx, m, &o, executable)
	if err != nil {
		return err
	}
	if i.root == "" && !facts.Data {
		if err := checkInitialConfig(install.ConfigFile); err != nil {
			return err
		}
	}
	if err := i.runPlan(ctx, m, install.Make(o, facts, binary, docs)); err != nil || i.dryRun || o.NoStart || !facts.Live {
		return err
	}
	i.con.printf("\nThe node %s. `tocsin status` shows more.\n", install.Says(ctx, m))
	return nil
}

// checkInitialConfig returns an error if a cluster could not be bootstrapped with file. A missing
// file is fine, because install creates a default one.
func checkInitialConfig(file string) error {
	if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err := config.InitMode(config.ModeDefault, nil); err != nil {
		return err
	}
	v, err := config.Bundle(file)
	if err != nil {
		return err
	}
	if err := config.CheckVersion(file, v, config.Options{BaseDir: filepath.Dir(file)}).Err(); err != nil {
		return fmt.Errorf("nothing was installed: invalid configuration: %w", err)
	}
	return nil
}

func newUninstallCmd(s Streams) *cobra.Command {
	i := &installer{con: newConsole(s)}
	var r install.Removal
	var confirm string
	var force bool
	cmd := &cobra.Command{
		Use:   "uninstall",
		Short: "Remove the systemd service, keeping its data",
		Long: "Remove this node from its cluster, stop the service, and remove the files that\n" +
			"`tocsin install` created. The configuration, data and user are kept unless you pass\n" +
			"--purge and confirm with the host name.",
		Args: noArgs,
	}
	i.addFlags(cmd)
	cmd.Flags().BoolVar(&r.Purge, "purge", false, "Also remove "+install.ConfigDir+", "+install.DataDir+" and the user. This cannot be undone.")
	cmd.Flags().BoolVar(&force, "force", false, forceQuorumHelp)
	cmd.Flags().StringVar(&confirm, "confirm", "", "Host name of this machine, to confirm --purge without a prompt.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.Purge && !i.dryRun {
			if err := i.confirmPurge(confirm); err != nil {
				return err
			}
		}
		return i.uninstall(cmd.Context(), r, force)
	}
	return cmd
}

// confirmPurge requires the host name of the machine whose data will be deleted. It prompts if
// typed is empty.
func (i *installer) confirmPurge(typed string) error {
	want, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("get host name: %w", err)
	}
	if i.root != "" {
		want = i.root
	}
	if typed == "" {
		fmt.Fprintf(i.con.stderr, "This permanently deletes the configuration, data and history of this node.\n"+
			"Type %q to continue: ", want)
		if _, err := fmt.Fscanln(i.con.stdin, &typed); err != nil && typed == "" {
			return errors.New("nothing was removed")
		}
	}
	if typed != want {
		return fmt.Errorf("nothing was removed: expected %q, got %q", want, typed)
	}
	return nil
}

func (i *installer) uninstall(ctx context.Context, r install.Removal, force bool) error {
	docs, err := Docs()
	if err != nil {
		return err
	}
	m := &install.Machine{Root: i.root}
	facts, err := install.Look(ctx, m, &install.Options{}, filepath.Join(i.root, install.Packaged().Binary))
	if err != nil {
		return err
	}
	p := install.Unmake(r, facts, docs)
	if i.root == "" {
		if err := i.prependLeaveStep(ctx, &p, force); err != nil {
			return err
		}
	}
	return i.runPlan(ctx, m, p)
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

func newMigrateCmd(s Streams) *cobra.Command {
	return newParentCmd("migrate", "Migrate from Alertmanager", newMigrateCheckCmd(s))
}

func newMigrateCheckCmd(s Streams) *cobra.Command {
	r := &remote{con: newConsole(s)}
	source := install.AlertmanagerSource{Transport: http.DefaultTransport, Proc: "/proc"}
	var address string
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check what changes when Tocsin replaces an Alertmanager",
		Long: "Inspect a running Alertmanager and report what stays the same, what changes, and what\n" +
			"you must do first. The command changes nothing. It reads Alertmanager's flags from\n" +
			"/debug/pprof/cmdline or, on the same machine, from the process list.\n\n" +
			"See `tocsin help migrating` for the full procedure.\n\n" +
			"Exit codes: 0 if no action is needed, 2 if action is needed, 1 if the migration is\n" +
			"blocked or the check failed.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := r.con.checkOutput(); err != nil {
				return err
			}
			if address == "" && source.ConfigFile == "" && source.Flags == "" {
				address = defaultAddress
			}
			if address != "" {
				var err error
				if source.URL, err = client.ParseAddress(address); err != nil {
					return usageError{fmt.Errorf("--url: %w", err)}
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), r.timeout)
			defer cancel()
			return r.checkMigration(ctx, source)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&address, "url", "", "URL of the Alertmanager, including any route prefix. Defaults to http://127.0.0.1:9093 unless --config or --flags is set.")
	fs.StringVar(&source.ConfigFile, "config", "", "Alertmanager's configuration file. By default, the configuration is read from its API.")
	fs.StringVar(&source.Flags, "flags", "", "Alertmanager's command line, such as ExecStart= from its unit file. By default, it is detected.")
	fs.StringVarP(&r.con.output, "output", "o", formatTable, "Output format: table or json.")
	fs.DurationVar(&r.timeout, "timeout", 30*time.Second, "Timeout for API requests.")
	return cmd
}

func (r *remote) checkMigration(ctx context.Context, source install.AlertmanagerSource) error {
	if err := config.InitMode(config.ModeDefault, nil); err != nil {
		return err
	}
	facts, err := install.InspectAlertmanager(ctx, source)
	if err != nil {
		return err
	}
	found := install.CheckMigration(&facts)
	err = r.con.print(found, func(t *table) {
		for _, f := range found {
			t.row(strings.ToUpper(f.Level.String()), f.About, f.Text)
			if f.Do != "" {
				t.row("", "", "  → "+f.Do)
			}
		}
	})
	if err != nil {
		return err
	}
	switch install.Worst(found) {
	case install.Stop:
		return exitCodeError(exitFailed)
	case install.Todo:
		return exitCodeError(2)
	}
	return nil
}
