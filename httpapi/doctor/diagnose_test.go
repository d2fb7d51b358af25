package doctor_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

var now = time.Date(2026, 11, 21, 8, 0, 0, 0, time.UTC)

// healthyNodes returns the facts of three healthy nodes.
func healthyNodes() []*doctor.Facts {
	var out []*doctor.Facts
	for _, id := range []string{"a", "b", "c"} {
		host := map[string]string{"a": "10.0.0.1", "b": "10.0.0.2", "c": "10.0.0.3"}
		skew := 0.002
		f := &doctor.Facts{
			Node:    model.NodeStatus{ID: model.NodeID(id), Name: id, State: model.StateFollower, Started: model.At(now.Add(-time.Hour)), ConfigRev: 4, Applied: 9000},
			Cluster: model.ClusterStatus{Enabled: true, Quorum: model.Quorum{Held: true, Voters: 3, Reachable: 3}},
			Self:    model.Peer{Gossip: host[id] + ":9094", Raft: host[id] + ":9094", ClockSkew: &skew},
			Version: "1.0", Time: now, OwnAddresses: []string{"127.0.0.1", host[id], "fe80::1"},
			Receivers: []doctor.Target{{Receiver: "ops", Integration: "webhook[0]", Address: "hook.test:443", TLS: true}},
			Sources:   []doctor.Source{{Name: "prom1:9090", Posts: 60, First: now.Add(-time.Hour), Last: now.Add(-time.Minute)}},
			Machine: doctor.Machine{
				DataDir: "/var/lib/tocsin", Disks: []doctor.Disk{{Path: "/var/lib/tocsin", Free: 40 << 30, Size: 50 << 30, Inodes: 1000, InodesFree: 900}},
				Sync: doctor.SyncLatency{Median: .001, Worst: .004, Writes: 10}, OpenFiles: 60, FilesLimit: 65536,
			},
			Config: doctor.ConfigFile{Path: "/etc/tocsin/alertmanager.yml"},
		}
		for peerID, h := range host {
			if peerID != id {
				f.Peers = append(f.Peers, doctor.PeerProbe{ID: peerID, Name: peerID, Alive: true, Raft: h + ":9094", Gossip: h + ":9094"})
			}
		}
		slices.SortFunc(f.Peers, func(x, y doctor.PeerProbe) int { return strings.Compare(x.ID, y.ID) })
		out = append(out, f)
	}
	return out
}

func responses(nodes []*doctor.Facts) []doctor.Response {
	var out []doctor.Response
	for _, f := range nodes {
		out = append(out, doctor.Response{Facts: f})
	}
	return out
}

func TestHealthy(t *testing.T) {
	checks := doctor.Diagnose(responses(healthyNodes()))
	for _, c := range checks {
		if c.Result != doctor.OK || c.Fix != "" {
			t.Errorf("got %+v, want OK without a fix", c)
		}
	}
	if len(checks) < 30 || doctor.ExitCode(checks) != 0 {
		t.Errorf("got %d checks and exit code %d, want at least 30 and 0", len(checks), doctor.ExitCode(checks))
	}
}

