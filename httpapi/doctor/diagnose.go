package doctor

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/model"
)

// The names of the checks.
const (
	CheckNode         = "node answers"
	CheckMember       = "member of the cluster"
	CheckQuorum       = "quorum"
	CheckSplitCluster = "one cluster of this ID"
	CheckStorage      = "storage"
	CheckPorts        = "port between nodes"
	CheckPeers        = "peers given"
	CheckAddress      = "advertised address"
	CheckClock        = "clock"
	CheckVersions     = "same program"
	CheckConfig       = "same configuration"
	CheckLag          = "same state"
	CheckFile         = "configuration file"
	CheckTeams        = "teams"
	CheckLocalFiles   = "files that receivers need"
	CheckReceivers    = "receivers"
	CheckForwards     = "forwarding"
	CheckPartner      = "partner"
	CheckDeliveries   = "deliveries"
	CheckPaused       = "notifications"
	CheckJoinPolicy   = "who may join"
	CheckSources      = "sources"
	CheckRefused      = "posts of alerts"
	CheckDropped      = "dropped alerts"
	CheckReplicas     = "replica labels"
	CheckDisk         = "disk space"
	CheckSync         = "disk speed"
	CheckModes        = "permissions"
	CheckFiles        = "open files"
	CheckCertificate  = "certificates"
	CheckBackup       = "backup"
)

// Answer is one node's facts, or why there are none.
type Answer struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Facts is nil where Error says why.
	Facts *Facts `json:"facts,omitempty"`
	Error string `json:"error,omitempty"`
	// Silent: it did not refuse to answer, there was no answer in time. Removed: it is no
	// member any more, and still runs.
	Silent  bool `json:"silent,omitempty"`
	Removed bool `json:"removed,omitempty"`
}

// Diagnose judges what is known of the nodes of one cluster.
func Diagnose(answers []Answer) []Check {
	var f found
	var nodes []*Facts
	for i := range answers {
		if a := &answers[i]; a.Facts != nil {
			nodes = append(nodes, a.Facts)
			f.ok(CheckNode, a.Facts.label(), "it answers")
		}
	}
	stuck := map[string]bool{}
	for i := range answers {
		if a := &answers[i]; a.Facts == nil {
			absent(&f, a, nodes)
			stuck[a.ID] = fateOf(a, nodes) == hung
		}
	}
	silent := !slices.ContainsFunc(nodes, func(n *Facts) bool { return n.PausedUntil.IsZero() })
	for _, n := range nodes {
		standing(&f, n)
		paused(&f, n, silent)
		joinPolicy(&f, n)
		foreign(&f, n)
		duplicates(&f, n)
		given(&f, n)
		address(&f, n, nodes)
		clocks(&f, n)
		file(&f, n)
		aging(&f, n)
		machine(&f, n.label(), &n.Machine)
		applying(&f, n)
		refusals(&f, n)
		checkLosses(&f, n)
		forwards(&f, n)
		partner(&f, n)
	}
	newcomers(&f, nodes)
	checkSplitCluster(&f, nodes)
	ports(&f, nodes, stuck)
	versions(&f, nodes)
	checkDivergence(&f, nodes)
	lag(&f, nodes)
	localFiles(&f, nodes)
	receivers(&f, nodes)
	deliveries(&f, nodes)
	sources(&f, nodes)
	replicas(&f, nodes)
	return f
}

func nameOf(a *Answer) string {
	if a.Name != "" {
		return a.Name
	}
	return a.ID
}

// standing judges a node's part in the cluster.
func standing(f *found, n *Facts) {
	me, next := n.label(), cmp.Or(n.Next, "see that --cluster.peer names the others, that they run, and that port 9094 is open between the nodes")
	switch {
	case n.NoCluster != "":
		f.fail(CheckMember, me, strings.TrimSuffix(n.NoCluster, "."), next)
	case n.State == model.StateLeftBehind:
		leftBehind(f, n)
	case n.State == model.StateRemoved:
		f.fail(CheckMember, me, cmp.Or(n.Waiting, "this node was removed from the cluster"), cmp.Or(n.Next, removedFix))
	case n.Waiting != "":
		f.fail(CheckMember, me, "it waits to become a member: "+n.Waiting, next)
	default:
		if len(n.OtherClusterNodes) == 0 && len(n.DuplicateNodes) == 0 {
			f.ok(CheckMember, me, string(n.State))
		}
	}
	switch spare := n.Reachable - (n.Voters/2 + 1); {
	case n.Waiting != "" || n.State == model.StateLeftBehind || n.State == model.StateRemoved:
	case !n.Quorum:
		f.fail(CheckQuorum, me, fmt.Sprintf("it sees %d of %d voters and no leader: silences last an hour at most, the configuration cannot be changed, notifications are delayed by up to 20 s and may be duplicated", n.Reachable, n.Voters),
			"start the nodes that are down; where they run, see the check of ports; if most of them are gone for good, `tocsin help recover`")
	case n.Voters > 1 && spare < 1:
		f.warn(CheckQuorum, me, fmt.Sprintf("%d of %d voters answer the leader: one more lost, and there is no quorum", n.Reachable, n.Voters),
			"start the nodes that are down, and see the check of ports; a cluster of two needs a third to be able to lose one")
	default:
		f.ok(CheckQuorum, me, fmt.Sprintf("%d of %d voters answer the leader", n.Reachable, n.Voters))
	}
	if n.Storage != "" {
		f.fail(CheckStorage, me, "its data folder is out of use: "+n.Storage, "free or replace the disk of "+n.Machine.Folder+"; the node comes back by itself")
	}
}

