package cli

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/datadir"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
	"tocsin/store"
)

func newRecover(r *remote) *cobra.Command {
	var o recoverOptions
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has permanently lost its quorum",
		Long: "Recover a cluster that has permanently lost most of its voters. The command works on\n" +
			"the data directory of a stopped node.\n\n" +
			"  1. Stop all surviving nodes.\n" +
			"  2. Run the command without flags on each of them. It only shows the node's state.\n" +
			"  3. Run it with --lead on the node with the highest term, then index. Start that node.\n" +
			"  4. Run it with --rejoin on the other nodes. Start them with --cluster.peer.\n\n" +
			"--lead makes the node the only voter and keeps its whole log. Changes stored only on\n" +
			"the lost nodes are gone, including records of sent notifications, so every firing\n" +
			"group is notified once more. The previous data is kept in a backup directory.\n\n" +
			"--lead fails while another member is running. Stop that member or, if it has no quorum,\n" +
			"pass --force. Type the cluster ID, or pass it with --confirm, to confirm that the\n" +
			"unreachable nodes are stopped. Recovery starts a new incarnation of the cluster, which\n" +
			"rejects nodes that return with data from the old one.",
		Args: nothing,
	}
	fs := cmd.Flags()
	fs.StringVar(&o.dir, "storage.path", "data/", "Data directory of the node.")
	fs.BoolVar(&o.lead, "lead", false, "Make this node the only voter of its cluster.")
	fs.BoolVar(&o.rejoin, "rejoin", false, "Reset this node's cluster state so that it joins the recovered cluster.")
	fs.StringVar(&o.confirm, "confirm", "", "Cluster ID, to confirm without a prompt that unreachable members are stopped.")
	fs.BoolVar(&o.force, "force", false, "Proceed even if another member is running, unless it reports a quorum.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.checkOutput(); err != nil {
			return err
		}
		if o.lead && o.rejoin {
			return usagef("--lead and --rejoin are mutually exclusive: use --lead on one node and --rejoin on the others")
		}
		return r.recover(cmd.Context(), &o)
	}
	return cmd
}

// recoverOptions holds the flags of `raft recover`.
type recoverOptions struct {
	dir, confirm        string
	lead, rejoin, force bool
}

func (r *remote) recover(ctx context.Context, o *recoverOptions) error {
	keepPrivate()
	folder := datadir.Folder{Dir: o.dir, By: atTheMachine()}
	if o.rejoin {
		return r.rejoin(folder, o)
	}
	s, err := folder.Inspect()
	if err != nil {
		return explainFolder(o.dir, err)
	}
	if !o.lead {
		return r.print(s, func(t *table) { survivorRows(t, &s) })
	}
	if s.Alone && !s.LogMissing {
		r.printf("node %s is the only voter of cluster %s already: nothing to do; start it\n", cmp.Or(s.Name, string(s.Node)), s.Cluster)
		return nil
	}
	silent, err := r.refuseLiving(ctx, &s, o.force, "restart this node instead, and remove lost nodes with `tocsin raft remove-peer`")
	if err != nil {
		return err
	}
	if len(silent) > 0 {
		fmt.Fprintf(r.Err, "Warning: no response from %s. Make sure that they are stopped: a running node is left behind, and changes that only it has are lost. "+
			"If one of them was already recovered with --lead, run --rejoin here instead, or there will be two clusters.\n", strings.Join(silent, ", "))
	}
	if err := r.confirmed(&s, o.confirm, "makes this node the only voter"); err != nil {
		return err
	}
	did, err := folder.MakeOnlyVoter()
	if err != nil {
		return explainFolder(o.dir, err)
	}
	r.printf("node %s is the only voter of cluster %s now\n", cmp.Or(s.Name, string(s.Node)), s.Cluster)
	r.printf("its incarnation is %s; former members are rejected until they rejoin\n", did.Generation)
	r.printf("log entries replayed: %d; groups in doubt, which are notified again if firing: %d\n", did.Replayed, did.Doubted)
	r.printf("the previous data is kept in %s\n"+
		"next: start this node; then run `tocsin raft recover --rejoin` on the other survivors, and start them with --cluster.peer naming this one\n", did.Backup)
	return r.json(did)
}

// localActor returns the audit identity of the current user, in the form used for the admin socket.
func atTheMachine() model.Actor {
	if uid := os.Geteuid(); uid >= 0 {
		return model.Actor{Name: fmt.Sprintf("unix:%d", uid)}
	}
	return model.Actor{Name: "local"}
}

func (r *remote) rejoin(folder datadir.Folder, o *recoverOptions) error {
	s, err := folder.Inspect()
	if err != nil && !errors.Is(err, datadir.ErrNoNode) {
		return explainFolder(o.dir, err)
	}
	if err == nil {
		if err := r.confirmed(&s, o.confirm, "sets aside this node's state"); err != nil {
			return err
		}
	}
	did, err := folder.Rejoin()
	if err != nil {
		return explainFolder(o.dir, err)
	}
	if did.NothingToDo {
		r.printf("this node is ready to join as %s already: nothing to do; start it with --cluster.peer\n", did.NewID)
		return r.json(did)
	}
	r.printf("this node joins cluster %s as %s when it is started; it was %s\n"+
		"the previous data is kept in %s\n"+
		"next: start it with --cluster.peer naming a member of the cluster\n",
		did.Cluster, did.NewID, did.Node, did.Backup)
	return r.json(did)
}

// printIfJSON prints v if the output format is JSON.
func (con *console) json(v any) error {
	if con.output != asJSON {
		return nil
	}
	return printJSON(con.Out, v)
}

