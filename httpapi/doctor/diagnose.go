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
	CheckNode         = "node responds"
	CheckMember       = "membership"
	CheckQuorum       = "quorum"
	CheckSplitCluster = "split cluster"
	CheckStorage      = "storage"
	CheckPorts        = "port between nodes"
	CheckPeers        = "configured peers"
	CheckAddress      = "advertised address"
	CheckClock        = "clock"
	CheckVersions     = "same version"
	CheckConfig       = "same configuration"
	CheckLag          = "same state"
	CheckFile         = "configuration file"
	CheckTeams        = "teams"
	CheckLocalFiles   = "receiver files"
	CheckReceivers    = "receivers"
	CheckForwards     = "forwarding"
	CheckPartner      = "partner"
	CheckDeliveries   = "deliveries"
	CheckPaused       = "notifications"
	CheckJoinPolicy   = "join policy"
	CheckSources      = "sources"
	CheckRefused      = "rejected alerts"
	CheckDropped      = "dropped alerts"
	CheckReplicas     = "replica labels"
	CheckDisk         = "disk space"
	CheckSync         = "disk speed"
	CheckModes        = "permissions"
	CheckFiles        = "open files"
	CheckCertificate  = "certificates"
	CheckBackup       = "backup"
)

// Response holds the facts of one node, or the error that prevented collecting them.
type Answer struct {
	ID   string `json:"id,omitempty"`
	Name string `json:"name,omitempty"`
	// Facts is nil if Error is set.
	Facts *Facts `json:"facts,omitempty"`
	Error string `json:"error,omitempty"`
	// TimedOut is set if the node did not respond in time. Removed is set if it is still running
	// but is no longer a member.
	Silent  bool `json:"timed_out,omitempty"`
	Removed bool `json:"removed,omitempty"`
}

