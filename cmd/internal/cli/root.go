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

func usagef(format string, args ...any) error {
	return usageError{fmt.Errorf(format, args...)}
}

// errReported marks a failure that has already been logged or printed.
var errReported = errors.New("reported already")

// exitChanges is the exit code of a plan that would change the configuration.
const exitChanges = exitCode(2)

// exitCodeError makes the process exit with a specific code and print nothing more.
type exitCode int

func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Main runs the command given by args and returns the exit code.
func Main(args []string, s Streams) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if s.Width == 0 {
		s.Width = widthOf(s.Out)
	}
	s.Out, s.Err = visible{s.Out}, visible{s.Err}
	root := newRoot(s)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	return explain(cmd, err, s.Err)
}

// reportError prints err and returns its exit code.
func explain(cmd *cobra.Command, err error, w io.Writer) int {
	if code := exitCode(0); errors.As(err, &code) {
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

func newRoot(s Streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "tocsin",
		Short: "A highly available replacement for Prometheus Alertmanager",
		Long: "Tocsin receives alerts from Prometheus and sends notifications. Its nodes replicate\n" +
			"the configuration, silences and notification history through Raft.",
		Version:       app.Version(),
		SilenceErrors: true,
		SilenceUsage:  true,
		Args:          knownCommand,
		RunE:          func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	root.SetVersionTemplate(version.Print("tocsin") + "\n")
	root.SetFlagErrorFunc(badFlag)
	root.SetHelpCommand(newHelp(s))
	addSection(root, "Alerts and notifications",
		newAlert(s), newSilence(s), newAck(s), newNote(s), newWhy(s), newDeliveries(s), newTop(s), newReport(s))
	addSection(root, "Configuration", newConfig(s), newReceiver(s), newHeartbeat(s))
	addSection(root, "Cluster operations",
		newStatus(s), newDoctor(s), newRaft(s), newLeave(s), newSnapshot(s), newMonitoring(s))
	addSection(root, "Access control", newToken(s), newAccess(s), newAudit(s))
	addSection(root, "Running a node", newServer(s), newDev(s), newInstall(s), newUninstall(s), newMigrate(s))
	root.AddCommand(newVersion(s))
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
func group(use, short string, children ...*cobra.Command) *cobra.Command {
	cmd := &cobra.Command{
		Use:   use,
		Short: short,
		Args:  knownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(children...)
	return cmd
}

// flagError converts a flag parsing error to a usage error. If the subcommand is misspelled, it
// reports that instead, because that is why the flag is unknown.
func badFlag(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		if unknown := cmd.Args(cmd, cmd.Flags().Args()); unknown != nil {
			return unknown
		}
	}
	return usageError{err}
}

// rejectUnknownCommand validates the arguments of a parent command. Any argument is an unknown
// subcommand.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return usagef("unknown command %q for %q\nHint: did you mean %s?", args[0], cmd.CommandPath(), strings.Join(near, " or "))
	}
	return usagef("unknown command %q for %q", args[0], cmd.CommandPath())
}

// argsBetween requires from minArgs to maxArgs arguments; a negative maxArgs means no limit. want
// describes the arguments in error messages.
func between(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return usagef("%s requires %s", cmd.CommandPath(), what)
		case most >= 0 && len(args) > most:
			return usagef("unexpected argument %q: %s takes %s", args[most], cmd.CommandPath(), what)
		}
		return nil
	}
}

func nothing(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("unexpected argument %q: %s takes no arguments", args[0], cmd.CommandPath())
	}
	return nil
}

// addQuorumHint adds the nodes to start to a no-quorum error. It returns other errors unchanged.
func nameMissing(ctx context.Context, c *client.Client, err error) error {
	var refused *client.Error
	if !client.IsNoQuorum(err) || !errors.As(err, &refused) {
		return err
	}
	peers, perr := c.Peers(ctx)
	if perr != nil {
		return err
	}
	if next := toStart(peers); next != "" {
		refused.Next = next + "; until then, see `tocsin help failures`"
	}
	return err
}

// quorumHint names the voters to start in order to restore the quorum. It returns "" if enough
// voters are alive.
func toStart(peers []model.Peer) string {
	var gone []string
	voters := 0
	for i := range peers {
		if p := &peers[i]; p.Voter {
			voters++
			if !p.Alive {
				gone = append(gone, p.DisplayName())
			}
		}
	}
	switch need := voters/2 + 1 - (voters - len(gone)); {
	case need <= 0:
		return ""
	case need == 1:
		return "start " + strings.Join(gone, " or ")
	default:
		return fmt.Sprintf("start %d of these nodes: %s", need, strings.Join(gone, ", "))
	}
}
