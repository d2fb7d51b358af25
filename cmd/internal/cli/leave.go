package cli

import (
	"context"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

const forceQuorumHelp = "Proceed even if the remaining nodes would have no quorum."

func newLeaveCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "leave",
		Short: "Remove this node from its cluster and stop it",
		Long: "Remove this node from its cluster and stop it. The node first finishes the notifications\n" +
			"in flight and transfers leadership. The command fails if the remaining nodes would\n" +
			"have no quorum.\n\n" +
			"If the service is started again, the node reports that it was removed. To rejoin, run\n" +
			"`tocsin raft join ADDRESS` on it. With --raft.auto-recover, as on Kubernetes, it rejoins by\n" +
			"itself. To remove the service too, use `tocsin uninstall`.",
		Args: noArgs,
	}, s)
	force := cmd.Flags().Bool("force", false, forceQuorumHelp)
	cmd.RunE = r.changeMember(func(ctx context.Context, c *client.Client, _ []string) (apitypes.ChangeResult, error) {
		return c.Leave(ctx, *force)
	})
	return cmd
}