// given judges the peers that a node was given.
func given(f *found, n *Facts) {
	for _, p := range n.AbsentPeers {
		f.warn(CheckPeers, n.label(), "--cluster.peer: "+p, "correct it in the node's flags, or remove it if that machine is gone; `tocsin status` lists the members' addresses")
	}
	if n.Clustered {
		f.unlessSaid(CheckPeers, n.label(), "each leads to a node")
	}
}

// removedFix is the next step where a node was removed and still runs.
const removedFix = "stop it; to let it join again, start it with an empty data folder"

// paused judges whether a node sends notifications at all. silent: none of those that
// answer does.
func paused(f *found, n *Facts, silent bool) {
	const fix = "it ends by itself; a start delay ends at once if you restart the node without the flag"
	text := strings.TrimSuffix(n.Paused, ".")
	switch {
	case n.Paused == "":
		f.ok(CheckPaused, n.label(), "it sends them")
	case n.PausedUntil.IsZero():
		f.warn(CheckPaused, n.label(), text, cmp.Or(n.Next, "the other nodes send them; the check of the quorum says what to do"))
	case silent:
		f.fail(CheckPaused, n.label(), text+". No other node that answers sends any", fix)
	default:
		f.warn(CheckPaused, n.label(), text, fix)
	}
}

// address judges what a node has the others call.
func address(f *found, n *Facts, all []*Facts) {
	if !n.Clustered {
		return
	}
	me := n.label()
	for _, a := range []struct{ flag, address string }{{"--cluster.advertise-address", n.Gossip}, {"--raft.advertise-address", n.Raft}} {
		ip, err := netip.ParseAddrPort(a.address)
		if err != nil || a.address == n.Gossip && a.flag != "--cluster.advertise-address" {
			continue // a name: the check of ports says whether it works; or the same once more
		}
		why := ""
		switch host := ip.Addr(); {
		case host.IsUnspecified():
			why = "which is no machine's"
		case host.IsLoopback() && !allLocal(all):
			why = "which is each machine's own"
		case host.IsLinkLocalUnicast():
			why = "which does not leave its network link"
		case host.IsMulticast():
			why = "which is a group's"
		}
		if why != "" {
			f.fail(CheckAddress, me, fmt.Sprintf("it advertises %s, %s", a.address, why),
				fmt.Sprintf("start it with %s=IP:PORT, an address of this machine that the others reach (it has %s)", a.flag, strings.Join(useful(n.Own), ", ")))
			continue
		}
		if !slices.Contains(n.Own, ip.Addr().String()) && unreached(n, all) {
			f.fail(CheckAddress, me, fmt.Sprintf("it advertises %s, which is not an address of its machine, and the others do not reach it there", a.address),
				fmt.Sprintf("restart it: it finds the address of its machine by itself (%s). Only if its flags name another, or if the others reach it through NAT, correct %s",
					strings.Join(useful(n.Own), ", "), a.flag))
		}
	}
	f.unlessSaid(CheckAddress, me, n.Gossip+", "+n.Raft)
}

// allLocal reports whether the whole cluster is on one machine, by its addresses.
func allLocal(all []*Facts) bool {
	for _, n := range all {
		for _, p := range n.Peers {
			if ip, err := netip.ParseAddrPort(p.Gossip); err != nil || !ip.Addr().IsLoopback() {
				return false
			}
		}
		if ip, err := netip.ParseAddrPort(n.Gossip); err != nil || !ip.Addr().IsLoopback() {
			return false
		}
	}
	return true
}

