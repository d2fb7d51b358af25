package cli

import "github.com/spf13/cobra"

func newRaftCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("raft", "Manage cluster membership, join tokens and keys"), s)
	cmd.AddCommand(newListPeersCmd(r), newAddPeerCmd(r), newRemovePeerCmd(r), newTransferLeadershipCmd(r),
		newPromoteCmd(r), newDemoteCmd(r), newSetAddressCmd(r), newAutopilotCmd(r), newRecoverCmd(r))
	cmd.AddCommand(newJoinCmd(r), newAdmitCmd(r), newJoinTokenCmd(r), newKeysCmd(r))
	return cmd
}