// TestEachProblemIsReportedOnce introduces one problem at a time, and expects exactly one
// finding, with the right node and a fix.
func TestEachProblemIsReportedOnce(t *testing.T) {
	at := func(d time.Duration) *time.Time { x := now.Add(d); return &x }
	float := func(f float64) *float64 { return &f }
	for name, c := range map[string]struct {
		mutate  func(a, b, c *doctor.Facts)
		check   string
		node    string
		result  doctor.Result
		finding string // substring
		fix     string // substring
	}{
		"DNS fails, but the address is known": {
			func(a, _, _ *doctor.Facts) { a.Receivers[0].DNSFailed = true },
			doctor.CheckReceivers, "a", doctor.Warn, "last known addresses", "don't restart",
		},
		"DNS fails for two receivers": {func(a, _, _ *doctor.Facts) {
			a.Receivers = []doctor.Target{{Address: "a.test:80", Error: "x", DNSFailed: true}, {Address: "b.test:80", Error: "x", DNSFailed: true}}
		}, doctor.CheckReceivers, "a", doctor.Fail, "cannot reach a.test:80, b.test:80", "resolv.conf"},
		"node has no cluster": {func(a, _, _ *doctor.Facts) {
			a.Node.State, a.Cluster.Quorum.Held, a.Node.Waiting, a.Node.NoCluster = "waiting", false, "the others", "This node has no cluster. It notifies using its own file."
		}, doctor.CheckMember, "a", doctor.Fail, "It notifies using its own file", "--cluster.peer"},
		"lost heartbeat": {func(a, b, _ *doctor.Facts) {
			a.LostHeartbeats = []model.Heartbeat{{Name: "prom", Labels: map[string]string{"cluster": "us"}, Last: model.At(now), Lost: true}}
			b.LostHeartbeats = append(a.LostHeartbeats, model.Heartbeat{Name: "backup", Lost: true, Silenced: true})
		}, doctor.CheckHeartbeats, "", doctor.Fail, "prom cluster=us is lost: it was last received at 2026-11-21 08:00:00 UTC", "heartbeat forget prom cluster=us"},
		"broad silence": {func(a, b, _ *doctor.Facts) {
			a.BroadSilences = []doctor.BroadSilence{{ID: "s1", Matchers: `env!="staging"`, Matched: 5, Total: 5}}
			b.BroadSilences = a.BroadSilences
		}, doctor.CheckSilences, "", doctor.Warn, `env!="staging" mutes nearly everything (5 of 5`, "silence expire s1"},
		"held pings": {func(a, b, _ *doctor.Facts) {
			a.Pings = []model.Ping{{Receiver: "snitch", Held: "heartbeat prom is lost"}, {Receiver: "other"}}
			b.Pings = a.Pings
		}, doctor.CheckPings, "", doctor.Fail, "pings to snitch are held", "heartbeats"},
		"anyone can join": {
			func(a, b, _ *doctor.Facts) {
				a.JoinWarnings = []string{"anyone who reaches port 9094 can join"}
				b.JoinWarnings = a.JoinWarnings
			},
			doctor.CheckJoinPolicy, "a", doctor.Warn, "anyone who reaches port 9094 can join", "security-nodes",
		},
		"paused by a start delay": {
			func(a, _, _ *doctor.Facts) {
				a.Node.Paused, a.Node.PausedUntil = "This node sends no notifications until 12:00:00 UTC.", model.At(now.Add(time.Hour))
			},
			doctor.CheckPaused, "a", doctor.Warn, "This node sends no notifications until 12:00:00 UTC", "restart the node without the flag",
		},
		"alerts rejected for several reasons": {func(a, _, _ *doctor.Facts) {
			a.Rejected = []doctor.RejectedSender{
				{Address: "10.0.0.9", Posts: 4, Last: now, Reason: "no_token"},
				{Address: "10.0.0.8", Posts: 1, Last: now, Reason: "role"},
				{Address: "x", Posts: 1, Last: now, Reason: "no_token"},
				{Address: "y", Posts: 1, Last: now, Reason: "no_token"},
			}
		}, doctor.CheckRejected, "a", doctor.Fail, "7 requests with alerts were rejected in the last 5 minutes, the last at 08:00:00 UTC, from 10.0.0.9 (no token), 10.0.0.8 (wrong role), x (no token), 1 more", "access.tokens"},
		"alerts rejected without a token": {func(a, _, _ *doctor.Facts) {
			a.Rejected = []doctor.RejectedSender{{Address: "10.0.0.9", Posts: 1, Last: now, Reason: "no_token"}}
		}, doctor.CheckRejected, "a", doctor.Fail, "from 10.0.0.9 (no token)", "`anonymous: operator` in the access block"},
		"alerts dropped": {func(a, _, _ *doctor.Facts) {
			a.Losses = []model.Loss{{Reason: model.LossTeamLimit, Count: 7, First: model.At(now), Last: model.At(now), From: "10.0.0.8", Example: `alert "A" of team db`}}
		}, doctor.CheckDropped, "a", doctor.Fail, `08:00:00 UTC from 10.0.0.8 (alert "A" of team db)`, "max_alerts"},
		"alerts repaired": {func(a, _, _ *doctor.Facts) {
			a.Losses = []model.Loss{{Reason: model.LossRepaired, Count: 2, First: model.At(now), Last: model.At(now)}}
		}, doctor.CheckDropped, "a", doctor.Warn, "an invalid field dropped or corrected: 2 since", "fix the sender"},
		"alerts rejected because of the role": {func(a, _, _ *doctor.Facts) {
			a.Rejected = []doctor.RejectedSender{{Address: "10.0.0.8", Posts: 1, Last: now, Reason: "role"}}
		}, doctor.CheckRejected, "a", doctor.Fail, "from 10.0.0.8 (wrong role)", "under alertmanagers in prometheus.yml"},
		"file cannot be read": {
			func(a, _, _ *doctor.Facts) {
				a.Files = []doctor.LocalFile{{Path: "/x", Error: "open /x: no such file"}}
			},
			doctor.CheckLocalFiles, "a", doctor.Fail, "open /x: no such file", "create the file",
		},
		"files differ": {
			func(a, b, c *doctor.Facts) {
				a.Files, b.Files, c.Files = []doctor.LocalFile{{Path: "/x", Name: "x", Digest: "1"}}, []doctor.LocalFile{{Path: "/x", Name: "x", Digest: "2"}}, []doctor.LocalFile{{Path: "/x", Name: "x", Digest: "1"}}
			},
			doctor.CheckLocalFiles, "", doctor.Warn, "/x has one content on a and c, another on b", "copy the right file",
		},
		"mistyped peer": {
			func(a, _, _ *doctor.Facts) { a.AbsentPeers = []string{"nod3:9094 does not resolve: no such host"} },
			doctor.CheckPeers, "a", doctor.Warn, "--cluster.peer: nod3:9094 does not resolve", "correct it",
		},
		"paused without a quorum": {
			func(a, _, _ *doctor.Facts) {
				a.Node.Paused = "This node has no quorum and leaves notifications to the other nodes."
			},
			doctor.CheckPaused, "a", doctor.Warn, "leaves notifications to the other nodes", "\"quorum\" check",
		},
		"new node refused admission": {
			func(a, b, _ *doctor.Facts) {
				a.RefusedNodes = []model.RefusedNode{{Address: "10.0.0.4:9094", Reason: "the cluster requires a join token", Next: "run `tocsin raft token create` on a member"}}
				b.RefusedNodes = a.RefusedNodes
			},
			doctor.CheckJoinPolicy, "", doctor.Warn, "a node at 10.0.0.4:9094 was refused admission to the cluster: the cluster requires a join token", "if it is yours, run `tocsin raft token create`",
		},
		"waiting, with a known next step": {
			func(a, _, _ *doctor.Facts) { a.Node.Waiting, a.Next = "a join token", "copy the file" },
			doctor.CheckMember, "a", doctor.Fail, "a join token", "copy the file",
		},
		"waiting, without a known next step": {func(a, _, _ *doctor.Facts) { a.Node.Waiting = "the others" }, doctor.CheckMember, "a", doctor.Fail, "waiting to become", "--cluster.peer"},
		"peer of another cluster": {func(a, _, _ *doctor.Facts) {
			a.OtherClusterNodes = []model.OtherClusterNode{{ID: "x", Name: "am9", Cluster: "c9", Address: "10.0.0.9:9094", Peer: true}}
		}, doctor.CheckMember, "a", doctor.Fail, "peer 10.0.0.9:9094 (am9) belongs to another cluster (c9)", "whose configuration you give up"},
		"contacted by a node of another cluster": {func(a, _, _ *doctor.Facts) {
			a.OtherClusterNodes = []model.OtherClusterNode{{ID: "x", Name: "am9", Cluster: "c9", Address: "10.0.0.9:9094"}}
		}, doctor.CheckMember, "a", doctor.Warn, "node 10.0.0.9:9094 (am9) belongs to another cluster (c9) and contacts", "whose configuration you give up"},
		"peer with another key": {func(a, _, _ *doctor.Facts) {
			a.OtherClusterNodes = []model.OtherClusterNode{{Address: "10.0.0.9:9094", Peer: true}}
		}, doctor.CheckMember, "a", doctor.Fail, "peer 10.0.0.9:9094 gossips with a key", "tocsin raft keys show"},
		"unusable TLS configuration":          {func(a, _, _ *doctor.Facts) { a.TLSProblem = "--cluster.tls-config cannot be used" }, doctor.CheckCertificate, "a", doctor.Fail, "tls-config", "restore the files"},
		"no quorum":                           {func(a, _, _ *doctor.Facts) { a.Cluster.Quorum.Held, a.Cluster.Quorum.Reachable = false, 1 }, doctor.CheckQuorum, "a", doctor.Fail, "1 of 3 voters", "start the nodes"},
		"a voter that is behind is no spare":  {func(a, _, _ *doctor.Facts) { a.Cluster.Quorum.Behind = 1 }, doctor.CheckQuorum, "a", doctor.Warn, "2 of 3 voters keep up", "restart no node"},
		"quorum tolerates no further failure": {func(a, _, _ *doctor.Facts) { a.Cluster.Quorum.Reachable = 2 }, doctor.CheckQuorum, "a", doctor.Warn, "one more failure", "start the nodes"},
		"member that cannot move": {func(a, _, _ *doctor.Facts) {
			a.Node.Blocked, a.Next = "its move to cluster c2", "run `tocsin raft join`"
		}, doctor.CheckMember, "a", doctor.Fail, "waiting for its move to cluster c2", "run `tocsin raft join`"},
		"blocked member without advice": {func(a, _, _ *doctor.Facts) { a.Node.Blocked = "its move" }, doctor.CheckMember, "a", doctor.Fail, "waiting for its move", "log"},
		"mincore is denied":             {func(a, _, _ *doctor.Facts) { a.PageGuardError = "mincore: operation not permitted" }, doctor.CheckPageGuard, "a", doctor.Warn, "not permitted", "SystemCallFilter"},
		"storage error":                 {func(a, _, _ *doctor.Facts) { a.Node.Storage = "input/output error" }, doctor.CheckStorage, "a", doctor.Fail, "input/output", "/var/lib/tocsin"},
		"TCP port blocked":              {func(a, _, _ *doctor.Facts) { a.Peers[0].TCP = "timed out" }, doctor.CheckPorts, "a", doctor.Fail, "b at 10.0.0.2:9094/tcp", "ufw allow proto tcp from 10.0.0.1 to any port 9094"},
		"UDP port blocked":              {func(_, _, c *doctor.Facts) { c.Peers[1].UDP = "no answer to a ping" }, doctor.CheckPorts, "c", doctor.Warn, "10.0.0.2:9094/udp", "proto udp"},
		"connection refused":            {func(a, _, _ *doctor.Facts) { a.Peers[1].TCP = "connection refused" }, doctor.CheckPorts, "a", doctor.Fail, "c at", "start c"},
		"advertises loopback":           {func(a, _, _ *doctor.Facts) { a.Self.Gossip = "127.0.0.1:9094" }, doctor.CheckAddress, "a", doctor.Fail, "a loopback address", "--cluster.advertise-address=IP:PORT, using an address that the other nodes can reach (its machine has 10.0.0.1)"},
		"advertises 0.0.0.0":            {func(a, _, _ *doctor.Facts) { a.Self.Gossip = "0.0.0.0:9094" }, doctor.CheckAddress, "a", doctor.Fail, "not the address of any machine", "--cluster.advertise-address"},
		"small clock skew":              {func(a, _, _ *doctor.Facts) { a.Self.ClockSkew = float(-2) }, doctor.CheckClock, "a", doctor.Warn, "2s behind", "timedatectl"},
		"large clock skew":              {func(a, _, _ *doctor.Facts) { a.Self.ClockSkew, a.Self.ClockCorrected = float(3600), true }, doctor.CheckClock, "a", doctor.Fail, "1h0m0s ahead", "chronyc"},
		"clock unknown":                 {func(a, _, _ *doctor.Facts) { a.Self.ClockSkew = nil }, doctor.CheckClock, "a", doctor.Unknown, "not been compared", "try again"},
		"file is invalid":               {func(a, _, _ *doctor.Facts) { a.Config.Differs, a.Config.Invalid = true, true }, doctor.CheckConfigFile, "a", doctor.Warn, "is not valid", "tocsin config check"},
		"file is a leftover": {func(a, _, _ *doctor.Facts) {
			a.Config.Leftovers = []doctor.Leftover{{Problem: "left out", Next: "apply it"}}
		}, doctor.CheckConfigFile, "a", doctor.Warn, "left out", "apply it"},
		"file is outdated": {func(a, _, _ *doctor.Facts) { a.Config.Differs, a.Config.Outdated, a.Config.Dir = true, true, "/etc/a" }, doctor.CheckConfigFile, "a", doctor.Warn, "was outdated", "`tocsin config export /etc/a`"},
		"no one is notified": {
			func(a, _, _ *doctor.Facts) { a.Config.NotifiesNoOne = true }, doctor.CheckReceivers, "a", doctor.Warn, "no one is notified", "--config.file",
		},
		"reload has failed": {func(a, _, _ *doctor.Facts) {
			a.Config.Outdated, a.Config.FailedReload = true, &doctor.FailedReload{Problem: "reload failed", Next: "try again"}
		}, doctor.CheckConfigFile, "a", doctor.Warn, "reload failed", "try again"},
		"file was edited": {func(a, _, _ *doctor.Facts) { a.Config.Differs = true }, doctor.CheckConfigFile, "a", doctor.Warn, "has an edit that has not been applied", "reload"},
		"versions differ": {func(a, _, _ *doctor.Facts) { a.Version = "0.9" }, doctor.CheckVersions, "", doctor.Warn, "0.9 on a, 1.0 on b and c", "upgrade"},
		"one duplicated alert": {func(a, _, _ *doctor.Facts) {
			a.ReplicaLabels = []doctor.ReplicaLabel{{Label: "replica", Alerts: 1}}
		}, doctor.CheckReplicas, "", doctor.Warn, "1 alert differs", "if the label names the sender, and not what is monitored, drop it: in Thanos Ruler with --alert.label-drop=replica"},
		"lasting lag":                        {func(a, _, _ *doctor.Facts) { a.Self.Behind = true }, doctor.CheckLag, "a", doctor.Warn, "more than 10 s behind", "its link to the leader"},
		"replication lag":                    {func(a, _, _ *doctor.Facts) { a.Node.Applied = 100 }, doctor.CheckLag, "a", doctor.Warn, "8900 log entries behind", "cluster port and disk"},
		"active configurations differ":       {func(a, _, _ *doctor.Facts) { a.Node.ConfigRev = 3 }, doctor.CheckConfig, "", doctor.Fail, "version 3 on a", "log"},
		"receiver unreachable from one node": {func(_, b, _ *doctor.Facts) { b.Receivers[0].Error = "timed out" }, doctor.CheckReceivers, "b", doctor.Fail, "hook.test:443 (Webhook of ops)", "other nodes reach it"},
		"integration keeps failing": {func(_, b, _ *doctor.Facts) {
			b.Node.Applied, b.Failing = b.Node.Applied+1, []doctor.FailingIntegration{{Receiver: "ops", Integration: "webhook[0]", Times: 7, Since: now, Error: "status 403"}}
		}, doctor.CheckDeliveries, "", doctor.Fail, "Webhook of ops since 2026-11-21 08:00:00 UTC, 7 times across all groups: status 403", "tocsin deliveries --outcome failed"},
		"slow send": {func(_, b, _ *doctor.Facts) {
			b.SlowSends = []doctor.SlowSend{{Receiver: "ops", Integration: "webhook[0]", Sends: 2, Seconds: 40}}
		}, doctor.CheckDeliveries, "b", doctor.Warn, "Webhook of ops has not responded for 40 s", "check the receiver"},
		"source posts to one node only":    {func(_, b, c *doctor.Facts) { b.Sources, c.Sources = nil, nil }, doctor.CheckSources, "", doctor.Warn, "prom1:9090 posts its alerts to some nodes, but not to b, c", "alerting.alertmanagers"},
		"source has posted too rarely":     {func(a, b, c *doctor.Facts) { a.Sources[0].Posts, b.Sources[0].Posts, c.Sources[0].Posts = 7, 6, 6 }, doctor.CheckSources, "", doctor.Unknown, "20 times", "only while an alert fires"},
		"source stopped posting to a node": {func(_, _, c *doctor.Facts) { c.Sources[0].Last = now.Add(-9 * time.Minute) }, doctor.CheckSources, "", doctor.Warn, "not to c", "9093"},
		"replica label not dropped": {func(a, _, _ *doctor.Facts) {
			a.ReplicaLabels = []doctor.ReplicaLabel{{Label: "prometheus_replica", Values: []string{"p1", "p2"}, Alerts: 7, Example: "Down"}}
		}, doctor.CheckReplicas, "", doctor.Warn, "7 alerts", "labeldrop, regex: prometheus_replica"},
		"disk full":        {func(a, _, _ *doctor.Facts) { a.Machine.Disks[0].Free = 90 << 20 }, doctor.CheckDisk, "a", doctor.Fail, "90 MiB of 50 GiB", "free up space"},
		"disk nearly full": {func(a, _, _ *doctor.Facts) { a.Machine.Disks[0].Free = 4 << 30 }, doctor.CheckDisk, "a", doctor.Warn, "4.0 GiB of 50 GiB", "free up space"},
		"few free inodes":  {func(a, _, _ *doctor.Facts) { a.Machine.Disks[0].InodesFree = 10 }, doctor.CheckDisk, "a", doctor.Warn, "10 of 1000 inodes", "small files"},
		"slow fsync":       {func(a, _, _ *doctor.Facts) { a.Machine.Sync.Median = .08 }, doctor.CheckSync, "a", doctor.Warn, "takes 80ms", "SSD"},
		"very slow fsync":  {func(a, _, _ *doctor.Facts) { a.Machine.Sync.Median = .8 }, doctor.CheckSync, "a", doctor.Fail, "takes 800ms", "iostat"},
		"slow to apply":    {func(a, _, _ *doctor.Facts) { a.ApplyP99 = 1.024 }, doctor.CheckSync, "a", doctor.Warn, "1.024s", "SSD"},
		"read-only disk":   {func(a, _, _ *doctor.Facts) { a.Machine.Sync = doctor.SyncLatency{Error: "read-only file system"} }, doctor.CheckSync, "a", doctor.Fail, "read-only", "writable"},
		"an enabled Alertmanager": {func(a, _, _ *doctor.Facts) {
			a.Machine.Alertmanagers = []string{"am.service"}
		}, doctor.CheckServices, "a", doctor.Warn, "am.service is enabled", "disable --now am.service"},
		"unsafe file modes": {func(a, _, _ *doctor.Facts) {
			a.Machine.Modes = []doctor.FileMode{{Path: "/var/lib/tocsin/state.db", Mode: "0644", Want: "0600"}}
		}, doctor.CheckModes, "a", doctor.Warn, "state.db (0644)", "chmod 0600 /var/lib/tocsin/state.db"},
		"low open-file limit":            {func(a, _, _ *doctor.Facts) { a.Machine.FilesLimit = 1024 }, doctor.CheckOpenFiles, "a", doctor.Warn, "1024 files", "LimitNOFILE"},
		"open-file limit nearly reached": {func(a, _, _ *doctor.Facts) { a.Machine.OpenFiles = 60000 }, doctor.CheckOpenFiles, "a", doctor.Fail, "60000 of 65536", "LimitNOFILE"},
		"certificate expires soon":       {func(a, _, _ *doctor.Facts) { a.CertificateExpiry = at(48 * time.Hour) }, doctor.CheckCertificate, "a", doctor.Warn, "2026-11-23", "--cluster.tls-config"},
		"certificate expired":            {func(a, _, _ *doctor.Facts) { a.CertificateExpiry = at(-time.Hour) }, doctor.CheckCertificate, "a", doctor.Fail, "2026-11-21", "tocsin help security-nodes"},
		"backup failed":                  {func(a, _, _ *doctor.Facts) { a.BackupError = "disk full" }, doctor.CheckBackup, "a", doctor.Warn, "disk full", "free space"},
		"backup directory is read-only":  {func(a, _, _ *doctor.Facts) { a.LastBackup, a.BackupDirError = at(-time.Hour), "read-only" }, doctor.CheckBackup, "a", doctor.Warn, "read-only", "owner"},
		"file not archived":              {func(a, _, _ *doctor.Facts) { a.UnarchivedFiles = []string{"/etc/b.key"} }, doctor.CheckArchiveAge, "a", doctor.Warn, "lacks /etc/b.key", "snapshot archive"},
		"archived file changed":          {func(a, _, _ *doctor.Facts) { a.ChangedFiles = []string{"/etc/b.key"} }, doctor.CheckArchiveAge, "a", doctor.Warn, "/etc/b.key has changed", "snapshot archive"},
		"archived file lost":             {func(a, _, _ *doctor.Facts) { a.LostFiles = []string{"/etc/a.tmpl"} }, doctor.CheckArchive, "a", doctor.Warn, "/etc/a.tmpl", "restore the file"},
		"backup old":                     {func(a, _, _ *doctor.Facts) { a.LastBackup = at(-72 * time.Hour) }, doctor.CheckBackup, "a", doctor.Warn, "72h0m0s old", "tocsin snapshot save"},
	} {
		t.Run(name, func(t *testing.T) {
			nodes := healthyNodes()
			c.mutate(nodes[0], nodes[1], nodes[2])
			var reported []doctor.Check
			for _, got := range doctor.Diagnose(responses(nodes)) {
				if got.Result != doctor.OK {
					reported = append(reported, got)
				}
			}
			if len(reported) != 1 {
				t.Fatalf("%d checks report a problem, want 1: %+v", len(reported), reported)
			}
			got := reported[0]
			if got.Name != c.check || got.Node != c.node || got.Result != c.result || !strings.Contains(got.Finding, c.finding) || !strings.Contains(got.Fix, c.fix) {
				t.Errorf("got %+v, want check %q on node %q with result %v, finding %q and fix %q", got, c.check, c.node, c.result, c.finding, c.fix)
			}
		})
	}
}

