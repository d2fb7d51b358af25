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

// installer is what install and uninstall have in common.
type installer struct {
	Streams
	root     string
	dryRun   bool
	output   string
	reported []reportedStep
}

// reportedStep is a step in the JSON output.
type reportedStep struct {
	Step    string `json:"step"`
	Outcome string `json:"outcome"`
	Error   string `json:"error,omitempty"`
}

func (i *installer) flags(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.BoolVar(&i.dryRun, "dry-run", false, "Only show what would be done.")
	fs.StringVar(&i.root, "root", "", "Folder to install into instead of this machine, for images. Nothing is started.")
	fs.StringVarP(&i.output, "output", "o", asTable, "Output: table or json.")
}

const installLong = `Make this machine a node: user, folders, unit file, first configuration, firewall
rules (ufw, firewalld), shell completion and manual pages; then start it. What is
there already stays. If a step fails, what was done is taken back.

The same line and the same configuration on all three machines make the cluster:

  tocsin install --peers 10.0.0.1,10.0.0.2,10.0.0.3

Without --peers the machine is a cluster of its own, or keeps the flags that it
has: so this is also how a new version of the program is put in place.
Flags of your own go into ` + install.EnvFile + `.`

func newInstall(s Streams) *cobra.Command {
	i := &installer{Streams: s}
	var o install.Options
	var tokenFile string
	cmd := &cobra.Command{
		Use:     "install",
		Short:   "Make this machine a node, as a service",
		Long:    installLong,
		Example: "  tocsin install --dry-run\n  tocsin install --peers 10.0.0.1,10.0.0.2,10.0.0.3",
		Args:    nothing,
	}
	i.flags(cmd)
	fs := cmd.Flags()
	fs.StringSliceVar(&o.Peers, "peers", nil, "The nodes of the cluster, host or host:port of their gossip, with commas between; this machine may be among them.")
	fs.StringVar(&o.Advertise, "advertise", "", "IP or IP:port by which the others reach this node; by default it is found at each start.")
	fs.StringVar(&tokenFile, "join-token-file", "", "File with the join token, - for standard input; it is copied to "+install.TokenFile+".")
	fs.BoolVar(&o.NoStart, "no-start", false, "Neither start the service nor have it started with the machine.")
	fs.BoolVar(&o.NoFirewall, "no-firewall", false, "Leave the firewall alone.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		token, err := readJoinToken(tokenFile, i.In)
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
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("find the running program: %w", err)
	}
	if program, err = filepath.EvalSymlinks(program); err != nil {
		return fmt.Errorf("find the running program: %w", err)
	}
	binary, err := os.ReadFile(program)
	if err != nil {
		return fmt.Errorf("read the running program: %w", err)
	}
	m := &install.Machine{Root: i.root}
	facts, err := install.Look(ctx, m, &o, program)
	if err != nil {
		return err
	}
	if i.root == "" && !facts.Data {
		if err := checkSeed(install.ConfigFile); err != nil {
			return err
		}
	}
	if err := i.carryOut(ctx, m, install.Make(o, facts, binary, docs)); err != nil || i.dryRun || o.NoStart || !facts.Live {
		return err
	}
	i.sayf("\nThe node %s. `tocsin status` shows more.\n", install.Says(ctx, m))
	return nil
}

// checkSeed refuses a configuration that a cluster could not begin with, while
// nothing is done yet. That there is none is good: one is written.
func checkSeed(file string) error {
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
		return fmt.Errorf("nothing was installed, because no cluster can begin with this configuration: %w", err)
	}
	return nil
}

func newUninstall(s Streams) *cobra.Command {
	i := &installer{Streams: s}
	var r install.Removal
	var confirm string
	var force bool
	cmd := &cobra.Command{
		Use:   "uninstall",
		Short: "Take the service off this machine; its data stays",
		Long: "Have the node leave its cluster, stop the service, and remove what `tocsin install` put on\n" +
			"this machine. The configuration, the data and the user stay, unless --purge is given and the\n" +
			"machine's name is typed.",
		Args: nothing,
	}
	i.flags(cmd)
	cmd.Flags().BoolVar(&r.Purge, "purge", false, "Also remove "+install.ConfigDir+", "+install.DataDir+" and the user. This cannot be taken back.")
	cmd.Flags().BoolVar(&force, "force", false, forceLeave)
	cmd.Flags().StringVar(&confirm, "confirm", "", "The machine's name, for --purge without a question.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.Purge && !i.dryRun {
			if err := i.confirm(confirm); err != nil {
				return err
			}
		}
		return i.uninstall(cmd.Context(), r, force)
	}
	return cmd
}

