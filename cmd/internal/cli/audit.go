package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newAuditCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("audit", "Show the audit log"), s)
	cmd.AddCommand(newAuditListCmd(r))
	return cmd
}

func newAuditListCmd(r *remote) *cobra.Command {
	var q client.AuditQuery
	var since, until string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List audit log entries, newest first",
		Example: `  tocsin audit list --since 24h
  tocsin audit list --who ann --action silence`,
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			limit, err := listLimit(cmd, q.Limit)
			if err != nil {
				return err
			}
			if q.Since, q.Until, err = r.con.parseRange(since, until); err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				rows, notice, err := logListing[apitypes.AuditEntry]{
					fetch: func(before uint64, size int) ([]apitypes.AuditEntry, error) {
						q.Before, q.Limit = before, size
						return c.Audit(ctx, q)
					},
					seq: func(a *apitypes.AuditEntry) uint64 { return a.Seq },
				}.read(q.Before, limit)
				if err != nil {
					return err
				}
				defer fmt.Fprint(r.con.stderr, notice)
				return r.con.print(rows, func(t *table) { r.con.writeAuditRows(t, rows) })
			})
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&q.Who, "who", "", "Filter by actor: a token name, a user name or local.")
	fs.StringVar(&q.Action, "action", "", "Filter by action, such as silence.create, or by its prefix, such as silence.")
	fs.StringVar(&q.Target, "target", "", "Filter by target, such as a silence ID or a token name.")
	fs.StringVar(&since, "since", "", "Start of the time range: "+sinceHelp)
	r.con.registerZone(cmd, machineZone)
	fs.StringVar(&until, "until", "", "End of the time range, in the same format as --since.")
	fs.Uint64Var(&q.Before, "before", 0, "Sequence number to continue from: the last one of the previous listing.")
	fs.IntVarP(&q.Limit, "limit", "n", 50, "Maximum number of entries, from 1 to 1000. With --since, the default is all.")
	return cmd
}

func (con *console) writeAuditRows(t *table, rows []apitypes.AuditEntry) {
	t.row("#", "TIME", "WHO", "FROM", "NODE", "ACTION", "TARGET", "OUTCOME", "DETAIL")
	for i := range rows {
		a := &rows[i]
		t.row(strconv.FormatUint(a.Seq, 10), con.formatTime(a.At), orDash(a.Who), orDash(a.From), orDash(cmp.Or(a.NodeName, a.Node)),
			a.Action, orDash(a.Target), a.Outcome, orDash(a.Detail))
	}
}