func TestUnresponsiveNode(t *testing.T) {
	checks := doctor.Diagnose([]doctor.Response{{ID: "x", Name: "n3", Error: "it does not answer"}})
	if len(checks) != 1 || checks[0].Node != "n3" || checks[0].Result != doctor.Fail || !strings.Contains(checks[0].Fix, "journalctl") || doctor.ExitCode(checks) != 2 {
		t.Errorf("got %+v, want one failure for n3 that suggests journalctl", checks)
	}
}

// A removed node that is still running causes a warning about that node only.
func TestRemovedAndRunning(t *testing.T) {
	all := append(responses(healthyNodes()), doctor.Response{ID: "x", Name: "n4", Error: "the node was removed from the cluster", Removed: true})
	for _, c := range doctor.Diagnose(all) {
		if c.Node == "n4" && (c.Result != doctor.Warn || !strings.Contains(c.Finding, "was removed from the cluster but is still running") || !strings.Contains(c.Fix, "stop it")) ||
			c.Node != "n4" && c.Result != doctor.OK {
			t.Errorf("got %+v, want a warning for n4 and OK for the other nodes", c)
		}
	}
}

// One paused node is a warning, but the check fails if all nodes are paused.
func TestAllNodesPaused(t *testing.T) {
	nodes := healthyNodes()
	for _, n := range nodes {
		n.Node.Paused, n.Node.PausedUntil = "This node sends no notifications until 12:00:00 UTC.", model.At(now.Add(time.Hour))
	}
	if checks := doctor.Diagnose(responses(nodes)); doctor.ExitCode(checks) != 2 {
		t.Errorf("got %+v, want exit code 2", checks)
	}
}

