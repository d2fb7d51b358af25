package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// checkPorts reports the ports that nodes cannot reach on each other. hung holds the IDs of the
// nodes that are hung.
func ports(f *found, nodes []*Facts, stuck map[string]bool) {
	udp := newPings(nodes)
	udp.stuck = stuck
	for _, n := range nodes {
		for i := range n.Peers {
			unreachable(f, n, &n.Peers[i], udp)
		}
		if n.Cluster.Enabled && len(n.Peers) > 0 {
			f.unlessSaid(CheckPorts, n.label(), fmt.Sprintf("the node reaches all peers (%d)", len(n.Peers)))
		}
	}
}

// The results of DescribeNetError that checks depend on.
const (
	refused    = "connection refused"
	unanswered = "timed out"
)

// checkPeerPorts reports the ports of peer p that node n cannot reach.
func unreachable(f *found, n *Facts, p *Reach, udp pings) {
	peer := cmp.Or(p.Name, p.ID)
	if p.Raft == "" {
		f.unknown(CheckPorts, n.label(), "the address of "+peer+" is unknown", "start "+peer+", or remove it with `tocsin raft remove-peer`")
		return
	}
	var ways, open []string
	from, _, _ := net.SplitHostPort(n.Self.Raft)
	for _, w := range []struct{ address, proto, err string }{
		{p.Raft, "tcp", p.RaftTCP}, {p.Gossip, "tcp", p.GossipTCP}, {p.Gossip, "udp", p.GossipUDP},
	} {
		if w.err == "" {
			continue
		}
		_, port, _ := net.SplitHostPort(w.address)
		ways = append(ways, fmt.Sprintf("%s/%s (%s)", w.address, w.proto, w.err))
		open = append(open, fmt.Sprintf("ufw allow proto %s from %s to any port %s", w.proto, from, port))
	}
	if len(ways) == 0 {
		return
	}
	fix := fmt.Sprintf("open the port on the machine of %s and on any firewall in between: `%s` (with firewalld: `firewall-cmd --permanent --add-port=PORT/PROTOCOL`)", peer, strings.Join(open, " && "))
	finding := fmt.Sprintf("the node cannot reach %s at %s", peer, strings.Join(ways, ", "))
	if p.onlyUDP() {
		f.warn(CheckPorts, n.label(), finding+"; TCP is enough, but gossip is faster with both", udp.fix(n, p, peer))
		return
	}
	if p.RaftTCP == refused {
		fix = fmt.Sprintf("nothing is listening there: start %s, or run `ss -lntu` on its machine to see its listen address", peer)
	}
	f.fail(CheckPorts, n.label(), finding, fix)
}

// checkVersions reports nodes that run different versions of Tocsin or of the configuration.
func versions(f *found, nodes []*Facts) {
	by := func(of func(*Facts) string) map[string][]string {
		out := map[string][]string{}
		for _, n := range nodes {
			out[of(n)] = append(out[of(n)], n.label())
		}
		return out
	}
	say := func(groups map[string][]string) string {
		var out []string
		for _, v := range slices.Sorted(maps.Keys(groups)) {
			out = append(out, v+" on "+strings.Join(groups[v], " and "))
		}
		return strings.Join(out, ", ")
	}
	if len(nodes) < 2 {
		return
	}
	programs := by(func(n *Facts) string { return n.Version })
	if len(programs) > 1 {
		f.warn(CheckVersions, "", say(programs), "this is normal during an upgrade; finish it so that all nodes run the same version")
	} else {
		f.ok(CheckVersions, "", say(programs))
	}
	configs := by(func(n *Facts) string { return fmt.Sprintf("version %d", n.Node.ConfigRev) })
	if len(configs) > 1 {
		f.fail(CheckConfig, "", say(configs), "try again in a few seconds; if this persists, see the log of the node that is behind for why it cannot load the new version")
	} else {
		f.ok(CheckConfig, "", say(configs))
	}
}

// maxLag is the number of log entries by which a node may be behind. The facts of different nodes
// are not collected at the same instant.
const behindBy = 1000

// checkLag reports nodes that are far behind the newest applied index.
func lag(f *found, nodes []*Facts) {
	var newest uint64
	for _, n := range nodes {
		newest = max(newest, n.Node.Applied)
	}
	for _, n := range nodes {
		if missing := newest - n.Node.Applied; missing > behindBy {
			f.warn(CheckLag, n.label(), fmt.Sprintf("the node is %d log entries behind", missing), "if it does not catch up within a minute, check its ports and disk")
		}
	}
	if len(nodes) > 1 {
		f.unlessSaidAnywhere(CheckLag, fmt.Sprintf("all nodes are in sync, at index %d", newest))
	}
}

// endpoint is an address that notifications are sent to.
type place struct {
	address string
	proxy   bool
}

// endpointResult summarizes the connection attempts of all nodes to one endpoint.
type outcome struct {
	users  []string          // receiver/integration
	failed map[string]string // error by node
	nodes  int
}

