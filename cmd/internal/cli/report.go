package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
	"tocsin/httpapi/report"
)

func newReportCmd(s Streams) *cobra.Command {
	var since, until string
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "report",
		Short: "Summarize an on-call shift as Markdown",
		Long: "Summarize an on-call shift: what is still firing, each incident and who acknowledged it,\n" +
			"cluster events, active silences, the next week's maintenance and the noisiest rules. The\n" +
			"output is Markdown, for pasting into a chat. The History view of the web UI shows the\n" +
			"same summary.",
		Example: "  tocsin report --since 12h\n  tocsin report --since 18:00 --until 06:00",
		Args:    noArgs,
	}, s)
	fs := cmd.Flags()
	fs.StringVar(&since, "since", "12h", "Start of the shift: "+sinceHelp)
	fs.StringVar(&until, "until", "", "End of the shift, in the same format as --since. Defaults to now.")
	r.con.registerZone(cmd, machineZone)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		from, to, err := r.con.parseRange(since, until)
		if err != nil {
			return err
		}
		zone := r.con.zone()
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			summary, err := c.Report(ctx, from, to, zone.String())
			if err != nil {
				return err
			}
			if r.con.output == formatJSON {
				return printJSON(r.con.stdout, summary)
			}
			_, err = fmt.Fprint(r.con.stdout, report.Markdown(&summary, r.con.now().In(zone)))
			return err
		})
	}
	return cmd
}