// useful are addresses that others may reach.
func useful(own []string) []string {
	var out []string
	for _, s := range own {
		if ip, err := netip.ParseAddr(s); err == nil && !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			out = append(out, s)
		}
	}
	if len(out) == 0 {
		return []string{"none but loopback"}
	}
	return out
}

// unreached reports whether no other node reaches n.
func unreached(n *Facts, all []*Facts) bool {
	asked := false
	for _, other := range all {
		for _, p := range other.Peers {
			if p.ID != n.ID {
				continue
			}
			if p.RaftTCP == "" {
				return false
			}
			asked = true
		}
	}
	return asked
}

// clockOff is from where on a clock is wrong, clockBad from where on badly.
const (
	clockOff = time.Second
	clockBad = 5 * time.Second
)

func clocks(f *found, n *Facts) {
	me := n.label()
	if n.Clock == nil {
		if n.Voters > 1 {
			f.unknown(CheckClock, me, "its clock was not compared with the others' yet", "ask again in a minute; it takes two other nodes to say which clock is right")
		}
		return
	}
	off := time.Duration(*n.Clock * float64(time.Second))
	text := fmt.Sprintf("%v ahead of most nodes' clocks", off.Round(time.Millisecond))
	switch {
	case off.Abs() < 10*time.Millisecond:
		text = "it agrees with most nodes' clocks"
	case off < 0:
		text = fmt.Sprintf("%v behind most nodes' clocks", -off.Round(time.Millisecond))
	}
	const fix = "set it and see why it is not kept right: `timedatectl`, `chronyc tracking`"
	switch {
	case n.ClockCorrected:
		f.fail(CheckClock, me, text+"; the node goes by theirs meanwhile", fix)
	case off.Abs() > clockBad:
		f.fail(CheckClock, me, text, fix)
	case off.Abs() > clockOff:
		f.warn(CheckClock, me, text, fix)
	default:
		f.ok(CheckClock, me, text)
	}
}

func file(f *found, n *Facts) {
	// A copy of the shown text would be refused by every reload.
	const masked = "never copy what `tocsin config show` prints over the file, its secrets are masked"
	me, c := n.label(), &n.Config
	for _, problem := range c.LeftOut {
		f.fail(CheckTeams, me, problem, "correct the team's file, then `tocsin config apply --team TEAM FILE`")
	}
	switch {
	case c.Path == "":
	case c.Error != "":
		f.warn(CheckFile, me, c.Path+" cannot be read: "+c.Error, "it changes nothing as long as the cluster has a configuration; correct it, or put your own copy back, and "+masked)
	case c.Invalid:
		f.warn(CheckFile, me, c.Path+" is not valid, so the node runs the cluster's configuration without its changes", "`tocsin config check "+c.Path+"` lists the problems; correct them and reload")
	case c.Differs:
		f.warn(CheckFile, me, c.Path+" is not what the cluster runs", "`tocsin config plan "+c.Path+"` shows the difference; then `tocsin config apply "+c.Path+"`, or edit the file by hand; "+masked)
	default:
		f.ok(CheckFile, me, c.Path+" is what the cluster runs")
	}
}

// What is too old, or ends too soon.
const (
	backupOld       = 48 * time.Hour
	certificateSoon = 7 * 24 * time.Hour
)

// aging judges certificates and backups, where there are any.
func aging(f *found, n *Facts) {
	me := n.label()
	if n.TLSProblem != "" {
		f.fail(CheckCertificate, me, n.TLSProblem, "put the files in place; they are read for each connection, so the node need not be started again")
	}
	if n.Certificate != nil {
		left := n.Certificate.Sub(n.Time)
		switch text := "the first of its certificates ends " + n.Certificate.UTC().Format("2006-01-02 15:04 MST"); {
		case left <= 0:
			f.fail(CheckCertificate, me, text, "the others refuse it: see its log, and `tocsin help security-nodes`")
		case left < certificateSoon:
			f.warn(CheckCertificate, me, text, "nodes renew theirs by themselves: see its log for what keeps this one from it")
		default:
			f.ok(CheckCertificate, me, text)
		}
	}
	if n.Backup != nil {
		age := n.Time.Sub(*n.Backup).Round(time.Minute)
		if age > backupOld {
			f.warn(CheckBackup, me, fmt.Sprintf("the last backup that succeeded is %v old", age), "see its log for why there is none since; `tocsin snapshot save FILE` makes one now")
		} else {
			f.ok(CheckBackup, me, fmt.Sprintf("%v old", age))
		}
	}
}
