package cli

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/pki"
	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/install"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

func newRaftCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("raft", "Manage cluster membership, join tokens and keys"), s)
	cmd.AddCommand(newListPeersCmd(r), newAddPeerCmd(r), newRemovePeerCmd(r), newTransferLeadershipCmd(r),
		newPromoteCmd(r), newDemoteCmd(r), newSetAddressCmd(r), newAutopilotCmd(r), newRecoverCmd(r))
	cmd.AddCommand(newJoinCmd(r), newAdmitCmd(r), newJoinTokenCmd(r), newKeysCmd(r))
	return cmd
}

func newAddPeerCmd(r *remote) *cobra.Command {
	var p client.NewPeer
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

// defaultClusterPort is the default port for traffic between nodes.
const defaultClusterPort = "9094"

func withDefaultPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultClusterPort)
}

// readJoinToken reads and validates a join token from file, or from stdin if file is "-". It
// returns "" if file is empty.
func readJoinToken(file string, stdin io.Reader) (string, error) {
	if file == "" {
		return "", nil
	}
	in := stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read join token: %w", err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, pki.MaxTokenText+1))
	if err != nil {
		return "", fmt.Errorf("read join token: %w", err)
	}
	if _, err := pki.ParseToken(string(b)); err != nil {
		return "", fmt.Errorf("read join token from %s: %w\nHint: %s", file, err, pki.Next(err))
	}
	return strings.TrimSpace(string(b)), nil
}

// joinRequirements maps the arguments of `raft token require` to their API values.
var joinRequirements = map[string]model.Requirement{
	"on": model.RequireToken, "configuration": model.RequireConfiguration, "off": model.RequireNothing,
}

func newJoinTokenRequireCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "require on|configuration|off",
		Short: "Set what a node needs in order to join",
		Long: "Set what a node needs in order to join the cluster.\n\n" +
			"  on             a join token\n" +
			"  configuration  a join token, or a --config.file that contains the secrets of the\n" +
			"                 active configuration (the default)\n" +
			"  off            nothing: anyone who can reach the cluster port can join and read\n" +
			"                 all secrets in the configuration\n\n" +
			"See `tocsin help security-nodes`.",
		Args:      argsBetween(1, 1, "on, configuration or off"),
		ValidArgs: []string{"on", "configuration", "off"},
		RunE: func(cmd *cobra.Command, args []string) error {
			requirement, ok := joinRequirements[strings.ToLower(args[0])]
			if !ok {
				return usageErrorf("%s requires on, configuration or off, not %q", cmd.CommandPath(), args[0])
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				changed, err := c.Require(ctx, requirement)
				if err != nil {
					return err
				}
				return r.con.print(map[string]any{"require": requirement, "changed": changed}, func(t *table) {
					t.row(formatRequireResult(requirement, changed))
				})
			})
		},
	}
}

func formatRequireResult(requirement model.Requirement, changed bool) string {
	if !changed {
		return "Nothing to do. " + formatJoinPolicy(model.JoinPolicy{Require: requirement})
	}
	text := formatJoinPolicy(model.JoinPolicy{Require: requirement})
	if requirement != model.RequireNothing {
		text += " Existing members are not affected. If `tocsin raft list-peers` shows unknown nodes, remove them " +
			"and run `tocsin raft keys rotate ca`."
	}
	return text
}

// formatJoinPolicy describes which nodes may join.
func formatJoinPolicy(p model.JoinPolicy) string {
	var text string
	switch {
	case p.Require == model.RequireToken:
		text = "Nodes need a join token."
	case p.Require == model.RequireNothing:
		text = "Anyone who can reach the cluster port can join and read all secrets in the configuration. " +
			"To prevent this, run `tocsin raft token require configuration`."
	case !p.OpenUntil.IsZero():
		text = fmt.Sprintf("Nodes need the secrets of the configuration or a join token. If it has too few secrets, nodes may join from anywhere until %s or "+
			"until there are three, because this cluster was bootstrapped by a node without --cluster.peer.", formatTime(p.OpenUntil))
	default:
		text = "Nodes need the secrets of the configuration, or a join token."
	}
	for _, a := range p.Admitted {
		if a.Node == "" {
			text += fmt.Sprintf(" One node may join at %s until %s.", a.Address, formatTime(a.Until))
		}
	}
	for _, u := range p.Unproven {
		text += fmt.Sprintf(" Node %s joined from %s without credentials.", u.Name, u.Address)
	}
	return text
}

func newAdmitCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "admit ADDRESS|ID|NAME",
		Short: "Allow the node at an address to join, or mark a member as trusted",
		Long: "Allow one node to join from ADDRESS, its advertised IP:port, within the next hour. Use\n" +
			"this for a node at a new address if the configuration has too few secrets to\n" +
			"authenticate it. On a node that has no cluster yet, the command bootstraps one.\n\n" +
			"Given a member's ID or name, it clears the warning that the member joined without\n" +
			"credentials.",
		Args: argsBetween(1, 1, "a new node's IP:port, or a member's ID or name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				message, err := c.Admit(ctx, args[0])
				if err != nil {
					return err
				}
				return r.con.print(map[string]string{"did": message}, func(t *table) { t.row(message) })
			})
		},
	}
}

const forceQuorumHelp = "Proceed even if the remaining nodes would have no quorum."

func newLeaveCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "leave",
		Short: "Remove this node from its cluster and stop it",
		Long: "Remove this node from its cluster and stop it. The node first finishes the notifications\n" +
			"in flight and transfers leadership. The command fails if the remaining nodes would\n" +
			"have no quorum.\n\n" +
			"If the service is started again, the node reports that it was removed. To rejoin, start\n" +
			"it with an empty data directory. To remove the service too, use `tocsin uninstall`.",
		Args: noArgs,
	}, s)
	force := cmd.Flags().Bool("force", false, forceQuorumHelp)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (client.Did, error) { return c.Leave(ctx, *force) })
	}
	return cmd
}

const leaveTimeout = 30 * time.Second

// leaveStep is the uninstall step that removes the local node from its cluster.
type leaveStep struct {
	node  *client.Client
	force bool
}

func (leaveStep) String() string { return "this node is not a cluster member" }

// Done implements install.Step.
func (leaveStep) Done(context.Context, *install.Machine) (bool, error) { return false, nil }

// Do implements install.Step.
func (s leaveStep) Do(ctx context.Context, _ *install.Machine) (func(context.Context) error, error) {
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	_, err := s.node.Leave(ctx, s.force)
	return nil, err
}

// prependLeaveStep makes p start by leaving the cluster. If the node is not running, it adds a note
// on how to remove the node manually.
func (i *installer) prependLeaveStep(ctx context.Context, p *install.Plan, force bool) error {
	socket := filepath.Join(install.DataDir, app.DefaultAdminSocket)
	if !isSocketReachable(socket) {
		p.Notes = append(p.Notes, "this node is not running, so it cannot leave its cluster: if it is a member of one, run `tocsin raft remove-peer NAME` on another node")
		return nil
	}
	c, err := client.New("unix://"+socket, client.Options{Transport: http.DefaultTransport})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
	defer cancel()
	st, err := c.Status(ctx)
	if err != nil {
		return fmt.Errorf("get node status: %w", err)
	}
	if st.Cluster.Quorum.Voters > 1 && st.Node.State != "removed" && st.Node.State != "waiting" {
		p.Steps = append([]install.Step{leaveStep{c, force}}, p.Steps...)
	}
	return nil
}
