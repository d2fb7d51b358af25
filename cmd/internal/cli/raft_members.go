package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

const nodeArg = "a node ID or name from list-peers"

// changeMember runs a membership change and prints its result.
func (r *remote) changeMember(cmd *cobra.Command, fn func(context.Context, *client.Client) (apitypes.ChangeResult, error)) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		done := r.con.startProgress("waiting for the cluster")
		result, err := fn(ctx, c)
		done()
		if err != nil {
			return err
		}
		r.con.printf("%s\n", result.Message)
		return r.con.printIfJSON(result)
	})
}

func newRemovePeerCmd(r *remote) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-peer ID|NAME",
		Short: "Remove a node from the cluster",
		Long: "Remove a node from the cluster, whether or not it is running. The last voter cannot be\n" +
			"removed. Removing a voter that the quorum depends on requires --force, and blocks\n" +
			"writes until enough nodes are back.",
		Args: argsBetween(1, 1, nodeArg),
	}
	force := cmd.Flags().Bool("force", false, forceQuorumHelp)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (apitypes.ChangeResult, error) {
			return c.RemovePeer(ctx, args[0], *force)
		})
	}
	return cmd
}

func newTransferLeadershipCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leadership [ID|NAME]",
		Short: "Transfer leadership to another node",
		Args:  argsBetween(0, 1, "at most one node ID or name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			to := strings.Join(args, "")
			return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (apitypes.ChangeResult, error) {
				return c.TransferLeadership(ctx, to)
			})
		},
	}
}
