package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

const nodeArg = "a node ID or name from list-peers"

// changeMember returns the RunE of a command that changes the membership and prints the result.
func (r *remote) changeMember(
	fn func(ctx context.Context, c *client.Client, args []string) (apitypes.ChangeResult, error),
) func(*cobra.Command, []string) error {
	return r.run(func(ctx context.Context, c *client.Client, args []string) error {
		done := r.con.startProgress("waiting for the cluster")
		result, err := fn(ctx, c, args)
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
	cmd.RunE = r.changeMember(func(ctx context.Context, c *client.Client, args []string) (apitypes.ChangeResult, error) {
		return c.RemovePeer(ctx, args[0], *force)
	})
	return cmd
}

func newTransferLeadershipCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leadership [ID|NAME]",
		Short: "Transfer leadership to another node",
		Args:  argsBetween(0, 1, "at most one node ID or name"),
		RunE: r.changeMember(func(ctx context.Context, c *client.Client, args []string) (apitypes.ChangeResult, error) {
			return c.TransferLeadership(ctx, strings.Join(args, ""))
		}),
	}
}
