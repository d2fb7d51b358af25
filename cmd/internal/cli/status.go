package cli

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
	"tocsin/httpapi/doctor"
)

func newStatus(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use:   "status",
		Short: "Show the status of a node and its cluster",
		Args:  nothing,
	}, s)
	verbose := cmd.Flags().BoolP("verbose", "v", false, "Also show the index and hash of the replicated state.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			st, err := c.Status(ctx)
			if err != nil {
				return err
			}
			r.printf("%s", statusText(&st, *verbose))
			return r.print(st, func(t *table) { peerRows(t, st.Peers) })
		})
	}
	return cmd
}

// formatStatus returns the summary that is printed above the table of nodes.
func statusText(st *model.Status, verbose bool) string {
	var b strings.Builder
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&b, "%-10s %s\n", name, strings.Map(oneLine, fmt.Sprintf(format, args...)))
	}
	line("Node", "%s, %s, Tocsin %s", cmp.Or(st.Node.Name, string(st.Node.ID)), st.Node.State, cmp.Or(st.Build.Version, "of unknown version"))
	if text := cmp.Or(st.Node.NoCluster, st.Node.Waiting); st.Node.State == model.StateRemoved {
		line("REMOVED", "%s", text)
	} else if text != "" {
		line("Waiting", "%s", text)
	}
	if st.Node.Storage != "" {
		line("Storage", "FAILED: %s", st.Node.Storage)
	}
	if st.Node.Paused != "" {
		line("PAUSED", "%s", st.Node.Paused)
	}
	for _, w := range st.Node.Warnings {
		line("Warning", "%s", w)
	}
	line("Quorum", "%s", quorumText(st))
	if l := st.Cluster.Generation; l != nil {
		line("Recovered", "%s", generationText(l))
	}
	for i := range st.Cluster.SplitClusterNodes {
		finding, fix := doctor.DescribeSplitCluster(&st.Cluster.SplitClusterNodes[i], st.Node.State)
		line("WRONG", "%s", finding)
		line("Next", "%s", fix)
	}
	for _, d := range st.DuplicateNodes {
		finding, fix := doctor.DescribeDuplicate(d)
		line("DUPLICATE", "%s", finding)
		line("Next", "%s", fix)
	}
	if d := st.Cluster.Divergence; d != nil {
		line("DIVERGED", "%s", d.Problem)
		line("Next", "%s", d.Repair)
	}
	if !st.Node.DegradedSince.IsZero() && st.Node.NoCluster == "" {
		line("Degraded", "since %s: notifications are delayed by up to 20 s and may be duplicated", when(st.Node.DegradedSince))
	}
	line("Leader", "%s", cmp.Or(st.Cluster.LeaderName(), "none known"))
	for i := range st.OtherClusterNodes {
		finding, fix := doctor.DescribeOtherCluster(&st.OtherClusterNodes[i])
		line("Foreign", "%s: %s", finding, fix)
	}
	if st.Partner != nil {
		line("Partner", "%s", st.Partner)
	}
	line("Config", "%s", configText(st))
	line("Pending", "%s", pendingText(&st.Node))
	if verbose {
		line("State", "index %d, hash %s", st.Node.Applied, st.Node.StateHash)
	}
	b.WriteByte('\n')
	return b.String()
}

// formatPending counts the notifications that have not been sent or recorded yet.
func pendingText(n *model.NodeStatus) string {
	text := "no notifications"
	if n.PendingDeliveries > 0 {
		text = count(n.PendingDeliveries, "notification")
	}
	if n.PendingOverlays > 0 {
		text += "; not in the history yet: " + count(n.PendingOverlays, "group") + " notified without a quorum"
	}
	return text
}

// formatIncarnation describes the recovery that started the cluster's current incarnation.
func generationText(l *model.Generation) string {
	how := "when %s was made the only voter"
	if l.FromBackup {
		how = "when the cluster was bootstrapped from a backup on %s"
	}
	return fmt.Sprintf("incarnation %d began at %s, "+how, l.Number, when(l.Begun), cmp.Or(l.By, "a node"))
}

// electionGracePeriod is how long a lost quorum is attributed to an election in progress.
const electing = 5 * time.Second

