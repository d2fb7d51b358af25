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
		Short: "Recover a cluster that has lost most of its voters for good",
		Long: "Recover a cluster that has lost most of its voters for good. It works on the data\n" +
			"folder of a node that does not run.\n\n" +
			"Without --lead or --rejoin it shows what the node has and changes nothing: run it on\n" +
			"every survivor. The one with the highest term and, among equals, the highest index\n" +
			"has the most: stop all survivors, run it there with --lead, start that node; then\n" +
			"run it with --rejoin on the others, and start them with --cluster.peer.\n\n" +
			"--lead refuses while another member runs: one that has no quorum can be stopped, or\n" +
			"left behind with --force. Type the cluster ID, or give it with --confirm, to\n" +
			"confirm that the nodes which do not answer are really stopped. A new generation of\n" +
			"the cluster begins: who comes back with the folder of the old generation is refused, and takes no part.\n\n" +
			"--lead makes the node the only voter, with all that its log has. Changes stored only on\n" +
			"the lost nodes are gone, including records of sent notifications. Every firing group is\n" +
			"therefore notified once more. What was there is kept in a folder.",
		Args: nothing,
	}
	fs := cmd.Flags()
	fs.StringVar(&o.dir, "storage.path", "data/", "The node's data folder.")
	fs.BoolVar(&o.lead, "lead", false, "Make this node the only voter of its cluster.")
	fs.BoolVar(&o.rejoin, "rejoin", false, "Have this node forget its part in the cluster and join the recovered one again.")
	fs.StringVar(&o.confirm, "confirm", "", "The cluster's ID, instead of typing it: the members that do not answer are stopped.")
	fs.BoolVar(&o.force, "force", false, "Although a member still runs that has no quorum, or does not say whether there is one.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := r.checkOutput(); err != nil {
			return err
		}
		if o.lead && o.rejoin {
			return usagef("--lead is for one node, --rejoin for the others")
		}
		return r.recover(cmd.Context(), &o)
	}
	return cmd
}

// recoverOptions are what `raft recover` is to do.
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
	silent, err := r.refuseLiving(ctx, &s, o.force, "start this node again instead; `tocsin raft remove-peer` takes out who is gone")
	if err != nil {
		return err
	}
	if len(silent) > 0 {
		fmt.Fprintf(r.Err, "no answer from %s: make sure that they are stopped. One that still runs is left behind, and what it knows alone is lost; "+
			"one that was made the only voter before is a second cluster: then run --rejoin here instead.\n", strings.Join(silent, ", "))
	}
	if err := r.confirmed(&s, o.confirm, "makes this node the only voter"); err != nil {
		return err
	}
	did, err := folder.MakeOnlyVoter()
	if err != nil {
		return explainFolder(o.dir, err)
	}
	r.printf("node %s is the only voter of cluster %s now\n", cmp.Or(s.Name, string(s.Node)), s.Cluster)
	r.printf("its generation is %s; former members are refused until they have joined again\n", did.Generation)
	r.printf("replayed %d log entries that its state had not yet; %d groups are in doubt, so those that fire are notified again\n", did.Replayed, did.Doubted)
	r.printf("what was there is kept in %s\n"+
		"next: start this node; then run `tocsin raft recover --rejoin` on the other survivors, and start them with --cluster.peer naming this one\n", did.Backup)
	return r.json(did)
}

// atTheMachine is who runs this, as the audit calls who comes by the admin socket.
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
		"what was there is kept in %s\n"+
		"next: start it with --cluster.peer naming a member of the cluster\n",
		did.Cluster, did.NewID, did.Node, did.Backup)
	return r.json(did)
}

func (con *console) json(v any) error {
	if con.output != asJSON {
		return nil
	}
	return printJSON(con.Out, v)
}

func survivorRows(t *table, s *datadir.NodeState) {
	t.row("Cluster", string(s.Cluster))
	t.row("Node", strings.TrimSpace(s.Name+" "+string(s.Node)))
	t.row("Generation", s.Generation)
	t.row("Log ends", fmt.Sprintf("at term %d, index %d", s.LastTerm, s.LastIndex))
	if s.LogMissing {
		t.row("Log", "MISSING: only the state is left")
	}
	t.row("State", fmt.Sprintf("applied %d, hash %016x", s.Applied, s.StateHash))
	t.row("Config", "version "+number(s.ConfigRev))
	t.row("Has", fmt.Sprintf("%d silences, %d groups notified", s.Silences, s.Entries))
	for _, m := range s.Members {
		role := "learner"
		if m.Voter {
			role = "voter"
		}
		t.row("Member", fmt.Sprintf("%s %s, %s, at %s", dash(m.Name), m.ID, role, m.Raft))
	}
	if s.Alone {
		t.row("Next", "nothing to recover: it is the only voter; start it")
		return
	}
	t.row("Next", "run this on every survivor; on the one with the highest term, then index: `tocsin raft recover --lead`")
}