// checkReceivers reports the receiver addresses that nodes cannot connect to.
func receivers(f *found, nodes []*Facts) {
	places := tried(f, nodes)
	for _, p := range slices.SortedFunc(maps.Keys(places), func(a, b place) int { return cmp.Compare(a.address, b.address) }) {
		o := places[p]
		what := strings.Join(o.users, ", ")
		if p.proxy {
			what += " through a proxy"
		}
		for _, node := range slices.Sorted(maps.Keys(o.failed)) {
			finding := fmt.Sprintf("the node cannot reach %s (%s): %s", p.address, what, o.failed[node])
			if len(o.failed) < o.nodes {
				f.fail(CheckReceivers, node, finding, "other nodes reach it: compare this machine's firewall, routes, DNS (/etc/resolv.conf) and proxy with theirs")
			} else {
				f.fail(CheckReceivers, node, finding, "no node reaches it: check the address, that the service is running, and that outbound connections are allowed")
			}
		}
	}
	for _, n := range nodes {
		if len(n.Receivers) > 0 {
			f.unlessSaid(CheckReceivers, n.label(), "the node reaches all receivers")
		}
	}
}

// groupByEndpoint groups the connection attempts by endpoint. It reports the integrations whose
// address is not known in advance as Unknown.
func tried(f *found, nodes []*Facts) map[place]*outcome {
	places := map[place]*outcome{}
	for _, n := range nodes {
		met := map[place]bool{}
		for _, t := range n.Receivers {
			user := t.Receiver + "/" + t.Integration
			if t.Address == "" {
				f.unknown(CheckReceivers, n.label(), fmt.Sprintf("the address of %s is unknown: %s", user, t.Error), "send a test alert: `tocsin alert add`")
				continue
			}
			p := place{t.Address, t.Proxy}
			o := places[p]
			if o == nil {
				o = &outcome{failed: map[string]string{}}
				places[p] = o
			}
			if !slices.Contains(o.users, user) {
				o.users = append(o.users, user)
			}
			if !met[p] {
				met[p] = true
				o.nodes++
			}
			if t.Error != "" {
				o.failed[n.label()] = t.Error
			}
		}
	}
	return places
}

const (
	// minPosts is how often a source must have posted before it matters that a node has not
	// received any of its posts.
	enoughPosts = 20
	// sourceTimeout is how long a source may be silent before it counts as gone.
	sourceSilent = 5 * time.Minute
)

// checkSources reports sources that post to only some nodes. Nodes share their alerts, so this is
// harmless until those nodes fail.
func sources(f *found, nodes []*Facts) {
	if len(nodes) < 2 {
		return
	}
	known := false
	for name, by := range heardBy(nodes) {
		if by.posts < enoughPosts {
			continue
		}
		known = true
		var missed []string
		for _, n := range nodes {
			at, known := by.at[string(n.Node.ID)]
			// A node that has just started may not have received a post yet.
			if n.Time.Sub(n.Node.Started.Time) < sourceSilent && !known || known && by.last.Sub(at.Last) < sourceSilent {
				continue
			}
			missed = append(missed, n.label())
		}
		if len(missed) > 0 {
			slices.Sort(missed)
			f.warn(CheckSources, "", fmt.Sprintf("%s posts its alerts to some nodes, but not to %s", name, strings.Join(missed, ", ")),
				"list every node under alerting.alertmanagers of that Prometheus, and allow it to reach port 9093; otherwise its alerts are lost when the nodes that receive them fail")
		}
	}
	switch {
	case known:
		f.unlessSaid(CheckSources, "", "all sources post to all nodes")
	default:
		f.unknown(CheckSources, "", "not enough data yet: no Prometheus has sent enough batches", fmt.Sprintf("try again in about %d minutes", enoughPosts))
	}
}

// sourceActivity summarizes the posts of one source to all nodes.
type heard struct {
	posts uint64
	last  time.Time
	at    map[string]Source // by node ID
}

func heardBy(nodes []*Facts) map[string]*heard {
	out := map[string]*heard{}
	for _, n := range nodes {
		for _, s := range n.Sources {
			if n.Time.Sub(s.Last) > sourceSilent*2 {
				continue // The source has stopped posting to this node.
			}
			h := out[s.Name]
			if h == nil {
				h = &heard{at: map[string]Source{}}
				out[s.Name] = h
			}
			h.posts += s.Posts
			h.at[string(n.Node.ID)] = s
			if s.Last.After(h.last) {
				h.last = s.Last
			}
		}
	}
	return out
}

// checkReplicaLabels reports labels that duplicate the alerts of replicated Prometheus servers.
func replicas(f *found, nodes []*Facts) {
	worst := map[string]Twin{}
	for _, n := range nodes {
		for _, t := range n.Twins {
			if t.Alerts > worst[t.Label].Alerts {
				worst[t.Label] = t
			}
		}
	}
	for _, label := range slices.Sorted(maps.Keys(worst)) {
		t := worst[label]
		f.warn(CheckReplicas, "", fmt.Sprintf("%d alerts are duplicated because the label %s differs (%s), such as %s: people are notified twice", t.Alerts, label, strings.Join(t.Values, ", "), t.Example),
			fmt.Sprintf("drop it in every Prometheus: alerting: { alert_relabel_configs: [{ action: labeldrop, regex: %s }] }", label))
	}
	if len(nodes) > 0 {
		f.unlessSaid(CheckReplicas, "", "no alert is duplicated by a replica label")
	}
}

