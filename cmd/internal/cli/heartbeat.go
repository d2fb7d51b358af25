package cli

import (
	"cmp"
	"context"
	"math"

	prommodel "github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newHeartbeat(s Streams) *cobra.Command {
	cmd, r := attach(group("heartbeat", "Show, call and forget heartbeats"), s)
	cmd.AddCommand(newHeartbeatList(r), newHeartbeatCall(r), newHeartbeatForget(r))
	return cmd
}

func newHeartbeatList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List when each heartbeat was last heard, and each ping last sent",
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
		Short:   "Say that a job has run",
		Long:    "Say that a job has run. It prints nothing, so that cron sends no mail.",
		Example: "  ./backup.sh && tocsin heartbeat call nightly-backup",
		Args:    between(1, 1, "the name of a heartbeat"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error { return c.Beat(ctx, args[0]) })
		},
	}
}

func newHeartbeatForget(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "forget NAME [LABEL=VALUE…]",
		Short: "Stop watching a source that is gone for good",
		Long: "Stop watching the sources of a heartbeat that have these labels, or all of them, and\n" +
			"resolve their alerts. A source that is heard again is watched again. A heartbeat\n" +
			"that has no source left pages when its time has passed: remove it from tocsin.yml.",
		Example: "  tocsin heartbeat forget prometheus cluster=old",
		Args:    between(1, math.MaxInt, "the name of a heartbeat, and labels"),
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