func TestTooLittleDataIsNoProblem(t *testing.T) {
	nodes := healthyNodes()
	nodes[1].Sources, nodes[1].Node.Started = nil, model.At(now.Add(-time.Minute))
	for _, c := range doctor.Diagnose(responses(nodes)) {
		if c.Result != doctor.OK {
			t.Errorf("node that has just started: got %+v, want OK", c)
		}
	}
	for _, n := range nodes {
		n.Sources = nil
	}
	checks := doctor.Diagnose(responses(nodes))
	if i := slices.IndexFunc(checks, func(c doctor.Check) bool { return c.Result != doctor.OK }); checks[i].Name != doctor.CheckSources || checks[i].Result != doctor.Unknown || doctor.ExitCode(checks) != 0 {
		t.Errorf("without any source: got %+v, want an unknown result for the sources check", checks[i])
	}
}

// Each round of diagnosis has its own digest key, so digests from different rounds are not
// compared.
func TestDigestsOfDifferentRoundsAreNotCompared(t *testing.T) {
	nodes := healthyNodes()
	for i, n := range nodes {
		n.Round, n.Files = []string{"r", "r", "s"}[i], []doctor.LocalFile{{Path: "/x", Name: "x", Digest: []string{"1", "1", "2"}[i]}, {Path: "/own"}}
	}
	for _, c := range doctor.Diagnose(responses(nodes)) {
		if c.Result != doctor.OK {
			t.Errorf("got %+v, want OK", c)
		}
	}
}