// Forward is the result of posting an empty list of alerts to a forwarding target.
type Forward struct {
	Receiver string `json:"receiver"`
	Address  string `json:"address"`
	// Status is the HTTP status, or 0 if there was no response.
	Status int    `json:"status,omitempty"`
	Error  string `json:"error,omitempty"`
	// Ahead is how far the target's clock is ahead, and Valid is how long a forwarded alert fires
	// there. Both are in seconds.
	Ahead float64 `json:"clock_ahead_seconds"`
	Valid float64 `json:"valid_seconds"`
}

// siteSkew is how far the clocks of two clusters may differ without a warning.
const siteSkew = 5 * time.Second

const setClocks = "run NTP in both clusters: `timedatectl set-ntp true`"

func offBy(ahead float64) time.Duration { return (time.Duration(ahead) * time.Second).Abs() }

// checkForwards reports problems with the clusters to which a node forwards alerts.
func forwards(f *found, n *Facts) {
	for _, t := range n.Forwards {
		target := fmt.Sprintf("%s (receiver %s)", t.Address, t.Receiver)
		off := offBy(t.Ahead)
		switch {
		case t.Status == http.StatusUnauthorized || t.Status == http.StatusForbidden:
			f.fail(CheckForwards, n.label(), target+" rejects the token: "+t.Error,
				"run `tocsin token create NAME --role ingest` there, and put the token into the file that forward.http_config names")
		case t.Status == http.StatusNotFound:
			f.fail(CheckForwards, n.label(), target+" has no /api/v2/alerts",
				"configure its base URL, with its route prefix if it has one; Alertmanager has had this API since 0.16")
		case t.Error != "":
			f.fail(CheckForwards, n.label(), target+" does not accept alerts: "+t.Error, "check the address, that the target is running, and that the network allows the connection")
		case off.Seconds() >= t.Valid/2:
			f.fail(CheckForwards, n.label(), fmt.Sprintf("the clock of %s is %s off: alerts resolve there too early or too late", target, off), setClocks)
		case off >= siteSkew:
			f.warn(CheckForwards, n.label(), fmt.Sprintf("the clock of %s is %s off", target, off), setClocks)
		}
	}
	if n.Looped > 0 {
		f.warn(CheckForwards, n.label(), fmt.Sprintf("forwarded alerts came back to this cluster, or were forwarded more than five times: %d dropped since the node started", n.Looped),
			"make each cluster forward only its own alerts, and never to itself; see `tocsin help forwarding`")
	}
	if len(n.Forwards) > 0 {
		f.unlessSaid(CheckForwards, n.label(), "all forwarding targets accept alerts")
	}
}

// Partner describes the partner cluster, and how its configuration compares with this cluster's.
type Partner struct {
	model.PartnerStatus
	// Mutual is set if the partner has a partner configured too.
	Mutual     bool `json:"mutual"`
	SameRoutes bool `json:"same_routes"`
	// HomeInBoth and HomeInNeither hold the labels of one group that is at home in both clusters or
	// in neither. Each is empty if there is no such group.
	HomeInBoth    string `json:"home_in_both,omitempty"`
	HomeInNeither string `json:"home_in_neither,omitempty"`
}

// checkPartner reports problems with a node's link to the partner cluster.
func partner(f *found, n *Facts) {
	const opposite = `make partner.home of one cluster the opposite of the other's, such as region="us" and region!="us"`
	switch p, node := n.Partner, n.label(); {
	case p == nil:
	case p.Error != "":
		f.fail(CheckPartner, node, p.Name+" is unreachable: "+p.Error, "run `tocsin status` there, and check partner.to and the token: `tocsin help two-sites`")
	case p.Heard.IsZero():
		f.unknown(CheckPartner, node, p.Name+" has not responded yet", "try again in a few seconds")
	case !p.Mutual:
		f.fail(CheckPartner, node, p.Name+" has no partner, so it notifies this cluster's alerts, too", "add partner to its tocsin.yml")
	case !p.SameRoutes:
		f.warn(CheckPartner, node, p.Name+" has different routes or receivers: where they differ, both clusters notify", "apply the same alertmanager.yml in both")
	case p.HomeInBoth != "":
		f.warn(CheckPartner, node, "the group "+p.HomeInBoth+" is at home in both clusters, so it may be notified twice", opposite)
	case p.HomeInNeither != "":
		f.warn(CheckPartner, node, "the group "+p.HomeInNeither+" is at home in neither cluster, so it is notified late and possibly twice", opposite)
	case offBy(p.ClockAhead) >= siteSkew:
		f.warn(CheckPartner, node, fmt.Sprintf("the clock of %s is %s off: an older change of a silence may win", p.Name, offBy(p.ClockAhead)), setClocks)
	default:
		f.ok(CheckPartner, node, p.Name+" is connected, and has the same routes and receivers")
	}
}