func quorumText(st *model.Status) string {
	c, q := &st.Cluster, &st.Cluster.Quorum
	switch {
	case !c.Enabled:
		return "alone: clustering is off"
	case st.Node.State == model.StateRemoved:
		return "none here: this node was removed from the cluster"
	case st.Node.State == model.StateLeftBehind:
		return "none here: the cluster was recovered without this node. See WRONG and Next, or `tocsin doctor`"
	case st.Node.Waiting != "":
		return "none yet: this node is waiting to become a member, see Waiting"
	case !q.Held:
		next := "start the missing nodes; if most are permanently lost, see `tocsin help recover`"
		switch there := q.Reachable > q.Voters/2; {
		case there && time.Since(q.LostAt.Time) < electing:
			next = "an election is in progress; retry in a few seconds"
		case there:
			next = "enough voters are up, but this node cannot reach a leader: `tocsin doctor` shows which ports are blocked"
		}
		return fmt.Sprintf("LOST since %s, %d of %d voters reachable, so silences last an hour at most and the configuration cannot be changed: %s", when(q.LostAt), q.Reachable, q.Voters, next)
	}
	spare := q.Reachable - (q.Voters/2 + 1)
	return fmt.Sprintf("healthy: %d of %d nodes up, %d may fail", q.Reachable, q.Voters, max(0, spare))
}

func configText(st *model.Status) string {
	switch {
	case st.Node.ConfigRev == 0 && st.Node.NoCluster != "":
		return "this node's own file"
	case st.Node.ConfigRev == 0:
		return "none yet"
	}
	text := fmt.Sprintf("version %d", st.Node.ConfigRev)
	for _, p := range st.Peers {
		if p.Alive && p.ConfigRev != 0 && p.ConfigRev != st.Node.ConfigRev {
			text += fmt.Sprintf(", but %s runs %d", p.DisplayName(), p.ConfigRev)
		}
	}
	return text
}

func peerRows(t *table, peers []model.Peer) {
	t.row("ID", "NAME", "ROLE", "ALIVE", "API", "ADDRESS", "VERSION", "CONFIG", "NOTES")
	for i := range peers {
		p := &peers[i]
		t.row(string(p.ID), dash(p.Name), string(p.Role), yesNo(p.Alive), dash(p.API), dash(cmp.Or(p.Raft, p.Gossip)), dash(p.Version), number(p.ConfigRev), dash(notes(p)))
	}
}

func notes(p *model.Peer) string {
	var out []string
	if p.Self {
		out = append(out, "(this node)")
	}
	if p.Degraded {
		out = append(out, "no quorum")
	}
	if p.Unanswering {
		out = append(out, "not responding to the leader")
	}
	if p.StorageFailed {
		out = append(out, "storage failed")
	}
	if text := clockText(p); text != "" {
		out = append(out, text)
	}
	if !p.LastSeen.IsZero() {
		out = append(out, "last seen "+when(p.LastSeen))
	}
	return strings.Join(out, ", ")
}

// formatClockSkew describes p's clock skew if it exceeds one second.
func clockText(p *model.Peer) string {
	if p.ClockSkew == nil || math.Abs(*p.ClockSkew) <= 1 {
		return ""
	}
	off := time.Duration(math.Abs(*p.ClockSkew) * float64(time.Second)).Round(100 * time.Millisecond)
	way := "ahead"
	if *p.ClockSkew < 0 {
		way = "behind"
	}
	text := fmt.Sprintf("clock %s %s", off, way)
	if p.ClockCorrected {
		text += " (using cluster time)"
	}
	return text
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func dash(s string) string { return cmp.Or(s, "-") }

func number(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}

const waitingSince = time.Second

// startProgress prints message to stderr once a second until done is called. Operations that take
// less than a second print nothing.
func (con *console) waiting(what string) (done func()) {
	stop := make(chan struct{})
	var said sync.WaitGroup
	said.Go(func() {
		tick := time.NewTicker(waitingSince)
		defer tick.Stop()
		for seconds := 1; ; seconds++ {
			select {
			case <-stop:
				return
			case <-tick.C:
				fmt.Fprintf(con.Err, "%s (%d s)\n", what, seconds)
			}
		}
	})
	return func() {
		close(stop)
		said.Wait()
	}
}
