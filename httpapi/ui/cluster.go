package ui

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// clusterBody holds the data for cluster.html.
type clusterBody struct {
	Title, Effect string
	Nodes         []nodeRow
	// Steps lists what the operator should do, if anything.
	Steps      []string
	Pending    int
	Heartbeats model.Heartbeats
	Facts      [][2]string
}

type nodeRow struct {
	Name, State string
	Self, Down  bool
	// Faulty is set if the node is up, but has a fault that State describes.
	Faulty bool
	// Degraded is set if the node is up, but has no quorum.
	Degraded bool
	Since    time.Time
	Facts    [][2]string
}

var conditionTexts = map[model.Condition]string{
	model.ConditionGone: "Down", model.ConditionOutdated: "Needs an upgrade", model.ConditionStorage: "Disk failed",
	model.ConditionUnresponsive: "Not responding", model.ConditionBehind: "Up, but behind",
	model.ConditionNoQuorum: "Up, without a quorum", model.ConditionStopping: "Stopping", model.ConditionAlive: "Up",
}

func (u *UI) getCluster(c echo.Context) error {
	st := u.svc.Status()
	b := clusterBody{Pending: st.Node.PendingDeliveries + st.Node.RateLimited, Heartbeats: u.svc.Heartbeats.List()}
	q := st.Cluster.Quorum
	var down []string
	for i := range st.Peers {
		peer := &st.Peers[i]
		if st.Node.State == model.StateRemoved && !peer.Self {
			continue // the members tell a removed node nothing, so its list of them is old
		}
		n := newNodeRow(peer, q.Held)
		switch {
		case !peer.IsMember():
		case n.Down:
			down = append(down, n.Name)
		case st.Cluster.Divergence.Includes(peer.ID):
			n.State, n.Faulty = "Up, but its state differs", true
		case slices.Contains(st.Node.CannotNotify, peer.ID):
			n.State, n.Faulty = "Up, but cannot notify", true
		}
		b.Nodes = append(b.Nodes, n)
	}
	b.Title, b.Effect = describeTolerance(&st)
	if len(down) > 0 {
		ifLost := "If a machine is permanently lost, replace it: tocsin help nodes"
		if !q.ReachesMajority() {
			ifLost = "If a machine is permanently lost: tocsin help recover"
		}
		b.Steps = []string{"Start " + strings.Join(down, " or ") + ": sudo systemctl start tocsin", ifLost}
	}
	b.Facts = [][2]string{{"Cluster", string(st.Cluster.ID)}, {"Leader", cmp.Or(st.Cluster.LeaderName(), "none")}}
	if st.Node.State == model.StateRemoved {
		b.Facts = [][2]string{{"Former cluster", string(st.Cluster.ID)}}
	}
	if s := st.Node.Shadow; s != nil {
		b.Title, b.Effect = "Shadow", "This node runs alone. If it fails, Alertmanager still notifies."
		b.Facts = [][2]string{{"Counted since", s.Since.UTC().Format("2006-01-02 15:04 UTC")}, {"Alertmanager", strings.Join(s.URLs(), ", ")}}
		for _, n := range s.Counts {
			b.Facts = append(b.Facts, [2]string{
				n.Integration,
				fmt.Sprintf("would have notified %s; Alertmanager sent %d", count(int(n.Shadow), "time"), n.AlertmanagerSent),
			})
		}
	}
	if st.Partner != nil {
		b.Facts = append(b.Facts, [2]string{"Partner", st.Partner.String()})
	}
	if n := st.Node.PendingOverlays; n > 0 {
		b.Facts = append(b.Facts, [2]string{"Sent or tried without a quorum", count(n, "notification") + ", not in the history yet"})
	}
	return u.show(c, "cluster", frame{Title: b.Title, Tab: "Cluster", Live: true, Body: b})
}

// describeTolerance returns a title that says how many nodes are up, and a sentence about the
// effect of further failures.
func describeTolerance(s *model.Status) (title, effect string) {
	title = describeUp(s)
	switch q := s.Cluster.Quorum; {
	case s.Node.State == model.StateRemoved:
		return "This node was removed", "Open the Cluster view of a member to see the state of the cluster."
	case s.Node.State == model.StateWaiting:
		return "This node is not a member yet", ""
	case isSingle(s):
		return "Single node", "If it fails, no one is notified. Add two nodes."
	case !q.Held || !q.ReachesMajority():
		return title, "The cluster has no quorum." // the banner says what happens to notifications
	case len(s.Node.CannotNotify) > 0:
		return title, "Not every node can notify. If another node fails, notifications may be delayed or lost."
	case q.Spare() == 0:
		return title, "If one more fails, notifications may be delayed or duplicated."
	case q.Spare() == 1:
		return title, "Any one may fail without effect."
	default:
		return title, fmt.Sprintf("Any %d may fail without effect.", q.Spare())
	}
}

func newNodeRow(peer *model.Peer, hasLeader bool) nodeRow {
	c := peer.Condition()
	n := nodeRow{
		Name: clip(peer.DisplayName()), State: conditionTexts[c], Self: peer.Self, Since: peer.LastSeen.Time,
		Down: !peer.IsUp(), Faulty: c == model.ConditionBehind, Degraded: c == model.ConditionNoQuorum,
	}
	n.Facts = [][2]string{{"Role", describeRole(peer, hasLeader && !n.Down)}}
	if peer.ConfigRev > 0 {
		n.Facts = append(n.Facts, [2]string{"Configuration", fmt.Sprintf("version %d", peer.ConfigRev)})
	}
	n.Facts = append(n.Facts, [2]string{"Address", peer.Gossip}, [2]string{"Tocsin", peer.Version})
	if peer.ClockSkew != nil && math.Abs(*peer.ClockSkew) > 1 {
		n.Facts = append(n.Facts, [2]string{"Clock", "wrong by " + wording.Roughly(time.Duration(*peer.ClockSkew*float64(time.Second)))})
	}
	return n
}

func describeRole(peer *model.Peer, followsLeader bool) string {
	switch {
	case !peer.IsMember():
		return "not a member"
	case peer.Role == model.RoleLeader:
		return "leader"
	case !followsLeader:
		return "member"
	case peer.Voter:
		return "follower"
	default:
		return "follower without a vote yet"
	}
}
