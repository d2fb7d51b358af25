package cli

import "github.com/spf13/cobra"

func newRaftCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("raft", "Manage cluster membership, join tokens and keys"), s)
	cmd.AddCommand(newListPeersCmd(r), newRemovePeerCmd(r), newTransferLeadershipCmd(r), newRecoverCmd(r), newResetCmd(r))
	cmd.AddCommand(newJoinCmd(r), newJoinTokenCmd(r), newKeysCmd(r))
	return cmd
}
