package cli

import (
	"context"

	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
)

func newWhyCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "why ALERT [MATCHER...]",
		Short: "Explain why an alert was or was not notified",
		Long: "Show the timeline of an alert: when and from where it arrived, which route it took,\n" +
			"what muted it, who was notified, and what happens next. Times are in this\n" +
			"machine's time zone, unless you pass --utc.\n\n" +
			"If no matching alert is firing, it shows those that resolved in the last 24 hours.\n\n" +
			"--show-messages prints the message that is due, or else the next repeat, with secrets masked.\n" +
			"Its incident key is PagerDuty's dedup_key and Opsgenie's alias. Nothing is sent.\n\n" + matcherHelp,
		Example: `  tocsin why DiskFull
  tocsin why DiskFull instance=db1`,
		Args: argsBetween(1, -1, "an alertname or a matcher"),
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	showMessages := cmd.Flags().Bool("show-messages", false,
		"Print what each integration would get now, instead of the timeline. Requires the operator role.")
	cmd.RunE = r.runWithFilter(func(ctx context.Context, c *client.Client, filter []string) error {
		if *showMessages {
			preview, err := c.Messages(ctx, filter)
			if err != nil {
				return err
			}
			r.con.printPreview(&preview)
			return r.con.printIfJSON(preview)
		}
		result, err := c.Why(ctx, filter)
		if err != nil {
			return err
		}
		if r.con.output == formatJSON {
			return printJSON(r.con.stdout, result)
		}
		return result.Write(r.con.stdout, r.con.zone())
	})
	return cmd
}
