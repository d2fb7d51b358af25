package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

const nodeArg = "a node ID or name from list-peers"

func newListPeersCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list-peers",
		Short: "List the nodes of the cluster",
		Long: "List the nodes of the cluster as the responding node sees them. This works without a\n" +
			"leader. LAG is the number of log entries that a node is behind, and CONTACT is when it\n" +
			"last responded. MODE is degraded if the node is sending without a quorum.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				peers, err := c.Peers(ctx)
				if err != nil {
					return err
				}
				if text := noLeaderWarning(peers); text != "" {
					fmt.Fprintln(r.con.stderr, text)
				}
				return r.con.print(peers, func(t *table) { writeMemberRows(t, peers, r.con.now()) })
			})
		},
	}
}

// noLeaderWarning returns a warning if peers has no leader, and "" otherwise.
func noLeaderWarning(peers []model.Peer) string {
	self := "the responding node"
	for i := range peers {
		if peers[i].Role == model.RoleLeader {
			return ""
		}
		if peers[i].Self {
			self = "node " + peers[i].DisplayName()
		}
	}
	return "Warning: the cluster has no leader, so this is the local view of " + self + ". Nodes notify without a quorum.\n" +
		"Hint: if most voters are permanently lost, see `tocsin help recover`."
}

func writeMemberRows(t *table, peers []model.Peer, now time.Time) {
	t.row("ID", "NAME", "ADDRESS", "STATE", "ROLE", "VOTER", "VERSION", "APPLIED", "LAG", "CONTACT", "MODE", "NOTES")
	for i := range peers {
		p := &peers[i]
		lag := "-"
		if p.Lag != nil {
			lag = fmt.Sprint(*p.Lag)
		}
		t.row(string(p.ID), orDash(p.Name), orDash(p.Raft), peerState(p), string(p.Role), yesNo(p.Voter), orDash(p.Version), numberOrDash(p.Applied), lag, formatLastContact(p, now), peerMode(p), orDash(formatMemberNotes(p)))
	}
}

func peerState(p *model.Peer) string {
	switch {
	case p.StorageFailed:
		return "storage-failed"
	case !p.Alive:
		return "gone"
	case p.Draining:
		return "stopping"
	default:
		return "alive"
	}
}

// peerMode returns the mode in which p sends notifications.
func peerMode(p *model.Peer) string {
	switch {
	case !p.Alive || !p.Member():
		return "-"
	case p.Degraded:
		return "degraded"
	case p.Silent:
		return "starting"
	default:
		return "quorum"
	}
}

func formatLastContact(p *model.Peer, now time.Time) string {
	if p.Self {
		return "self"
	}
	if p.Contact.IsZero() {
		return "never"
	}
	return max(0, now.Sub(p.Contact.Time)).Round(100*time.Millisecond).String() + " ago"
}

func formatMemberNotes(p *model.Peer) string {
	var out []string
	if p.Self {
		out = append(out, "(this node)")
	}
	if text := formatClockSkew(p); text != "" {
		out = append(out, text)
	}
	if !p.Alive && !p.LastSeen.IsZero() {
		out = append(out, "last seen "+formatTime(p.LastSeen))
	}
	return strings.Join(out, ", ")
}

// changeMember runs a membership change and prints its result.
func (r *remote) changeMember(cmd *cobra.Command, do func(context.Context, *client.Client) (client.Did, error)) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		done := r.con.startProgress("waiting for the cluster")
		result, err := do(ctx, c)
		done()
		if err != nil {
			return err
		}
		r.con.printf("%s\n", result.Did)
		if r.con.output == formatJSON {
			return printJSON(r.con.stdout, result)
		}
		return nil
	})
}

// withPeerChange makes c apply verb to the node named by its first argument. If force is not empty,
// it adds a --force flag with that help text.
func withPeerChange(r *remote, c *cobra.Command, verb, force string) *cobra.Command {
	change := admin.PeerChange{Verb: verb}
	if force != "" {
		c.Flags().BoolVar(&change.Force, "force", false, force)
	}
	if c.Args == nil {
		c.Args = argsBetween(1, 1, nodeArg)
	}
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if verb == "address" {
			change.Address = args[1]
		}
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (client.Did, error) {
			return c.ChangePeer(ctx, args[0], change)
		})
	}
	return c
}

func newRemovePeerCmd(r *remote) *cobra.Command {
	return withPeerChange(r, &cobra.Command{
		Use:   "remove-peer ID|NAME",
		Short: "Remove a node from the cluster",
		Long: "Remove a node from the cluster, whether or not it is running. The last voter cannot be\n" +
			"removed. Removing a voter that the quorum depends on requires --force, and blocks\n" +
			"writes until enough nodes are back.",
	}, "remove", forceQuorumHelp)
}

func newPromoteCmd(r *remote) *cobra.Command {
	return withPeerChange(r, &cobra.Command{
		Use:   "promote ID|NAME",
		Short: "Promote a node to voter",
		Long: "Promote a node to voter as soon as it has caught up. New nodes are promoted\n" +
			"automatically, so this is needed only after demote.",
	}, "promote", "")
}

func newDemoteCmd(r *remote) *cobra.Command {
	return withPeerChange(r, &cobra.Command{
		Use:   "demote ID|NAME",
		Short: "Demote a node to non-voter",
		Long:  "Demote a node to non-voter. It still replicates the log and sends notifications.",
	}, "demote", forceQuorumHelp)
}

func newSetAddressCmd(r *remote) *cobra.Command {
	return withPeerChange(r, &cobra.Command{
		Use:   "set-address ID|NAME ADDRESS",
		Short: "Set a node's cluster address",
		Long: "Set a node's cluster address (host:port). A running node advertises its own address\n" +
			"(--raft.advertise-address), so this is needed only if the node is unreachable at the\n" +
			"address that the cluster has on record.",
		Args: argsBetween(2, 2, "a node ID or name, and host:port"),
	}, "address", "Proceed even if the node advertises a different address.")
}

func newTransferLeadershipCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "transfer-leadership [ID|NAME]",
		Short: "Transfer leadership to another node",
		Args:  argsBetween(0, 1, "at most one node ID or name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			to := strings.Join(args, "")
			return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (client.Did, error) { return c.TransferLeadership(ctx, to) })
		},
	}
}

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
	var want model.Autopilot
	var after time.Duration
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
	fs.BoolVar(&want.Cleanup, "cleanup-dead-servers", false, "Remove members that have been down for --dead-after.")
	fs.DurationVar(&after, "dead-after", 24*time.Hour, "Downtime after which a member is removed. At least 10m.")
	fs.IntVar(&want.MinQuorum, "min-quorum", 3, "Minimum number of voters to keep.")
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
				a.Cleanup = want.Cleanup
			}
			if fs.Changed("dead-after") {
				a.DeadAfterSeconds = int64(after / time.Second)
			}
			if fs.Changed("min-quorum") {
				a.MinQuorum = want.MinQuorum
			}
			return c.SetAutopilot(ctx, a)
		})
	}
	return cmd
}

func (r *remote) callAutopilot(cmd *cobra.Command, do func(context.Context, *client.Client) (model.Autopilot, error)) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		a, err := do(ctx, c)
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
