package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

func newListPeersCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list-peers",
		Short: "List the nodes of the cluster",
		Long: "List the nodes of the cluster as the responding node sees them. This works without a\n" +
			"leader. LAG is the number of log entries that a node is behind, and CONTACT is when it\n" +
			"last responded. MODE is degraded if the node is sending without a quorum.",
		Args: noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			peers, err := c.Peers(ctx)
			if err != nil {
				return err
			}
			if text := noLeaderWarning(peers); text != "" {
				fmt.Fprintln(r.con.stderr, text)
			}
			return r.con.print(peers, func(t *table) { writeMemberRows(t, peers, r.con.now()) })
		}),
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
		"Hint: `tocsin status` shows the reason and what to do."
}

func writeMemberRows(t *table, peers []model.Peer, now time.Time) {
	t.row("ID", "NAME", "ADDRESS", "STATE", "ROLE", "VOTER", "VERSION", "APPLIED", "LAG", "CONTACT", "MODE", "NOTES")
	for i := range peers {
		p := &peers[i]
		lag := "-"
		if p.Lag != nil {
			lag = fmt.Sprint(*p.Lag)
		}
		t.row(string(p.ID), orDash(p.Name), orDash(p.Raft), string(p.Condition()), string(p.Role), yesNo(p.Voter),
			orDash(p.Version), numberOrDash(p.Applied), lag, formatLastContact(p, now), peerMode(p), orDash(formatPeerNotes(p)))
	}
}

// peerMode returns the mode in which p sends notifications.
func peerMode(p *model.Peer) string {
	switch {
	case !p.Alive || !p.IsMember():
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