// A cluster on one machine may advertise loopback addresses.
func TestOneMachine(t *testing.T) {
	nodes := healthyNodes()
	for i, n := range nodes {
		n.Self.Gossip, n.Self.Raft = "127.0.0.1:"+[]string{"1", "2", "3"}[i], "127.0.0.1:"+[]string{"4", "5", "6"}[i]
		for j := range n.Peers {
			n.Peers[j].Gossip, n.Peers[j].Raft = "127.0.0.1:1", "127.0.0.1:4"
		}
	}
	for _, c := range doctor.Diagnose(responses(nodes)) {
		if c.Result != doctor.OK {
			t.Errorf("got %+v, want OK", c)
		}
	}
}

func TestBehindNAT(t *testing.T) {
	nodes := healthyNodes()
	nodes[0].Self.Gossip, nodes[0].Self.Raft = "192.0.2.1:9094", "192.0.2.1:9094"
	if i := slices.IndexFunc(doctor.Diagnose(responses(nodes)), func(c doctor.Check) bool { return c.Result != doctor.OK }); i >= 0 {
		t.Error("an address that the other nodes can reach is reported as a problem")
	}
	for _, n := range nodes[1:] {
		n.Peers[0].TCP = "timed out"
	}
	checks := doctor.Diagnose(responses(nodes))
	if !slices.ContainsFunc(checks, func(c doctor.Check) bool {
		return c.Name == doctor.CheckAddress && c.Node == "a" && c.Result == doctor.Fail && strings.Contains(c.Finding, "not an address of its machine") &&
			strings.HasPrefix(c.Fix, "restart it")
	}) {
		t.Errorf("got %+v, want the address check of node a to fail", checks)
	}
	if addressChecks := slices.DeleteFunc(checks, func(c doctor.Check) bool { return c.Name != doctor.CheckAddress || c.Node != "a" }); len(addressChecks) != 1 {
		t.Errorf("the address of node a is reported %d times, want once", len(addressChecks))
	}
}

// A recovery is mentioned only if most voters have been missing for longer than an election takes.
func TestAdviceToRecover(t *testing.T) {
	for name, c := range map[string]struct {
		reachable int
		lostFor   time.Duration
		want      bool
	}{
		"just restarted":      {1, time.Second, false},
		"a majority is up":    {2, time.Minute, false},
		"the majority is off": {1, time.Minute, true},
	} {
		nodes := healthyNodes()
		nodes[0].Cluster.Quorum = model.Quorum{LostAt: model.At(now.Add(-c.lostFor)), Reachable: c.reachable, Voters: 3}
		got := slices.ContainsFunc(doctor.Diagnose(responses(nodes)), func(check doctor.Check) bool { return strings.Contains(check.Fix, "help recover") })
		if got != c.want {
			t.Errorf("%s: a recovery is mentioned = %t, want %t", name, got, c.want)
		}
	}
}
