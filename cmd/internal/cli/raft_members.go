package cli

import (
	"context"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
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

func newPromoteCmd(r *remote) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "promote ID|NAME",
		Short: "Promote a node to voter",
		Long: "Promote a node to voter as soon as it has caught up. New nodes are promoted\n" +
			"automatically, so this is needed only after demote.",
		Args: argsBetween(1, 1, nodeArg),
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (apitypes.ChangeResult, error) {
			return c.PromotePeer(ctx, args[0])
		})
	}
	return cmd
}

func newDemoteCmd(r *remote) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "demote ID|NAME",
		Short: "Demote a node to non-voter",
		Long:  "Demote a node to non-voter. It still replicates the log and sends notifications.",
		Args:  argsBetween(1, 1, nodeArg),
	}
	force := cmd.Flags().Bool("force", false, forceQuorumHelp)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (apitypes.ChangeResult, error) {
			return c.DemotePeer(ctx, args[0], *force)
		})
	}
	return cmd
}

func newSetAddressCmd(r *remote) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "set-address ID|NAME ADDRESS",
		Short: "Set a node's cluster address",
		Long: "Set a node's cluster address (host:port). A running node advertises its own address\n" +
			"(--raft.advertise-address), so this is needed only if the node is unreachable at the\n" +
			"address that the cluster has on record.",
		Args: argsBetween(2, 2, "a node ID or name, and host:port"),
	}
	force := cmd.Flags().Bool("force", false, "Proceed even if the node advertises a different address.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (apitypes.ChangeResult, error) {
			return c.SetPeerAddress(ctx, args[0], args[1], *force)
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

func newAddPeerCmd(r *remote) *cobra.Command {
	var p apitypes.AddPeerRequest
	return &cobra.Command{
		Use:   "add-peer ID ADDRESS",
		Short: "Add a node by its ID and Raft address",
		Long: "Add a node to the cluster by its ID and Raft address (host:port). A node started with\n" +
			"--cluster.peer joins automatically. Use this command if the node cannot discover the\n" +
			"cluster by gossip, or if its Raft address has changed.",
		Args: argsBetween(2, 2, "a node ID and a Raft address"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p.ID, p.Address = model.NodeID(args[0]), args[1]
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				peers, err := c.AddPeer(ctx, p)
				if err != nil {
					return err
				}
				return r.con.print(peers, func(t *table) { writePeerRows(t, peers) })
			})
		},
	}
}
