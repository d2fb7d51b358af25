package ui

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
)

// health is the summary of the cluster that every view shows.
type health struct {
	// Node is this node's name.
	Node string
	// State is "live" or "degraded". Text is a short caption.
	State, Text string
	Notices     []notice
}

// notice is a banner message. Kind is "warn" or "crit".
type notice struct{ Kind, Lead, Text string }

func clusterHealth(s *model.Status) health {
	up, all := 0, 0
	var down []string
	for _, p := range s.Peers {
		if !p.Member() && !p.Self {
			continue
		}
		all++
		if p.Alive && !p.Unanswering {
			up++
		} else {
			down = append(down, p.DisplayName())
		}
	}
	h := health{Node: s.Node.Name, State: "live", Text: fmt.Sprintf("%d of %d nodes up", up, all)}
	if all <= 1 {
		h.State, h.Text = "degraded", "Single node"
	}
	if n := worstNotice(s, up, all, down); n.Lead != "" {
		h.State, h.Notices = "degraded", []notice{n}
	}
	if d := s.Cluster.Divergence; d != nil {
		h.State, h.Notices = "degraded", append(h.Notices, notice{"crit", sentence(d.Problem), sentence(d.Repair)})
	}
	if s.Node.Paused != "" {
		h.State, h.Notices = "degraded", append(h.Notices, notice{Kind: "crit", Lead: s.Node.Paused})
	}
	for _, w := range s.Node.Warnings {
		h.Notices = append(h.Notices, notice{Kind: "warn", Text: sentence(w)})
	}
	return h
}

// sentence capitalizes text, which must not be empty, and adds a period.
func sentence(text string) string { return strings.ToUpper(text[:1]) + text[1:] + "." }

// worstNotice returns the notice for the cluster's most serious problem, or the zero notice.
func worstNotice(s *model.Status, up, all int, down []string) notice {
	missing := strings.Join(down, " and ")
	few := fmt.Sprintf("Only %d of %d nodes %s up.", up, all, map[bool]string{true: "is", false: "are"}[up == 1])
	switch {
	case s.Node.Storage != "":
		return notice{"crit", "The disk of this node failed.", s.Node.Storage + ". It still sends notifications, on its own."}
	case len(s.Cluster.SplitClusterNodes) > 0:
		return notice{"crit", "There are two clusters with the same ID.", cmp.Or(s.Cluster.SplitClusterNodes[0].Name, string(s.Cluster.SplitClusterNodes[0].ID)) + " belongs to the other one. Run `tocsin doctor` for the fix."}
	case s.Node.NoCluster != "":
		return notice{"crit", "This node has no cluster.", s.Node.NoCluster}
	case s.Node.Waiting != "":
		return notice{"warn", "This node is not a member of a cluster yet.", s.Node.Waiting}
	case !s.Node.DegradedSince.IsZero() && missing != "":
		return notice{"crit", few, "Down: " + missing + ". Notifications are still sent, but may be delayed or duplicated. Silences last an hour at most, and the configuration cannot be changed."}
	case !s.Cluster.Quorum.Held && missing != "":
		return notice{"crit", few, "Down: " + missing + ". Notifications wait a few seconds for the other nodes, and are then sent. Silences last an hour at most, and the configuration cannot be changed."}
	case !s.Cluster.Quorum.Held:
		return notice{"warn", "The nodes are electing a leader.", "The configuration cannot be changed for a moment. Notifications are still sent."}
	case missing != "":
		return notice{"warn", fmt.Sprintf("%d of %d nodes are up.", up, all), "Down: " + missing + ". Notifications are sent as usual."}
	default:
		return notice{}
	}
}

// clusterBody holds the data for cluster.html.
type clusterBody struct {
	Title, Effect string
	Nodes         []nodeRow
	// Steps lists what the operator should do, if anything.
	Steps   []string
	Pending int
	Watched model.Heartbeats
	Facts   [][2]string
}

type nodeRow struct {
	Name, State string
	Self, Down  bool
	Diverged    bool
	Since       time.Time
	Facts       [][2]string
}

