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

func newRaft(s Streams) *cobra.Command {
	cmd, r := attach(group("raft", "Show and change who is in the cluster"), s)
	cmd.AddCommand(newListPeers(r), newJoin(r), newRemovePeer(r), newTransfer(r),
		newPromote(r), newDemote(r), newSetAddress(r), newAutopilot(r), newRecover(r))
	cmd.AddCommand(newJoinAt(r), newAdmit(r), newJoinToken(r), newKeys(r))
	return cmd
}

func newJoin(r *remote) *cobra.Command {
	var p client.NewPeer
	return &cobra.Command{
		Use:   "add-peer ID ADDRESS",
		Short: "Make a node a member, by its ID and Raft address",
		Long: "Make a node a member, by its ID and its Raft address (host:port). A node that is\n" +
			"started with --cluster.peer does this by itself; the command is for a node that\n" +
			"cannot find the others by gossip, and for one whose Raft address has changed.",
		Args: between(2, 2, "a node's ID and its Raft address"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p.ID, p.Address = model.NodeID(args[0]), args[1]
			return r.peers(cmd, func(ctx context.Context, c *client.Client) ([]model.Peer, error) { return c.AddPeer(ctx, p) })
		},
	}
}

// peers runs do and prints the nodes that it answers.
func (r *remote) peers(cmd *cobra.Command, do func(context.Context, *client.Client) ([]model.Peer, error)) error {
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		peers, err := do(ctx, c)
		if err != nil {
			return err
		}
		return r.print(peers, func(t *table) { peerRows(t, peers) })
	})
}

// defaultNodePort is that of the port between nodes.
const defaultNodePort = "9094"

func withPort(address string) string {
	if _, _, err := net.SplitHostPort(address); err == nil {
		return address
	}
	return net.JoinHostPort(strings.Trim(address, "[]"), defaultNodePort)
}

// readJoinToken reads and checks a join token; no file is no token.
func readJoinToken(file string, stdin io.Reader) (string, error) {
	if file == "" {
		return "", nil
	}
	in := stdin
	if file != "-" {
		f, err := os.Open(file)
		if err != nil {
			return "", fmt.Errorf("read the join token: %w", err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, pki.MaxTokenText+1))
	if err != nil {
		return "", fmt.Errorf("read the join token: %w", err)
	}
	if _, err := pki.ParseToken(string(b)); err != nil {
		return "", fmt.Errorf("read the join token in %s: %w; %s", file, err, pki.Next(err))
	}
	return strings.TrimSpace(string(b)), nil
}

// requirements are the words of `raft token require`, as people type them.
var requirements = map[string]model.Requirement{
	"on": model.RequireToken, "configuration": model.RequireConfiguration, "off": model.RequireNothing,
}

func newJoinTokenRequire(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "require on|configuration|off",
		Short: "Say what a node needs to join: a token, the configuration, or nothing",
		Long: "Say what a node needs to join the cluster.\n\n" +
			"  on             a join token\n" +
			"  configuration  a join token, or the secrets of the configuration that the cluster\n" +
			"                 runs, in its own --config.file (the default)\n" +
			"  off            nothing: whoever reaches the port between nodes may join, and gets\n" +
			"                 all secrets of the configuration\n\n" +
			"`tocsin help security-nodes` has the details.",
		Args:      between(1, 1, "on, configuration or off"),
		ValidArgs: []string{"on", "configuration", "off"},
		RunE: func(cmd *cobra.Command, args []string) error {
			what, ok := requirements[strings.ToLower(args[0])]
			if !ok {
				return usagef("%s needs on, configuration or off, not %q", cmd.CommandPath(), args[0])
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				changed, err := c.Require(ctx, what)
				if err != nil {
					return err
				}
				return r.print(map[string]any{"require": what, "changed": changed}, func(t *table) {
					t.row(requireText(what, changed))
				})
			})
		},
	}
}

func requireText(what model.Requirement, changed bool) string {
	if !changed {
		return "Nothing to do. " + joinText(model.JoinPolicy{Require: what})
	}
	text := joinText(model.JoinPolicy{Require: what})
	if what != model.RequireNothing {
		text += " Members stay members. If you do not know all of them, look at `tocsin raft list-peers`, remove the strangers, " +
			"and run `tocsin raft keys rotate ca`."
	}
	return text
}

