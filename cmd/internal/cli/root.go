// Package cli is the command tree of tocsin: the server, the demonstration,
// and the client commands that speak to a node's HTTP API.
//
// It owns names, arguments, tables and exit codes. It must not know how a node
// works, nor how an answer travels: that is app's and client's.
//
// All that it writes goes through visible, so that texts from others cannot control a
// terminal.
//
// Exit codes of the client commands: 0 for done, 1 for a refusal or a failure,
// 2 for a command line that makes no sense. The server exits with 1 for every
// failure, its command line included, as Alertmanager does. For config plan 2
// means that something changes, and 1 all that went wrong.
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

// Streams are where a command reads and writes.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	// Width is how many characters fit on a line of Out; 0 if it is no terminal.
	Width int
}

// The exit codes.
const (
	exitOK     = 0
	exitFailed = 1
	exitUsage  = 2
)

// errUsage marks a command line that makes no sense.
var errUsage = errors.New("usage")

// usageError keeps errUsage out of the text.
type usageError struct{ error }

func (usageError) Is(target error) bool { return target == errUsage }
func (e usageError) Unwrap() error      { return e.error }

func usagef(format string, args ...any) error {
	return usageError{fmt.Errorf(format, args...)}
}

// errReported is for a failure that was reported already: in the log, or line by line.
var errReported = errors.New("reported already")

// exitChanges is that of a plan that changes something; there a bad command line
// is exitFailed.
const exitChanges = exitCode(2)

// exitCode ends the program with that code; the reason is printed already.
type exitCode int

// Error is for a log.
func (c exitCode) Error() string { return fmt.Sprintf("exit code %d", int(c)) }

// Main runs the command that args name and returns the process's exit code.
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

func explain(cmd *cobra.Command, err error, w io.Writer) int {
	if code := exitCode(0); errors.As(err, &code) {
		return int(code)
	}
	usage := errors.Is(err, errUsage)
	if !errors.Is(err, errReported) {
		fmt.Fprintf(w, "tocsin: %v\n", err)
	}
	if usage {
		fmt.Fprintf(w, "See `%s --help`.\n", cmd.CommandPath())
	}
	if usage && cmd.Name() != "server" && cmd.Name() != "plan" {
		return exitUsage
	}
	return exitFailed
}

func newRoot(s Streams) *cobra.Command {
	root := &cobra.Command{
		Use:   "tocsin",
		Short: "An alerting appliance for three machines",
		Long: "Tocsin receives alerts from Prometheus and notifies people, from three machines that\n" +
			"share their configuration, silences and notification history.",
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
	root.AddCommand(
		newServer(s), newDev(s), newVersion(s),
		newStatus(s), newConfig(s), newAlert(s), newAck(s), newNote(s), newSilence(s), newRaft(s), newMigrate(s), newSnapshot(s), newDeliveries(s), newWhy(s),
		newToken(s), newAccess(s), newAudit(s),
		newMonitoring(s), newInstall(s), newUninstall(s), newLeave(s), newDoctor(s),
		newReceiver(s), newHeartbeat(s), newReport(s), newTop(s),
	)
	return root
}

// group makes a command that only holds others.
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

// badFlag is err, or what is wrong with the word before the flag: a misspelt command
// has none of the flags of the one that was meant.
func badFlag(cmd *cobra.Command, err error) error {
	if cmd.HasSubCommands() {
		if unknown := cmd.Args(cmd, cmd.Flags().Args()); unknown != nil {
			return unknown
		}
	}
	return usageError{err}
}

// knownCommand refuses arguments of a command that only holds others: they are
// misspelt commands.
func knownCommand(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	cmd.SuggestionsMinimumDistance = 2
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return usagef("%s has no command %q, did you mean %s?", cmd.CommandPath(), args[0], strings.Join(near, " or "))
	}
	return usagef("%s has no command %q", cmd.CommandPath(), args[0])
}

// between checks the number of arguments; most < 0 is no limit.
func between(least, most int, what string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) < least:
			return usagef("%s needs %s", cmd.CommandPath(), what)
		case most >= 0 && len(args) > most:
			return usagef("%s takes %s, not also %q", cmd.CommandPath(), what, args[most])
		}
		return nil
	}
}

// nothing is for commands that take no arguments.
func nothing(cmd *cobra.Command, args []string) error {
	if len(args) > 0 {
		return usagef("%s takes no arguments, not %q", cmd.CommandPath(), args[0])
	}
	return nil
}

// nameMissing adds which nodes to start to a refusal without a quorum. Other errors stay.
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
		refused.Next = next + "; `tocsin help failures` says what to do until then"
	}
	return err
}

// toStart says which voters have to be started for a quorum; "" if enough are there.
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
