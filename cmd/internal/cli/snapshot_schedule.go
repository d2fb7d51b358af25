package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
	"tocsin/httpapi/doctor"
)

func newSnapshotScheduleCmd(r *remote) *cobra.Command {
	var s model.BackupSchedule
	var every time.Duration
	var off bool
	cmd := &cobra.Command{
		Use:   "schedule",
		Short: "Show or set the schedule for automatic backups",
		Args:  noArgs,
	}
	fs := cmd.Flags()
	fs.Var(walltime.NewDurationFlag(&every, 0), "every", "Interval between backups. At least 1m.")
	fs.IntVar(&s.Keep, "keep", 24, "Number of backups to keep on each node.")
	fs.StringVar(&s.Dir, "dir", "backups", "Backup directory on each node. A relative path is resolved against the data directory.")
	fs.StringArrayVar(&s.Recipients, "recipient", nil, "Public age key (age1...) to encrypt the backups for. May be repeated.")
	fs.BoolVar(&off, "off", false, "Disable scheduled backups. Existing files are kept.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		changes := fs.Changed("keep") || fs.Changed("dir") || fs.Changed("recipient")
		switch {
		case off && (every > 0 || changes):
			return usageErrorf("--off cannot be combined with other schedule flags")
		case every == 0 && changes:
			return usageErrorf("--every is required, because the command replaces the whole schedule")
		case every != 0 && every < time.Minute:
			return usageErrorf("--every must be at least 1m")
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			request := c.Schedule
			s.EverySeconds = int64(every / time.Second)
			if off || every > 0 {
				request = func(ctx context.Context) (apitypes.ScheduleStatus, error) { return c.SetSchedule(ctx, s) }
			}
			out, err := request(ctx)
			if err != nil {
				return err
			}
			if err := r.con.print(out, func(t *table) { writeScheduleRows(t, &out) }); err != nil || out.EverySeconds == 0 {
				return err
			}
			return r.con.checkBackupDirs(ctx, c)
		})
	}
	return cmd
}

// checkBackupDirs returns an error that names each node that cannot write to the backup directory.
func (con *console) checkBackupDirs(ctx context.Context, c *client.Client) (failed error) {
	nodes, err := c.Doctor(ctx)
	if err != nil { // a viewer may show the schedule, but not ask the nodes
		fmt.Fprintf(con.stderr, "Warning: cannot check that the nodes can write there: %s\n", withoutHint(err))
	}
	for _, n := range nodes {
		if n.Facts == nil {
			fmt.Fprintf(con.stderr, "Warning: cannot check that %s can write there: %s\n", n.Name, n.Error)
		} else if n.Facts.BackupDirError != "" {
			failed = errors.Join(failed, fmt.Errorf("%s: %s", n.Facts.Node.Name, n.Facts.BackupDirError))
		}
	}
	if failed != nil {
		return fmt.Errorf("the schedule is set, but these nodes cannot write to its directory:\n%w\nHint: %s", failed, doctor.BackupFix)
	}
	return nil
}

func writeScheduleRows(t *table, s *apitypes.ScheduleStatus) {
	if s.EverySeconds == 0 {
		t.row("Schedule", "off; enable it with `tocsin snapshot schedule --every 1h`")
		return
	}
	t.row("Every", (time.Duration(s.EverySeconds) * time.Second).String())
	t.row("Keep", fmt.Sprint(s.Keep))
	t.row("Directory", s.Dir)
	if len(s.Recipients) > 0 {
		t.row("Encrypted", "for "+strings.Join(s.Recipients, ", "))
	}
	if s.Last.File != "" {
		t.row("Last on this node", fmt.Sprintf("%s, %d bytes, %s", s.Last.At, s.Last.Bytes, s.Last.File))
	} else {
		t.row("Last on this node", "none yet")
	}
	if s.Last.Error != "" {
		t.row("Failed", s.Last.Error)
	}
}
