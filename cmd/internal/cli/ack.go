package cli

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newAckCmd(s Streams) *cobra.Command {
	var req apitypes.CreateAckRequest
	var duration string
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "ack MATCHER...",
		Short: "Acknowledge alerts to stop repeat notifications",
		Long: "Acknowledge the firing alerts that match all matchers. Others can see that you are\n" +
			"working on them, and their notifications are not repeated. New and resolved alerts\n" +
			"are still notified. The acknowledgement ends when its alerts resolve, or after\n" +
			"--duration.\n\n" + matcherHelp,
		Example: `  tocsin ack DiskFull -c "deleting old logs"
  tocsin ack DiskFull instance=db1 -d 2h
  tocsin ack list`,
		Args: argsBetween(1, -1, "at least one matcher"),
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.StringVarP(&req.Comment, "comment", "c", "", "Comment to show with the acknowledgement.")
	fs.StringVarP(&duration, "duration", "d", "8h", "Maximum duration, such as 30m or 2h.")
	fs.StringVarP(&req.By, "author", "a", "", "Author of the acknowledgement. Defaults to the token's name, or to your user name.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d, err := model.ParseDuration(duration)
		if err != nil || d <= 0 {
			return usageErrorf("--duration %q is not a duration such as 30m or 2h", duration)
		}
		if _, err := parseMatchers(args); err != nil {
			return err
		}
		req.TTL, req.Matchers = int64(time.Duration(d).Seconds()), withAlertname(args)
		if req.By == "" && r.tokenFile == "" {
			req.By = username()
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error { return r.addAck(ctx, c, req) })
	}
	cmd.AddCommand(newAckListCmd(r), newAckEndCmd(r))
	return cmd
}

// addAck acknowledges alerts and prints the acknowledgement's ID.
func (r *remote) addAck(ctx context.Context, c *client.Client, req apitypes.CreateAckRequest) error {
	a, err := c.AddAck(ctx, req)
	if err != nil {
		return err
	}
	if err := r.con.print(a, func(t *table) { t.row(a.ID) }); err != nil {
		return err
	}
	fmt.Fprintf(r.con.stderr, "%s acknowledged %s until %s at the latest. New alerts are still notified.\n", a.By, pluralize(a.Firing, "alert"), formatTime(a.Until))
	return nil
}

func newAckListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List acknowledgements, newest first",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				acks, err := c.Acks(ctx)
				if err != nil {
					return err
				}
				return r.con.printTruncated(acks, func(t *table) {
					t.row("ID", "BY", "SINCE", "UNTIL", "FIRING", "ALERTS", "COMMENT")
					for _, a := range acks {
						t.row(a.ID, a.By, r.con.formatTime(a.At), r.con.formatTime(a.Until), strconv.Itoa(a.Firing), formatAckedAlerts(&a), a.Comment)
					}
				})
			})
		},
	}
}

// formatAckedAlerts returns the labels of the first alert and the number of other alerts.
func formatAckedAlerts(a *apitypes.Ack) string {
	if len(a.Alerts) == 0 {
		return "-"
	}
	text := formatLabelArgs(a.Alerts[0].Labels)
	if a.Firing > 1 {
		text += fmt.Sprintf(" and %d more", a.Firing-1)
	}
	return text
}

func newAckEndCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "end ID...",
		Short: "End acknowledgements",
		Args:  argsBetween(1, -1, "at least one ID from `tocsin ack list`"),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				var errs []error
				for _, id := range ids {
					if err := c.EndAck(ctx, id); err != nil {
						errs = append(errs, err)
					}
				}
				return errors.Join(errs...)
			})
		},
	}
}
