package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
	"tocsin/httpapi/report"
)

func newReportCmd(s Streams) *cobra.Command {
	var q client.ReportQuery
	var since, until string
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "report [MATCHER...]",
		Short: "Summarize an on-call shift as Markdown",
		Long: "Summarize an on-call shift: what is still firing, each incident and who acknowledged it,\n" +
			"notes, cluster events, active silences, the next week's maintenance and the noisiest rules.\n" +
			"The output is Markdown, for pasting into a chat. The History view of the web UI shows the\n" +
			"same summary. Matchers select the groups that had a matching alert. With -o json,\n" +
			"\"incidents\" lists every group for which a notification was attempted.\n\n" + matcherHelp,
		Example: "  tocsin report --since 12h\n  tocsin report --since 18:00 --until 06:00\n  tocsin report team=db --since 5d -o json",
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.StringVarP(&q.Receiver, "receiver", "r", "", "Filter by receiver, including escalations and fallbacks to it.")
	fs.StringVar(&since, "since", "12h", "Start of the shift: "+sinceHelp)
	fs.StringVar(&until, "until", "", "End of the shift, in the same format as --since. Defaults to now.")
	r.con.registerZone(cmd, machineZone)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		_, filter, err := r.con.parseMatchers(args)
		if err != nil {
			return err
		}
		if q.Since, q.Until, err = r.con.parseRange(since, until); err != nil {
			return err
		}
		q.Zone, q.Filter, q.List = r.con.zone().String(), filter, r.con.output == formatJSON
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			summary, err := c.Report(ctx, q)
			if err != nil {
				return err
			}
			if q.Receiver != "" && len(args) == 0 && summary.Groups == 0 {
				if err := checkReceiverExists(ctx, c, q.Receiver); err != nil {
					return err
				}
			}
			return r.con.printReport(summary)
		})
	}
	return cmd
}

// reportJSON is the output of `report -o json`. Its incidents are a list, where the API has their counts.
type reportJSON struct {
	apitypes.Report
	Counts    apitypes.ReportIncidents  `json:"incident_counts"`
	Incidents []apitypes.ReportIncident `json:"incidents"`
}

func (con *console) printReport(r apitypes.Report) error {
	unlisted := r.MoreEvents + r.MoreNotes + r.MoreSilences + r.MoreMaintenance
	var err error
	if con.output == formatJSON {
		out := reportJSON{r, r.Incidents, r.IncidentList}
		out.IncidentList = nil
		err = printJSON(con.stdout, out)
		for _, text := range []string{report.IncompleteText(&r, con.zone()), report.UndecidedText(&r)} {
			if text != "" {
				fmt.Fprintln(con.stderr, text)
			}
		}
	} else {
		unlisted += r.Firing.Unlisted + r.Past.Unlisted
		_, err = fmt.Fprint(con.stdout, report.Markdown(&r, con.now().In(con.zone())))
	}
	if unlisted > 0 {
		fmt.Fprintf(con.stderr, "The report leaves out %s.\nHint: matchers or --receiver narrow it, and -o json has all incidents\n",
			wording.Count(unlisted, "item"))
	}
	return err
}
