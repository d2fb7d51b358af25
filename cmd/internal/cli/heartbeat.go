package cli

import (
	"cmp"
	"context"

	prommodel "github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newHeartbeatCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("heartbeat", "List, call and forget heartbeats"), s)
	cmd.AddCommand(newHeartbeatListCmd(r), newHeartbeatCallCmd(r), newHeartbeatForgetCmd(r))
	return cmd
}

func newHeartbeatListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List heartbeats and pings with their last activity",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.Heartbeats(ctx)
			if err != nil {
				return err
			}
			return r.con.printTruncated(all, func(t *table) { writeHeartbeatRows(r, t, all) })
		}),
	}
}

func writeHeartbeatRows(r *remote, t *table, all model.Heartbeats) {
	if len(all.Heartbeats)+len(all.Pings) == 0 {
		t.row("There are no heartbeats and no pings: see `tocsin help heartbeats`.")
		return
	}
	t.row("HEARTBEAT", "STATE", "LAST", "WITHIN", "FROM")
	for _, h := range all.Heartbeats {
		t.row(h.Source(), h.State(), r.con.formatTime(h.Last), prommodel.Duration(h.After.Duration()).String(), cmp.Or(h.From, "-"))
	}
	for _, p := range all.Pings {
		t.row("ping to "+p.Receiver, p.State(), r.con.formatTime(p.Last), prommodel.Duration(p.Every.Duration()).String(), "this cluster")
	}
}

func newHeartbeatCallCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:     "call NAME",
		Short:   "Send a heartbeat",
		Long:    "Send a heartbeat to report that a job has run. It prints nothing, so cron sends no mail.",
		Example: "  ./backup.sh && tocsin heartbeat call nightly-backup",
		Args:    argsBetween(1, 1, "a heartbeat name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error { return c.SendHeartbeat(ctx, args[0]) })
		},
	}
}

func newHeartbeatForgetCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "forget NAME [LABEL=VALUE...]",
		Short: "Stop monitoring a decommissioned heartbeat source",
		Long: "Stop monitoring the sources of a heartbeat that have these labels, or all its sources,\n" +
			"and resolve their alerts. A source is monitored again if it sends another heartbeat.\n" +
			"A heartbeat without sources still fires after its timeout; to prevent that, remove it\n" +
			"from tocsin.yml.",
		Example: "  tocsin heartbeat forget prometheus cluster=old",
		Args:    argsBetween(1, -1, "a heartbeat name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := parsePairs("label", args[1:])
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				forgotten, err := c.ForgetHeartbeat(ctx, args[0], apitypes.ForgetHeartbeatRequest{Labels: labels})
				if err != nil {
					return err
				}
				return r.con.print(forgotten, func(t *table) {
					for _, h := range forgotten {
						t.row("Forgot " + h.Source())
					}
				})
			})
		},
	}
}