// joinText says who may join.
func joinText(p model.JoinPolicy) string {
	var text string
	switch {
	case p.Require == model.RequireToken:
		text = "Nodes need a join token."
	case p.Require == model.RequireNothing:
		text = "Whoever reaches the port between nodes may join and gets all secrets of the configuration. " +
			"`tocsin raft token require configuration` closes the cluster."
	case !p.OpenUntil.IsZero():
		text = fmt.Sprintf("Nodes need the secrets of the configuration or a join token. If it has too few secrets, nodes may join from anywhere until %s or "+
			"until there are three, because this cluster was founded by a node without --cluster.peer.", when(p.OpenUntil))
	default:
		text = "Nodes need the secrets of the configuration, or a join token."
	}
	for _, a := range p.Admitted {
		if a.Node == "" {
			text += fmt.Sprintf(" One node may join at %s until %s.", a.Address, when(a.Until))
		}
	}
	for _, u := range p.Unproven {
		text += fmt.Sprintf(" Node %s joined from %s without a proof.", u.Name, u.Address)
	}
	return text
}

func newAdmit(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "admit ADDRESS|ID|NAME",
		Short: "Let the node at an address join, or say that a member is yours",
		Long: "Let one node join that answers at ADDRESS, within the next hour: IP:port, as the node\n" +
			"advertises it to others. It is for nodes at new addresses, where the configuration has too\n" +
			"few secrets to know them by. On a node that has no cluster yet, it founds one.\n\n" +
			"Given a member's ID or name, it ends the warning that this node joined without a proof.",
		Args: between(1, 1, "the address of a new node, as IP:port, or a member's ID or name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				did, err := c.Admit(ctx, args[0])
				if err != nil {
					return err
				}
				return r.print(map[string]string{"did": did}, func(t *table) { t.row(did) })
			})
		},
	}
}

const forceLeave = "Although the nodes that stay would have no quorum."

func newLeave(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use: "leave", Short: "Take this node out of its cluster, and stop it",
		Long: "Take this node out of its cluster, and stop it. Before, it finishes what it is sending,\n" +
			"and another node leads. It is refused where the nodes that stay would have no quorum.\n\n" +
			"The service stays stopped until the machine starts again or somebody starts it. Then the\n" +
			"node says that it was removed. To let it join again, start it with an empty data folder.\n" +
			"`tocsin uninstall` does all this, and takes the service off the machine.",
		Args: nothing,
	}, s)
	force := cmd.Flags().Bool("force", false, forceLeave)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return r.changeMember(cmd, func(ctx context.Context, c *client.Client) (client.Did, error) { return c.Leave(ctx, *force) })
	}
	return cmd
}

// leaveTime bounds leaving a cluster.
const leaveTime = 30 * time.Second

// leaveStep has this machine's node leave its cluster.
type leaveStep struct {
	node  *client.Client
	force bool
}

func (leaveStep) String() string { return "this node is no member of a cluster" }

// Done implements install.Step.
func (leaveStep) Done(context.Context, *install.Machine) (bool, error) { return false, nil }

// Do implements install.Step.
func (s leaveStep) Do(ctx context.Context, _ *install.Machine) (func(context.Context) error, error) {
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	_, err := s.node.Leave(ctx, s.force)
	return nil, err
}

// leaveFirst has a plan begin with leaving the cluster. Where that is not possible, the
// plan says what is left to do.
func (i *installer) leaveFirst(ctx context.Context, p *install.Plan, force bool) error {
	socket := filepath.Join(install.DataDir, app.DefaultAdminSocket)
	if !answers(socket) {
		p.Notes = append(p.Notes, "this node does not run, so it cannot leave its cluster: if it is in one, run `tocsin raft remove-peer NAME` on another node")
		return nil
	}
	c, err := client.New("unix://"+socket, client.Options{Transport: http.DefaultTransport})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, leaveTime)
	defer cancel()
	st, err := c.Status(ctx)
	if err != nil {
		return fmt.Errorf("ask this node for its cluster: %w", err)
	}
	if st.Cluster.Quorum.Voters > 1 && st.Node.State != "removed" && st.Node.State != "waiting" {
		p.Steps = append([]install.Step{leaveStep{c, force}}, p.Steps...)
	}
	return nil
}