// confirm has the operator type which machine it is that loses its data.
func (i *installer) confirm(typed string) error {
	want, err := os.Hostname()
	if err != nil {
		return fmt.Errorf("find this machine's name: %w", err)
	}
	if i.root != "" {
		want = i.root
	}
	if typed == "" {
		fmt.Fprintf(i.Err, "This removes the configuration, the data and the history of this node, for good.\n"+
			"Type %q to go on: ", want)
		if _, err := fmt.Fscanln(i.In, &typed); err != nil && typed == "" {
			return errors.New("nothing was removed")
		}
	}
	if typed != want {
		return fmt.Errorf("%q is not %q: nothing was removed", typed, want)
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
		if err := i.leaveFirst(ctx, &p, force); err != nil {
			return err
		}
	}
	return i.carryOut(ctx, m, p)
}

// carryOut does what was planned, or shows it.
func (i *installer) carryOut(ctx context.Context, m *install.Machine, p install.Plan) error {
	if i.output != asTable && i.output != asJSON {
		return usagef("--output must be table or json, not %q", i.output)
	}
	var err error
	switch {
	case i.dryRun:
		err = install.DryRun(ctx, m, p.Steps, i.report)
	case os.Geteuid() != 0 && i.root == "":
		return errors.New("this needs root: run it with sudo, or look with --dry-run")
	default:
		err = install.Run(ctx, m, p.Steps, i.report)
	}
	for _, n := range p.Notes {
		i.sayf("note: %s\n", n)
	}
	if i.output == asJSON {
		err = errors.Join(err, printJSON(i.Out, struct {
			Steps []reportedStep `json:"steps"`
			Notes []string       `json:"notes"`
		}{i.reported, append([]string{}, p.Notes...)}))
	}
	return err
}

func (i *installer) report(s install.Step, o install.Outcome, err error) {
	i.sayf("%-14s  %s\n", o, s)
	t := reportedStep{Step: s.String(), Outcome: string(o)}
	if err != nil {
		t.Error = err.Error()
	}
	i.reported = append(i.reported, t)
}

// sayf writes for people; nothing where the output is JSON.
func (i *installer) sayf(format string, args ...any) {
	if i.output == asTable {
		fmt.Fprintf(i.Out, format, args...)
	}
}

func newMigrate(s Streams) *cobra.Command {
	return group("migrate", "Come from Alertmanager", newMigrateCheck(s))
}

func newMigrateCheck(s Streams) *cobra.Command {
	r := &remote{console: console{Streams: s, now: time.Now}}
	source := install.AlertmanagerSource{Transport: http.DefaultTransport, Proc: "/proc"}
	var address string
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Say what changes when an Alertmanager is replaced by Tocsin",
		Long: "Read a running Alertmanager and say what stays the same, what will be different and\n" +
			"what is to be done first. Nothing is changed. Its flags are read from its\n" +
			"/debug/pprof/cmdline or, on the same machine, from the list of processes.\n\n" +
			"`tocsin help migrating` walks through replacing a cluster.\n\n" +
			"Exit codes: 0 nothing is to be done, 2 something is, 1 something is in the way or\n" +
			"nothing could be read.",
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if r.output != asTable && r.output != asJSON {
				return usagef("--output must be table or json, not %q", r.output)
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
			return r.migrateCheck(ctx, source)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&address, "url", "", "The Alertmanager, with its route prefix if it has one. Default http://127.0.0.1:9093, unless --config or --flags are given: then none is asked.")
	fs.StringVar(&source.ConfigFile, "config", "", "Its configuration file; without it, what its API shows is looked at.")
	fs.StringVar(&source.Flags, "flags", "", "Its command line, such as the ExecStart= of its unit file, in place of what can be found out.")
	fs.StringVarP(&r.output, "output", "o", asTable, "Output: table or json.")
	fs.DurationVar(&r.timeout, "timeout", 30*time.Second, "How long to wait for answers.")
	return cmd
}

func (r *remote) migrateCheck(ctx context.Context, source install.AlertmanagerSource) error {
	if err := config.InitMode(config.ModeDefault, nil); err != nil {
		return err
	}
	facts, err := install.InspectAlertmanager(ctx, source)
	if err != nil {
		return err
	}
	found := install.CheckMigration(&facts)
	err = r.print(found, func(t *table) {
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
		return exitCode(exitFailed)
	case install.Todo:
		return exitCode(2)
	}
	return nil
}