func (u *UI) getCluster(c echo.Context) error {
	st := u.opts.Status()
	b := clusterBody{Pending: st.Node.PendingDeliveries, Watched: u.opts.Heartbeats()}
	voters, up := 0, 0
	var down []string
	for i := range st.Peers {
		peer := &st.Peers[i]
		n := newNodeRow(peer)
		if st.Cluster.Divergence.Includes(peer.ID) && !n.Down {
			n.State, n.Diverged = "Up, but its state differs", true
		}
		b.Nodes = append(b.Nodes, n)
		switch {
		case !peer.Voter:
		case n.Down:
			voters, down = voters+1, append(down, n.Name)
		default:
			voters, up = voters+1, up+1
		}
	}
	b.Title, b.Effect = describeTolerance(up, voters)
	if len(down) > 0 {
		b.Steps = []string{"Start " + strings.Join(down, " or ") + ": sudo systemctl start tocsin", "If a machine is permanently lost: tocsin help recover"}
	}
	b.Facts = [][2]string{{"Cluster", string(st.Cluster.ID)}, {"Leader", cmp.Or(st.Cluster.LeaderName(), "none")}}
	if st.Partner != nil {
		b.Facts = append(b.Facts, [2]string{"Partner", st.Partner.String()})
	}
	if n := st.Node.PendingOverlays; n > 0 {
		b.Facts = append(b.Facts, [2]string{"Sent without a quorum", count(n, "notification") + ", not in the history yet"})
	}
	return u.show(c, "cluster", frame{Title: b.Title, Tab: "Cluster", Live: true, Body: b})
}

// describeTolerance returns how many nodes are up, and how many more may fail.
func describeTolerance(up, voters int) (title, effect string) {
	title = fmt.Sprintf("%d of %d nodes are up", up, voters)
	switch left := up - voters/2 - 1; {
	case voters <= 1:
		return "Single node", "If it fails, no one is notified. Add two nodes."
	case left < 0:
		return title, "Notifications are still sent, but may be delayed or duplicated. Silences last an hour at most, and the configuration cannot be changed."
	case left == 0:
		return title, "If one more fails, notifications may be delayed or duplicated."
	case left == 1:
		return title, "Any one may fail without effect."
	default:
		return title, fmt.Sprintf("Any %d may fail without effect.", left)
	}
}

func newNodeRow(peer *model.Peer) nodeRow {
	n := nodeRow{Name: clip(peer.DisplayName()), Self: peer.Self, Down: !peer.Alive || peer.Unanswering, State: "Up"}
	switch {
	case !peer.Alive:
		n.State, n.Since = "Down", peer.LastSeen.Time
	case peer.Unanswering:
		n.State = "Not responding to the leader"
	case peer.StorageFailed:
		n.State, n.Down = "Disk failed", true
	case peer.Degraded:
		n.State = "Up, without a quorum"
	case peer.Draining:
		n.State = "Stopping"
	}
	n.Facts = [][2]string{{"Role", describeRole(peer)}}
	if peer.ConfigRev > 0 {
		n.Facts = append(n.Facts, [2]string{"Configuration", fmt.Sprintf("version %d", peer.ConfigRev)})
	}
	n.Facts = append(n.Facts, [2]string{"Address", peer.Gossip}, [2]string{"Tocsin", peer.Version})
	if peer.ClockSkew != nil && math.Abs(*peer.ClockSkew) > 1 {
		n.Facts = append(n.Facts, [2]string{"Clock", "wrong by " + timeline.Span(time.Duration(*peer.ClockSkew*float64(time.Second)))})
	}
	return n
}

func describeRole(peer *model.Peer) string {
	switch {
	case !peer.Member():
		return "not a member"
	case peer.Role == model.RoleLeader:
		return "leader"
	case peer.Voter:
		return "follower"
	default:
		return "follower without a vote yet"
	}
}

// maxNodes limits the other nodes that a page lists for failover.
const maxNodes = 8

// hostPattern matches a host name or an IPv4 address. A content security policy allows no other
// form.
var hostPattern = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)

// otherNodes returns the advertised API addresses, as host:port, of the members that a browser can
// fail over to.
func otherNodes(s *model.Status) []string {
	var out []string
	for i := range s.Peers {
		p := &s.Peers[i]
		host, port, _ := net.SplitHostPort(p.API)
		if _, err := strconv.ParseUint(port, 10, 16); !p.Self && p.Member() && err == nil && hostPattern.MatchString(host) && len(out) < maxNodes {
			out = append(out, p.API)
		}
	}
	return out
}

// contentSecurityPolicy restricts a page to its own origin, plus health checks of the given nodes.
func contentSecurityPolicy(nodes []string) string {
	return "default-src 'none'; style-src 'self'; script-src 'self'; img-src 'self'; connect-src " +
		strings.Join(append([]string{"'self'"}, nodes...), " ") + "; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
}
