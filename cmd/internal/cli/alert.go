package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/httpapi/client"
)

func newAlertCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("alert", "List and add alerts"), s)
	cmd.AddCommand(newAlertQueryCmd(r), newAlertAddCmd(r))
	return cmd
}

func newAlertAddCmd(r *remote) *cobra.Command {
	var annotations []string
	var start, end, generator string
	cmd := &cobra.Command{
		Use:   "add LABEL...",
		Short: "Add an alert",
		Long: "Add an alert with the given name=value labels. If the first argument has no \"=\", it\n" +
			"is the alertname. Without --end, the alert resolves after the configured\n" +
			"resolve_timeout.",
		Args: argsBetween(1, -1, "at least one name=value label"),
		RunE: func(cmd *cobra.Command, args []string) error {
			a, err := r.con.parseAlert(args, annotations, start, end)
			if err != nil {
				return err
			}
			a.GeneratorURL = generator
			// As in Alertmanager, a node would take the end as the start.
			if now := r.con.now().UTC(); a.StartsAt.IsZero() && a.EndsAt.After(now) {
				a.StartsAt = now
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				if err := c.PostAlerts(ctx, a); err != nil {
					return err
				}
				// Stdout stays empty, as with amtool.
				fmt.Fprintf(r.con.stderr, "Added alert %s\n", formatLabelArgs(a.Labels))
				return nil
			})
		},
	}
	fs := cmd.Flags()
	fs.StringArrayVar(&annotations, "annotation", nil, "Annotation as name=value. May be repeated.")
	fs.StringVar(&start, "start", "", "Start time of the alert, such as "+timeForms+". Defaults to now.")
	fs.StringVar(&end, "end", "", "End time of the alert, in the format of --start.")
	r.con.registerZone(cmd, machineZone)
	fs.StringVar(&generator, "generator-url", "", "URL of the alert's source.")
	return cmd
}

func (con *console) parseAlert(labels, annotations []string, start, end string) (client.PostableAlert, error) {
	var a client.PostableAlert
	var err error
	if a.Labels, err = parseLabels(labels); err != nil {
		return a, err
	}
	if a.Annotations, err = parsePairs("annotation", annotations); err != nil {
		return a, err
	}
	if a.StartsAt, err = con.confirmTime("--start", start, walltime.Last, con.now()); err != nil {
		return a, err
	}
	a.EndsAt, err = con.confirmTime("--end", end, walltime.Start, cmp.Or(a.StartsAt, con.now()))
	return a, err
}