// confirmed has the cluster's ID typed.
func (r *remote) confirmed(s *datadir.NodeState, given, what string) error {
	if given == "" {
		fmt.Fprintf(r.Err, "This %s of cluster %s, index %d. Type the cluster's ID to go on: ", what, s.Cluster, s.LastIndex)
		line, err := bufio.NewReader(r.In).ReadString('\n')
		if err != nil && line == "" {
			fmt.Fprintln(r.Err)
			return errors.New("nothing was changed: the cluster's ID was not typed; give it with --confirm where nobody can type")
		}
		given = strings.TrimSpace(line)
	}
	if given != string(s.Cluster) {
		return fmt.Errorf("nothing was changed: the cluster is %s, not %q", s.Cluster, given)
	}
	return nil
}

// explainFolder says what to do about a data folder.
func explainFolder(dir string, err error) error {
	switch {
	case errors.Is(err, store.ErrLocked):
		return fmt.Errorf("%w: the node runs; stop it first (a node that runs shows what it has with `tocsin status`)", err)
	case errors.Is(err, datadir.ErrNoNode):
		return fmt.Errorf("%w: name the node's data folder with --storage.path; %s is none", err, dir)
	}
	return err
}

// askWithin bounds asking one member how it is, dialWithin dialling its cluster port: each has
// its own time, since a member whose API hangs is still alive.
const (
	askWithin  = 3 * time.Second
	dialWithin = time.Second
)

// refuseLiving refuses where the cluster lives, as far as its members answer, and,
// without force, where any of them runs: what it knows may be lost, and it would be
// left behind. silent are those that do not answer. instead is what to do if there
// is a quorum.
func (r *remote) refuseLiving(ctx context.Context, s *datadir.NodeState, force bool, instead string) (silent []string, err error) {
	for i := range s.Members {
		m := &s.Members[i]
		if m.ID == s.Node {
			continue
		}
		found, there := askMember(ctx, s.Cluster, m)
		if err := ctx.Err(); err != nil { // who was not asked to the end is not dead
			return nil, fmt.Errorf("nothing was changed: %w", err)
		}
		switch {
		case there && found.quorum != nil:
			q := found.quorum
			if s.Node != "" && !found.members[s.Node] {
				instead = "this node is no member of it any more: join it again, `tocsin raft recover --rejoin`"
			}
			return nil, fmt.Errorf("the cluster has a quorum: node %s at %s is one of %d reachable voters of %d: %s", found.name, m.API, q.Reachable, q.Voters, instead)
		case there && !force:
			return nil, fmt.Errorf("node %s %s: stop it first, and if it has more, recover it instead (`tocsin help recover`); or give --force", found.name, found.why)
		case there:
			fmt.Fprintf(r.Err, "node %s %s; stop it before this node is started\n", found.name, found.why)
		default:
			silent = append(silent, found.name)
		}
	}
	return silent, nil
}

// asked is what a member that may be gone answered.
type asked struct {
	name, why string
	quorum    *model.Quorum // nil: it has none, or does not say
	members   map[model.NodeID]bool
}

// askMember asks a member how it is: by its API, and whether anybody listens on its
// port between nodes. there is false if nobody answers.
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
			a.why = fmt.Sprintf("at %s runs without a quorum", m.API)
			return a, true
		case errors.As(err, &said):
			a.why = fmt.Sprintf("at %s runs, and would not say whether there is a quorum (%v)", m.API, err)
			return a, true
		}
	}
	conn, err := (&net.Dialer{Timeout: dialWithin}).DialContext(ctx, "tcp", m.Raft)
	if err != nil {
		return a, false
	}
	_ = conn.Close()
	a.why = fmt.Sprintf("does not answer to people, but somebody listens on its port between nodes, %s", m.Raft)
	return a, true
}
