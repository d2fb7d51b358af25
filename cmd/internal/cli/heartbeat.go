package cli

import (
	"cmp"
	"context"

	prommodel "github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newHeartbeat(s Streams) *cobra.Command {
	cmd, r := attach(group("heartbeat", "List, call and forget heartbeats"), s)
	cmd.AddCommand(newHeartbeatList(r), newHeartbeatCall(r), newHeartbeatForget(r))
	return cmd
}

func newHeartbeatList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List heartbeats and pings with their last activity",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.Heartbeats(ctx)
				if err != nil {
					return err
				}
				return r.list(all, func(t *table) { heartbeatRows(r, t, all) })
			})
		},
	}
}

func heartbeatRows(r *remote, t *table, all model.Heartbeats) {
	if len(all.Heartbeats)+len(all.Pings) == 0 {
		t.row("There are no heartbeats and no pings: see `tocsin help heartbeats`.")
		return
	}
	t.row("HEARTBEAT", "STATE", "LAST", "WITHIN", "FROM")
	for _, h := range all.Heartbeats {
		t.row(h.Source(), h.State(), r.when(h.Last), prommodel.Duration(h.After.Duration()).String(), cmp.Or(h.From, "-"))
	}
	for _, p := range all.Pings {
		t.row("ping to "+p.Receiver, p.State(), r.when(p.Last), prommodel.Duration(p.Every.Duration()).String(), "this cluster")
	}
}

func newHeartbeatCall(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:     "call NAME",
		Short:   "Send a heartbeat",
		Long:    "Send a heartbeat to report that a job has run. It prints nothing, so cron sends no mail.",
		Example: "  ./backup.sh && tocsin heartbeat call nightly-backup",
		Args:    between(1, 1, "a heartbeat name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error { return c.Beat(ctx, args[0]) })
		},
	}
}

func newHeartbeatForget(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "forget NAME [LABEL=VALUE...]",
		Short: "Stop monitoring a decommissioned heartbeat source",
		Long: "Stop monitoring the sources of a heartbeat that have these labels, or all its sources,\n" +
			"and resolve their alerts. A source is monitored again if it sends another heartbeat.\n" +
			"A heartbeat without sources still fires after its timeout; to prevent that, remove it\n" +
			"from tocsin.yml.",
		Example: "  tocsin heartbeat forget prometheus cluster=old",
		Args:    between(1, -1, "a heartbeat name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			labels, err := parsePairs("label", args[1:])
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				gone, err := c.ForgetHeartbeat(ctx, args[0], admin.Forget{Labels: labels})
				if err != nil {
					return err
				}
				return r.print(gone, func(t *table) {
					for _, h := range gone {
						t.row("Forgot " + h.Source())
					}
				})
			})
		},
	}
}
