package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newAckCmd(s Streams) *cobra.Command {
	var req apitypes.CreateAckRequest
	duration := 8 * time.Hour
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "ack MATCHER...",
		Short: "Acknowledge alerts to stop repeat notifications",
		Long: "Acknowledge the firing alerts that match all matchers. Others can see that you are\n" +
			"working on them, and their notifications are not repeated. New and resolved alerts\n" +
			"are still notified. The acknowledgement ends when its alerts resolve, or after\n" +
			"--duration.\n\n" + matcherHelp,
		Example: `  tocsin ack DiskFull -c "deleting old logs"
  tocsin ack DiskFull instance=db1 -d 2h
  tocsin ack list
  tocsin ack end DiskFull`,
		Args: argsBetween(1, -1, "at least one matcher"),
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.StringVarP(&req.Comment, "comment", "c", "", "Comment to show with the acknowledgement.")
	fs.VarP(walltime.NewDurationFlag(&duration, time.Second), "duration", "d", "Maximum duration, such as 30m or 2h.")
	fs.StringVarP(&req.By, "author", "a", "", "Author of the acknowledgement. Defaults to the token's name, or to your user name.")
	cmd.RunE = r.runWithFilter(func(ctx context.Context, c *client.Client, filter []string) error {
		req.TTL, req.Matchers = int64(duration.Seconds()), filter
		req.By = r.author(req.By)
		return r.addAck(ctx, c, req)
	})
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
	fmt.Fprintf(r.con.stderr, "%s acknowledged %s %s at the latest. New alerts are still notified.\n",
		oneLine(a.By), wording.Count(a.Firing, "alert"), r.con.formatUntil(r.con.now(), a.Until))
	if a.Title != "" {
		fmt.Fprintln(r.con.stderr, "  "+wording.StripControls(describe.Join(a.Title, a.Where)))
	}
	if isShadow(ctx, c) {
		fmt.Fprintln(r.con.stderr, "This node is a shadow: Alertmanager still repeats the notifications.")
	}
	return nil
}

func newAckListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List acknowledgements, newest first",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			acks, err := c.Acks(ctx)
			if err != nil {
				return err
			}
			defer r.con.warnIfFull(len(acks))
			return r.con.printTruncated(acks, func(t *table) { r.con.writeAckRows(t, acks) })
		}),
	}
}

func (con *console) writeAckRows(t *table, acks []apitypes.Ack) {
	t.row("ID", "BY", "SINCE", "UNTIL", "FIRING", "ALERTS", "COMMENT")
	for _, a := range acks {
		t.row(a.ID, a.By, con.formatTime(a.At), con.formatTime(a.Until), strconv.Itoa(a.Firing), formatAckedAlerts(&a), a.Comment)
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
	var yes bool
	cmd := &cobra.Command{
		Use:   "end MATCHER... | ID...",
		Short: "End acknowledgements",
		Long: "End the acknowledgements of the alerts that match all matchers, or those with the given\n" +
			"IDs. An acknowledgement ends for all of its alerts. If the matchers select several\n" +
			"acknowledgements, the command lists them and asks for confirmation.\n\n" + matcherHelp,
		Example:           "  tocsin ack end DiskFull\n  tocsin ack end 5a1b2c3d4e",
		Args:              argsBetween(1, -1, "at least one matcher, or an ID from `tocsin ack list`"),
		ValidArgsFunction: r.completeAlerts(),
		RunE: func(cmd *cobra.Command, args []string) error {
			acks, err := r.selectAcks(cmd, args, yes)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error { return r.endAcks(ctx, c, acks) })
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "Do not prompt for confirmation if the matchers select several acknowledgements.")
	return cmd
}

// selectAcks returns the acknowledgements that the arguments of `ack end` select. If the arguments
// are IDs, only the ID of each result is set.
func (r *remote) selectAcks(cmd *cobra.Command, args []string, confirmed bool) (acks []apitypes.Ack, err error) {
	if !slices.ContainsFunc(args, func(arg string) bool { return !ack.IsID(arg) }) {
		for _, id := range args {
			acks = append(acks, apitypes.Ack{ID: id})
		}
		return acks, nil
	}
	_, filter, err := r.con.parseMatchers(args)
	if err != nil {
		return nil, err
	}
	err = r.call(cmd, func(ctx context.Context, c *client.Client) error {
		acks, err = c.MatchingAcks(ctx, filter)
		return err
	})
	switch {
	case err != nil:
		return nil, err
	case len(acks) == 0:
		return nil, fmt.Errorf("no acknowledged alert matches %s\nHint: `tocsin ack list` lists the acknowledgements", strings.Join(filter, " "))
	case len(acks) == 1 || confirmed:
		return acks, nil
	}
	return acks, r.con.confirmSeveral(len(acks), "acknowledgement", func(t *table) { r.con.writeAckRows(t, acks) })
}

// endAcks ends the acknowledgements. It continues after a failure, because an acknowledgement may
// have ended by itself.
func (r *remote) endAcks(ctx context.Context, c *client.Client, acks []apitypes.Ack) error {
	var errs []error
	var remaining []apitypes.Ack
	for _, a := range acks {
		others, err := c.EndAck(ctx, a.ID)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		remaining = append(slices.DeleteFunc(remaining, func(x apitypes.Ack) bool {
			return x.ID == a.ID || slices.ContainsFunc(others, func(y apitypes.Ack) bool { return y.ID == x.ID })
		}), others...)
		if a.Firing > 0 {
			fmt.Fprintf(r.con.stderr, "Ended the acknowledgement by %s of %s: %s\n",
				oneLine(a.By), wording.Count(a.Firing, "alert"), oneLine(formatAckedAlerts(&a)))
		}
	}
	for _, a := range remaining {
		fmt.Fprintf(r.con.stderr, "Still acknowledged by %s (%s): %s\n", oneLine(a.By), a.ID, oneLine(formatAckedAlerts(&a)))
	}
	return errors.Join(errs...)
}