// Diagnose runs all checks on the responses of one cluster's nodes. It performs no I/O.
func Diagnose(answers []Answer) []Check {
	var f found
	var nodes []*Facts
	for i := range answers {
		if a := &answers[i]; a.Facts != nil {
			nodes = append(nodes, a.Facts)
			f.ok(CheckNode, a.Facts.label(), "the node responds")
		}
	}
	stuck := map[string]bool{}
	for i := range answers {
		if a := &answers[i]; a.Facts == nil {
			absent(&f, a, nodes)
			stuck[a.ID] = fateOf(a, nodes) == hung
		}
	}
	silent := !slices.ContainsFunc(nodes, func(n *Facts) bool { return n.Node.PausedUntil.IsZero() })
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

func nameOf(a *Answer) string { return cmp.Or(a.Name, a.ID) }

// checkMembership reports whether the node is a member, has a quorum and has working storage.
func standing(f *found, n *Facts) {
	me, next := n.label(), cmp.Or(n.Next, "check that --cluster.peer names the other nodes, that they are running, and that port 9094 is open between the nodes")
	switch {
	case n.Node.NoCluster != "":
		f.fail(CheckMember, me, strings.TrimSuffix(n.Node.NoCluster, "."), next)
	case n.Node.State == model.StateLeftBehind:
		leftBehind(f, n)
	case n.Node.State == model.StateRemoved:
		f.fail(CheckMember, me, cmp.Or(n.Node.Waiting, "this node was removed from the cluster"), cmp.Or(n.Next, removedFix))
	case n.Node.Waiting != "":
		f.fail(CheckMember, me, "the node is waiting to become a member: "+n.Node.Waiting, next)
	default:
		if len(n.OtherClusterNodes) == 0 && len(n.DuplicateNodes) == 0 {
			f.ok(CheckMember, me, string(n.Node.State))
		}
	}
	switch spare := n.Cluster.Quorum.Reachable - (n.Cluster.Quorum.Voters/2 + 1); {
	case n.Node.Waiting != "" || n.Node.State == model.StateLeftBehind || n.Node.State == model.StateRemoved:
	case !n.Cluster.Quorum.Held:
		f.fail(CheckQuorum, me, fmt.Sprintf("the node reaches %d of %d voters and no leader: new silences last at most an hour, the configuration cannot be changed, and notifications are delayed by up to 20 s and may be duplicated", n.Cluster.Quorum.Reachable, n.Cluster.Quorum.Voters),
			"start the nodes that are down; if they are running, see the \"port between nodes\" check; if a majority is permanently lost, see `tocsin help recover`")
	case n.Cluster.Quorum.Voters > 1 && spare < 1:
		f.warn(CheckQuorum, me, fmt.Sprintf("%d of %d voters respond to the leader: one more failure loses the quorum", n.Cluster.Quorum.Reachable, n.Cluster.Quorum.Voters),
			"start the nodes that are down, and see the \"port between nodes\" check; a cluster needs three nodes to survive a failure")
	default:
		f.ok(CheckQuorum, me, fmt.Sprintf("%d of %d voters respond to the leader", n.Cluster.Quorum.Reachable, n.Cluster.Quorum.Voters))
	}
	if n.Node.Storage != "" {
		f.fail(CheckStorage, me, "the data directory is unusable: "+n.Node.Storage, "free up or replace the disk of "+n.Machine.Folder+"; the node recovers automatically")
	}
}

// checkConfiguredPeers reports each --cluster.peer at which no node was found.
func given(f *found, n *Facts) {
	for _, p := range n.AbsentPeers {
		f.warn(CheckPeers, n.label(), "--cluster.peer: "+p, "correct it in the node's flags, or remove it if that machine is gone; `tocsin status` lists the members' addresses")
	}
	if n.Cluster.Enabled {
		f.unlessSaid(CheckPeers, n.label(), "every --cluster.peer leads to a node")
	}
}

// removedFix is the fix for a node that was removed and is still running.
const removedFix = "stop it; to let it join again, start it with an empty data directory"

// checkPaused reports a node that sends no notifications. allPaused is set if every node that
// responded is paused.
func paused(f *found, n *Facts, silent bool) {
	const fix = "wait for the pause to end; to end a start delay now, restart the node without the flag"
	text := strings.TrimSuffix(n.Node.Paused, ".")
	switch {
	case n.Node.Paused == "":
		f.ok(CheckPaused, n.label(), "the node sends notifications")
	case n.Node.PausedUntil.IsZero():
		f.warn(CheckPaused, n.label(), text, cmp.Or(n.Next, "the other nodes send the notifications; see the \"quorum\" check"))
	case silent:
		f.fail(CheckPaused, n.label(), text+". All other nodes that responded are paused too", fix)
	default:
		f.warn(CheckPaused, n.label(), text, fix)
	}
}

// checkAdvertisedAddress reports advertised addresses that other nodes cannot use.
func address(f *found, n *Facts, all []*Facts) {
	if !n.Cluster.Enabled {
		return
	}
	me := n.label()
	for _, a := range []struct{ flag, address string }{{"--cluster.advertise-address", n.Self.Gossip}, {"--raft.advertise-address", n.Self.Raft}} {
		ip, err := netip.ParseAddrPort(a.address)
		if err != nil || a.address == n.Self.Gossip && a.flag != "--cluster.advertise-address" {
			continue // Host names are covered by checkPorts, and a shared address is checked once.
		}
		why := ""
		switch host := ip.Addr(); {
		case host.IsUnspecified():
			why = "which is not the address of any machine"
		case host.IsLoopback() && !allLocal(all):
			why = "which is a loopback address"
		case host.IsLinkLocalUnicast():
			why = "which is a link-local address"
		case host.IsMulticast():
			why = "which is a multicast address"
		}
		if why != "" {
			f.fail(CheckAddress, me, fmt.Sprintf("the node advertises %s, %s", a.address, why),
				fmt.Sprintf("start it with %s=IP:PORT, using an address that the other nodes can reach (its machine has %s)", a.flag, strings.Join(useful(n.OwnAddresses), ", ")))
			continue
		}
		if !slices.Contains(n.OwnAddresses, ip.Addr().String()) && unreached(n, all) {
			f.fail(CheckAddress, me, fmt.Sprintf("the node advertises %s, which is not an address of its machine, and the other nodes cannot reach it there", a.address),
				fmt.Sprintf("restart it to detect its machine's address again (%s); if the address is set by a flag, or the node is behind NAT, correct %s",
					strings.Join(useful(n.OwnAddresses), ", "), a.flag))
		}
	}
	f.unlessSaid(CheckAddress, me, n.Self.Gossip+", "+n.Self.Raft)
}

// allLoopback reports whether every node advertises a loopback address, as a cluster on one machine
// may.
func allLocal(all []*Facts) bool {
	for _, n := range all {
		for _, p := range n.Peers {
			if ip, err := netip.ParseAddrPort(p.Gossip); err != nil || !ip.Addr().IsLoopback() {
				return false
			}
		}
		if ip, err := netip.ParseAddrPort(n.Self.Gossip); err != nil || !ip.Addr().IsLoopback() {
			return false
		}
	}
	return true
}

// routableAddresses returns the addresses that other machines may be able to reach, for use in a
// message.
func useful(own []string) []string {
	var out []string
	for _, s := range own {
		if ip, err := netip.ParseAddr(s); err == nil && !ip.IsLoopback() && !ip.IsLinkLocalUnicast() {
			out = append(out, s)
		}
	}
	if len(out) == 0 {
		return []string{"only loopback addresses"}
	}
	return out
}

// unreachableFromAll reports whether other nodes probed n and all of them failed.
func unreached(n *Facts, all []*Facts) bool {
	asked := false
	for _, other := range all {
		for _, p := range other.Peers {
			if p.ID != string(n.Node.ID) {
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

// Clock offsets above which the check warns or fails.
const (
	clockOff = time.Second
	clockBad = 5 * time.Second
)

func clocks(f *found, n *Facts) {
	me := n.label()
	if n.Self.ClockSkew == nil {
		if n.Cluster.Quorum.Voters > 1 {
			f.unknown(CheckClock, me, "the clock has not been compared with the other nodes yet", "try again in a minute; the comparison needs two other nodes")
		}
		return
	}
	off := time.Duration(*n.Self.ClockSkew * float64(time.Second))
	text := fmt.Sprintf("%v ahead of most nodes' clocks", off.Round(time.Millisecond))
	switch {
	case off.Abs() < 10*time.Millisecond:
		text = "the clock agrees with most nodes' clocks"
	case off < 0:
		text = fmt.Sprintf("%v behind most nodes' clocks", -off.Round(time.Millisecond))
	}
	const fix = "set the clock and check time synchronization: `timedatectl`, `chronyc tracking`"
	switch {
	case n.Self.ClockCorrected:
		f.fail(CheckClock, me, text+"; the node uses their time until this is fixed", fix)
	case off.Abs() > clockBad:
		f.fail(CheckClock, me, text, fix)
	case off.Abs() > clockOff:
		f.warn(CheckClock, me, text, fix)
	default:
		f.ok(CheckClock, me, text)
	}
}

func file(f *found, n *Facts) {
	// Every reload would reject a copy of the masked text.
	const masked = "do not overwrite it with the output of `tocsin config show`, in which secrets are masked"
	me, c := n.label(), &n.Config
	for _, problem := range c.LeftOut {
		f.fail(CheckTeams, me, problem, "correct the team's file, then run `tocsin config apply --team TEAM FILE`")
	}
	switch {
	case c.Path == "":
	case c.Error != "":
		f.warn(CheckFile, me, c.Path+" cannot be read: "+c.Error, "the cluster keeps its configuration; correct or restore the file, but "+masked)
	case c.Invalid:
		f.warn(CheckFile, me, c.Path+" is not valid, so the node runs the cluster's configuration without its changes", "`tocsin config check "+c.Path+"` lists the problems; correct them and reload")
	case c.Differs:
		f.warn(CheckFile, me, c.Path+" differs from the cluster's configuration", "`tocsin config plan "+c.Path+"` shows the difference; then run `tocsin config apply "+c.Path+"`, or edit the file by hand; "+masked)
	default:
		f.ok(CheckFile, me, c.Path+" matches the cluster's configuration")
	}
}

// Thresholds of the backup and certificate checks.
const (
	backupOld       = 48 * time.Hour
	certificateSoon = 7 * 24 * time.Hour
)

// checkCertificatesAndBackup reports certificates that are unusable or expire soon, and backups
// that are too old.
func aging(f *found, n *Facts) {
	me := n.label()
	if n.TLSProblem != "" {
		f.fail(CheckCertificate, me, n.TLSProblem, "restore the files; they are read for each connection, so no restart is needed")
	}
	if n.Certificate != nil {
		left := n.Certificate.Sub(n.Time)
		switch text := "the node's earliest certificate expiry is " + n.Certificate.UTC().Format("2006-01-02 15:04 MST"); {
		case left <= 0:
			f.fail(CheckCertificate, me, text, "the other nodes reject the certificate; see this node's log and `tocsin help security-nodes`")
		case left < certificateSoon:
			f.warn(CheckCertificate, me, text, "certificates are renewed automatically; see the node's log for why this one was not")
		default:
			f.ok(CheckCertificate, me, text)
		}
	}
	if n.Backup != nil {
		age := n.Time.Sub(*n.Backup).Round(time.Minute)
		if age > backupOld {
			f.warn(CheckBackup, me, fmt.Sprintf("the last successful backup is %v old", age), "see the node's log for backup errors; `tocsin snapshot save FILE` creates a backup now")
		} else {
			f.ok(CheckBackup, me, fmt.Sprintf("%v old", age))
		}
	}
}
