package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

func newAutopilotCmd(r *remote) *cobra.Command {
	get := &cobra.Command{
		Use:   "get",
		Short: "Show the autopilot settings",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.callAutopilot(cmd, func(ctx context.Context, c *client.Client) (model.Autopilot, error) { return c.Autopilot(ctx) })
		},
	}
	return newParentCmd("autopilot", "Configure automatic removal of dead nodes", get, newAutopilotSetCmd(r))
}

func newAutopilotSetCmd(r *remote) *cobra.Command {
	var requested model.Autopilot
	var deadAfter time.Duration
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Change the autopilot settings",
		Long: "Change the settings for automatic removal of dead nodes. Omitted settings are unchanged.\n\n" +
			"Removal is off by default, because a removed node can rejoin only with an empty data\n" +
			"directory. Autopilot never leaves fewer voters than --min-quorum, never breaks the\n" +
			"quorum, and waits while any node is catching up.",
		Args: noArgs,
	}
	fs := cmd.Flags()
	fs.BoolVar(&requested.Cleanup, "cleanup-dead-servers", false, "Remove members that have been down for --dead-after.")
	fs.DurationVar(&deadAfter, "dead-after", 24*time.Hour, "Downtime after which a member is removed. At least 10m.")
	fs.IntVar(&requested.MinQuorum, "min-quorum", 3, "Minimum number of voters to keep.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if !fs.Changed("cleanup-dead-servers") && !fs.Changed("dead-after") && !fs.Changed("min-quorum") {
			return usageErrorf("nothing to set: specify --cleanup-dead-servers, --dead-after or --min-quorum")
		}
		return r.callAutopilot(cmd, func(ctx context.Context, c *client.Client) (model.Autopilot, error) {
			a, err := c.CurrentAutopilot(ctx)
			if err != nil {
				return a, err
			}
			if fs.Changed("cleanup-dead-servers") {
				a.Cleanup = requested.Cleanup
			}
			if fs.Changed("dead-after") {
				a.DeadAfterSeconds = int64(deadAfter / time.Second)
			}
			if fs.Changed("min-quorum") {
				a.MinQuorum = requested.MinQuorum
			}
			return c.SetAutopilot(ctx, a)
		})
	}
	return cmd
}

func (r *remote) callAutopilot(cmd *cobra.Command, fn func(context.Context, *client.Client) (model.Autopilot, error)) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		a, err := fn(ctx, c)
		if err != nil {
			return err
		}
		return r.con.print(a, func(t *table) {
			t.row("Remove dead members", yesNo(a.Cleanup))
			t.row("Dead after", (time.Duration(a.DeadAfterSeconds) * time.Second).String())
			t.row("Minimum voters", fmt.Sprint(a.MinQuorum))
		})
	})
}
