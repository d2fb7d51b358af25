package cli

import (
	"context"
	"io"
	"os"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/prometheus/common/version"
	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
)

// Streams holds the standard streams of a command.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
	// Width is the width of Out in columns, or 0 if Out is not a terminal.
	Width int
	// interrupted is closed at Ctrl-C or SIGTERM. Main sets it.
	interrupted <-chan struct{}
}

// Main runs the command given by args and returns the exit code.
func Main(args []string, s Streams) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	s.interrupted = ctx.Done()
	if s.Width == 0 {
		s.Width = terminalWidth(s.Out)
	}
	s.Out, s.Err = escapingWriter{s.Out}, escapingWriter{s.Err}
	root := newRootCmd(s)
	root.SetArgs(withImpliedServer(args))
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	return reportError(cmd, err, s.Err)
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
		newAlertCmd(s), newSilenceCmd(s), newAckCmd(s), newResendCmd(s), newNoteCmd(s),
		newOnCallCmd(s), newWhyCmd(s), newDeliveriesCmd(s), newReportCmd(s))
	addSection(root, "Configuration", newConfigCmd(s), newReceiverCmd(s), newHeartbeatCmd(s))
	addSection(root, "Cluster operations",
		newStatusCmd(s), newDoctorCmd(s), newRaftCmd(s), newLeaveCmd(s), newSnapshotCmd(s), newMonitoringCmd(s))
	addSection(root, "Access control", newTokenCmd(s), newAuditCmd(s))
	addSection(root, "Running a node", newServerCmd(s), newDevCmd(s), newInstallCmd(s), newUninstallCmd(s), newMigrateCmd(s))
	root.AddCommand(newVersionCmd(s))
	rejectNodeCommands(root, runtime.GOOS)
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
