package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/prometheus/common/version"
	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// Streams holds the standard streams of a command.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	// Width is the width of Out in columns, or 0 if Out is not a terminal.
	Width int
}

// Exit codes.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// errUsage marks an invalid command line.
var errUsage = errors.New("usage")

// usageError matches errUsage without adding to the message.
type usageError struct{ error }

func (usageError) Is(target error) bool { return target == errUsage }
func (e usageError) Unwrap() error      { return e.error }

func usageErrorf(format string, args ...any) error {
	return usageError{fmt.Errorf(format, args...)}
}

// errReported marks a failure that has already been logged or printed.
var errReported = errors.New("reported already")

// exitChanges is the exit code of a plan that would change the configuration.
const exitChanges = exitCodeError(2)

// exitCodeError makes the process exit with a specific code and print nothing more.
type exitCodeError int

func (c exitCodeError) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Main runs the command given by args and returns the exit code.
func Main(args []string, s Streams) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if s.Width == 0 {
		s.Width = terminalWidth(s.Out)
	}
	s.Out, s.Err = escapingWriter{s.Out}, escapingWriter{s.Err}
	root := newRootCmd(s)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	return reportError(cmd, err, s.Err)
}

// reportError prints err and returns its exit code.
func reportError(cmd *cobra.Command, err error, w io.Writer) int {
	if code := exitCodeError(0); errors.As(err, &code) {
		return int(code)
	}
	usage := errors.Is(err, errUsage)
	if !errors.Is(err, errReported) {
		fmt.Fprintf(w, "tocsin: %v\n", err)
	}
	if usage {
		fmt.Fprintf(w, "Run `%s --help` for usage.\n", cmd.CommandPath())
	}
	if usage && cmd.Name() != "server" && cmd.Name() != "plan" {
		return exitUsage
	}
	return exitFailed
}

func newRootCmd(s Streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "tocsin",
		Short: "A highly available replacement for Prometheus Alertmanager",
		Long: "Tocsin receives alerts from Prometheus and sends notifications. Its nodes replicate\n" +
			"the configuration, silences and notification history through Raft.",
		Version:       app.Version(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          rejectUnknownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	root.SetVersionTemplate(version.Print("tocsin") + "\n")
	root.SetFlagErrorFunc(flagError)
	root.SetHelpCommand(newHelpCmd(s))
	addSection(root, "Alerts and notifications",
		newAlertCmd(s), newSilenceCmd(s), newAckCmd(s), newNoteCmd(s), newWhyCmd(s), newDeliveriesCmd(s), newTopCmd(s), newReportCmd(s))
	addSection(root, "Configuration", newConfigCmd(s), newReceiverCmd(s), newHeartbeatCmd(s))
	addSection(root, "Cluster operations",
		newStatusCmd(s), newDoctorCmd(s), newRaftCmd(s), newLeaveCmd(s), newSnapshotCmd(s), newMonitoringCmd(s))
	addSection(root, "Access control", newTokenCmd(s), newAccessCmd(s), newAuditCmd(s))
	addSection(root, "Running a node", newServerCmd(s), newDevCmd(s), newInstallCmd(s), newUninstallCmd(s), newMigrateCmd(s))
	root.AddCommand(newVersionCmd(s))
	return root
}

// addSection adds cmds to root and lists them under title in its help.
func addSection(root *cobra.Command, title string, cmds ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: title, Title: title + ":"})
	for _, cmd := range cmds {
		cmd.GroupID = title
	}
	root.AddCommand(cmds...)
}

// newParentCmd returns a command that only holds subcommands.
func newParentCmd(use, short string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  rejectUnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(children...)
	return cmd
}

// flagError converts a flag parsing error to a usage error. If the subcommand is misspelled, it
// reports that instead, because that is why the flag is unknown.
func flagError(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		if unknown := cmd.Args(cmd, cmd.Flags().Args()); unknown != nil {
			return unknown
		}
	}
	return usageError{err}
}

// rejectUnknownCommand validates the arguments of a parent command. Any argument is an unknown
// subcommand.
func rejectUnknownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		return usageErrorf("unknown command %q for %q\nHint: did you mean %s?", args[0], cmd.CommandPath(), strings.Join(suggestions, " or "))
	}
	return usageErrorf("unknown command %q for %q", args[0], cmd.CommandPath())
}

// argsBetween requires from minArgs to maxArgs arguments; a negative maxArgs means no limit. want
// describes the arguments in error messages.
func argsBetween(minArgs, maxArgs int, want string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < minArgs:
			return usageErrorf("%s requires %s", cmd.CommandPath(), want)
		case maxArgs >= 0 && len(args) > maxArgs:
			return usageErrorf("unexpected argument %q: %s takes %s", args[maxArgs], cmd.CommandPath(), want)
		}
		return nil
	}
}

func noArgs(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usageErrorf("unexpected argument %q: %s takes no arguments", args[0], cmd.CommandPath())
	}
	return nil
}

// addQuorumHint adds the nodes to start to a no-quorum error. It returns other errors unchanged.
func addQuorumHint(ctx context.Context, c *client.Client, err error) error {
	var apiErr *client.Error
	if !client.IsNoQuorum(err) || !errors.As(err, &apiErr) {
		return err
	}
	peers, perr := c.Peers(ctx)
	if perr != nil {
		return err
	}
	if next := quorumHint(peers); next != "" {
		apiErr.Next = next + "; until then, see `tocsin help failures`"
	}
	return err
}

// quorumHint names the voters to start in order to restore the quorum. It returns "" if enough
// voters are alive.
func quorumHint(peers []model.Peer) string {
	var down []string
	voters := 0
	for i := range peers {
		if p := &peers[i]; p.Voter {
			voters++
			if !p.Alive {
				down = append(down, p.DisplayName())
			}
		}
	}
	switch need := voters/2 + 1 - (voters - len(down)); {
	case need <= 0:
		return ""
	case need == 1:
		return "start " + strings.Join(down, " or ")
	default:
		return fmt.Sprintf("start %d of these nodes: %s", need, strings.Join(down, ", "))
	}
}