func survivorRows(t *table, s *datadir.NodeState) {
	t.row("Cluster", string(s.Cluster))
	t.row("Node", strings.TrimSpace(s.Name+" "+string(s.Node)))
	t.row("Incarnation", s.Generation)
	t.row("Log ends", fmt.Sprintf("at term %d, index %d", s.LastTerm, s.LastIndex))
	if s.LogMissing {
		t.row("Log", "MISSING: only the state is left")
	}
	t.row("State", fmt.Sprintf("applied %d, hash %016x", s.Applied, s.StateHash))
	t.row("Config", "version "+number(s.ConfigRev))
	t.row("Contents", fmt.Sprintf("%d silences, %d groups notified", s.Silences, s.Entries))
	for _, m := range s.Members {
		role := "learner"
		if m.Voter {
			role = "voter"
		}
		t.row("Member", fmt.Sprintf("%s %s, %s, at %s", dash(m.Name), m.ID, role, m.Raft))
	}
	if s.Alone {
		t.row("Next", "nothing to recover: this node is the only voter; start it")
		return
	}
	t.row("Next", "run this on every survivor; on the one with the highest term, then index: `tocsin raft recover --lead`")
}

// confirmClusterID requires the cluster's ID before a destructive action. It prompts if given is
// empty.
func (r *remote) confirmed(s *datadir.NodeState, given, what string) error {
	if given == "" {
		fmt.Fprintf(r.Err, "This %s of cluster %s, index %d. Type the cluster's ID to continue: ", what, s.Cluster, s.LastIndex)
		line, err := bufio.NewReader(r.In).ReadString('\n')
		if err != nil && line == "" {
			fmt.Fprintln(r.Err)
			return errors.New("nothing was changed: confirmation required\nHint: pass the cluster's ID with --confirm to skip the prompt")
		}
		given = strings.TrimSpace(line)
	}
	if given != string(s.Cluster) {
		return fmt.Errorf("nothing was changed: the cluster is %s, not %q", s.Cluster, given)
	}
	return nil
}

// withDataDirHint adds advice to an error from opening the data directory.
func explainFolder(dir string, err error) error {
	switch {
	case errors.Is(err, store.ErrLocked):
		return fmt.Errorf("%w\nHint: the node is running; stop it first, or inspect it with `tocsin status`", err)
	case errors.Is(err, datadir.ErrNoNode):
		return fmt.Errorf("%w\nHint: %s is not a node's data directory; set --storage.path", err, dir)
	}
	return err
}

// Timeouts for probing a member. They are separate because a member whose API hangs may still
// accept connections on its cluster port.
const (
	askWithin  = 3 * time.Second
	dialWithin = time.Second
)

// checkMembersStopped probes the other members of s and returns the names of those that do not
// respond. It fails with hint if a member reports a quorum. Unless force is set, it also fails if
// any member is running, because that member's changes could be lost.
func (r *remote) refuseLiving(ctx context.Context, s *datadir.NodeState, force bool, instead string) (silent []string, err error) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.ID == s.Node {
			continue
		}
		found, there := askMember(ctx, s.Cluster, m)
		if err := ctx.Err(); err != nil { // an interrupted probe does not show that the member is down
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
		switch {
		case there && found.quorum != nil:
			q := found.quorum
			if s.Node != "" && !found.members[s.Node] {
				instead = "this node is no longer a member; rejoin with `tocsin raft recover --rejoin`"
			}
			return nil, fmt.Errorf("the cluster has a quorum: node %s at %s is one of %d reachable voters of %d\nHint: %s", found.name, m.API, q.Reachable, q.Voters, instead)
		case there && !force:
			return nil, fmt.Errorf("node %s %s\nHint: stop it first, and recover it instead if its log is newer (`tocsin help recover`); or pass --force", found.name, found.why)
		case there:
			fmt.Fprintf(r.Err, "node %s %s; stop it before this node is started\n", found.name, found.why)
		default:
			silent = append(silent, found.name)
		}
	}
	return silent, nil
}

// memberProbe is the result of probing a member.
type asked struct {
	name string
	// detail describes a running member that does not report a quorum.
	why     string
	quorum  *model.Quorum // nil unless the member reports a quorum
	members map[model.NodeID]bool
}

// probeMember reports whether m is running. It tries the member's API, then its cluster port.
func askMember(ctx context.Context, id model.ClusterID, m *datadir.Member) (a asked, there bool) {
	a.name = cmp.Or(m.Name, string(m.ID))
	if c, err := client.New(m.API, client.Options{}); m.API != "" && err == nil {
		asking, cancel := context.WithTimeout(ctx, askWithin)
		st, err := c.Status(asking)
		cancel()
		var said *client.Error
		switch {
		case err == nil && st.Cluster.ID == id && st.Cluster.Quorum.Held:
			a.quorum, a.members = &st.Cluster.Quorum, make(map[model.NodeID]bool)
			for i := range st.Peers {
				a.members[st.Peers[i].ID] = st.Peers[i].Member()
			}
			return a, true
		case err == nil && st.Cluster.ID == id:
			a.why = fmt.Sprintf("at %s is running without a quorum", m.API)
			return a, true
		case errors.As(err, &said):
			a.why = fmt.Sprintf("at %s is running but did not report whether it has a quorum (%v)", m.API, err)
			return a, true
		}
	}
	conn, err := (&net.Dialer{Timeout: dialWithin}).DialContext(ctx, "tcp", m.Raft)
	if err != nil {
		return a, false
	}
	_ = conn.Close()
	a.why = fmt.Sprintf("does not respond on its API, but its cluster port %s is open", m.Raft)
	return a, true
}
