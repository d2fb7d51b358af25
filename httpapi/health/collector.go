package health

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"iter"
	"net"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

const (
	// collectTimeout limits the time to collect this node's facts, and clusterTimeout the time to
	// collect the facts of all nodes.
	collectTimeout = 8 * time.Second
	clusterTimeout = 12 * time.Second
	// factsTTL is how long facts are cached, so that no client can make this node probe its peers
	// continuously.
	factsTTL = 3 * time.Second
)

// Peers reaches the other nodes. *cluster.Node implements it.
type Peers interface {
	ProbePeers(ctx context.Context) []cluster.ProbeResult
	// Examine sends the request to all other nodes, which pass it to Collector.HandlePeerRequest.
	Examine(ctx context.Context, request []byte) []cluster.Examination
}

// CollectorOptions configures a [Collector]. Gatherer is optional, and the other fields are
// required.
type CollectorOptions struct {
	Peers    Peers
	DataDir  string
	Alerts   *alert.Store
	Sources  *Sources
	Silencer *silence.Silencer
	// PageGuardError is set if the node can't protect itself against a hung volume.
	PageGuardError error
	// Losses returns the posted alerts that were recently dropped or repaired.
	Losses func() []model.Loss
	// IsUnprovable reports whether a new node has no way to prove that it belongs to the cluster.
	// That happens if the cluster holds secrets, but the configuration file contains no secret that
	// is suitable as a proof.
	IsUnprovable func() bool
	// CertificateExpiry returns the expiry of the operator's certificate, and LastBackup the
	// time of its last scheduled backup. Each returns the zero time if there is none.
	CertificateExpiry, LastBackup func() time.Time
	// CheckBackupDir returns an error if the node cannot write a scheduled backup.
	CheckBackupDir func(context.Context) error
	// CompareArchive compares the node's files with its last archive.
	CompareArchive func() doctor.Archive
	// Alertmanagers provides doctor.Machine.Alertmanagers.
	Alertmanagers func() []string
	// DialReceiver replaces the network in tests. If it is nil, the real network is used.
	DialReceiver func(ctx context.Context, network, address string) (net.Conn, error)
	// ProbeIssuer returns an error if a sign-in provider does not respond.
	ProbeIssuer func(context.Context, *config.OIDC) error
	// Gatherer provides the facts that exist only as metrics.
	Gatherer prometheus.Gatherer
}

// Collector gathers the facts for `tocsin doctor`. It is safe for concurrent use.
type Collector struct {
	reporter *Reporter
	cluster  Cluster
	configs  Configs
	opts     CollectorOptions

	// slot is a lock that guards cached and cachedAt. Collecting facts takes seconds if the network
	// drops packets, so the lock is a channel, which lets a caller give up waiting.
	slot     chan struct{}
	cached   *doctor.Facts
	cachedAt time.Time
}

// NewCollector returns a Collector for the node that r describes.
func NewCollector(r *Reporter, o CollectorOptions) *Collector {
	return &Collector{reporter: r, cluster: r.opts.Cluster, configs: r.opts.Configs, opts: o, slot: make(chan struct{}, 1)}
}

// acquireSlot locks c.slot, or returns an error if ctx ends while it waits. If the slot is free, it
// succeeds even if ctx has already ended.
func (c *Collector) acquireSlot(ctx context.Context) error {
	select {
	case c.slot <- struct{}{}:
		return nil
	default:
	}
	select {
	case c.slot <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("this node is busy with another diagnosis; try again: %w", ctx.Err())
	}
}

// Collect returns the facts of all nodes of the cluster, starting with this node. It may take
// several seconds.
func (c *Collector) Collect(ctx context.Context) []doctor.Response {
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	key := make([]byte, fileKeyBytes)
	rand.Read(key) // never fails
	var peerResults []cluster.Examination
	var wg sync.WaitGroup
	wg.Go(func() { peerResults = c.opts.Peers.Examine(ctx, key) })
	out := []doctor.Response{c.ownResponse(ctx, key)}
	wg.Wait()
	for _, x := range peerResults {
		resp := doctor.Response{ID: string(x.ID), Name: x.Name, Removed: x.Removed}
		err := x.Err
		if err == nil {
			err = json.Unmarshal(x.Body, &resp.Facts)
		}
		if err != nil {
			resp.Facts, resp.Error = nil, err.Error()
			resp.TimedOut = isTimeout(err)
		}
		out = append(out, resp)
	}
	return out
}

func (c *Collector) ownResponse(ctx context.Context, key []byte) doctor.Response {
	facts, err := c.ownFacts(ctx, key)
	if err != nil {
		self := c.cluster.Status().Node
		return doctor.Response{ID: string(self.ID), Name: self.Name, Error: err.Error()}
	}
	return doctor.Response{Facts: facts}
}

// HandlePeerRequest returns this node's facts, as JSON, to another node. The request consists of
// the key for the file digests; see digestFiles.
func (c *Collector) HandlePeerRequest(ctx context.Context, key []byte) ([]byte, error) {
	facts, err := c.ownFacts(ctx, key)
	if err != nil {
		return nil, err
	}
	return json.Marshal(facts)
}

func (c *Collector) ownFacts(ctx context.Context, key []byte) (*doctor.Facts, error) {
	facts, err := c.cachedFacts(ctx)
	if err != nil {
		return nil, err
	}
	// These are never cached, because commands ask for them right after a change.
	f := *facts
	f.Round, f.Files = c.digestFiles(key)
	f.Sources, f.Rejected = c.opts.Sources.List(), c.reporter.rejectedSenders()
	f.Archive = c.opts.CompareArchive()
	if err := c.opts.CheckBackupDir(ctx); err != nil {
		f.BackupDirError = err.Error()
	}
	// This comes after CheckBackupDir, which waits for the newest schedule. The error may be about a former directory.
	f.BackupError = c.reporter.opts.BackupError()
	return &f, nil
}

// cachedFacts returns the cached facts, and collects them again if they are older than factsTTL.
func (c *Collector) cachedFacts(ctx context.Context) (*doctor.Facts, error) {
	if err := c.acquireSlot(ctx); err != nil {
		return nil, err
	}
	defer func() { <-c.slot }()
	if c.cached != nil && time.Since(c.cachedAt) <= factsTTL {
		return c.cached, nil
	}
	facts := c.collectFacts(ctx)
	if ctx.Err() == nil { // Do not cache canceled probes, which would look like failures to the next caller.
		c.cached, c.cachedAt = facts, time.Now()
	}
	return facts, nil
}

// rejectedSenders returns the senders whose alerts this node recently rejected.
func (r *Reporter) rejectedSenders() []doctor.RejectedSender {
	var out []doctor.RejectedSender
	for _, p := range r.opts.RejectedSenders() {
		out = append(out, doctor.RejectedSender{Address: p.Address, Posts: p.Posts, Last: p.Last, Reason: p.Reason})
	}
	return out
}

func toPeerProbe(r *cluster.ProbeResult) doctor.PeerProbe {
	return doctor.PeerProbe{
		ID: string(r.Peer.ID), Name: r.Peer.Name, Alive: r.Peer.Alive, Raft: r.Peer.Raft, Gossip: r.Peer.Gossip,
		TCP: doctor.DescribeNetError(r.TCP), UDP: doctor.DescribeNetError(r.UDP),
	}
}

// firingAlerts returns the alerts that are firing now.
func (c *Collector) firingAlerts() iter.Seq[*alert.Alert] {
	now := c.cluster.Now()
	return func(yield func(*alert.Alert) bool) {
		for r := range c.opts.Alerts.All() {
			if resp := r.Load(); !resp.Resolved(now) && !yield(resp) {
				return
			}
		}
	}
}

// broadSilences returns the active silences that mute nearly everything.
func (c *Collector) broadSilences() (all []doctor.BroadSilence) {
	const maxMatcherBytes = 200
	now := c.cluster.Now()
	for _, b := range c.opts.Silencer.Broad(c.firingAlerts(), now) {
		matchers := wording.Truncate(b.Silence.MatcherText(), maxMatcherBytes)
		all = append(all, doctor.BroadSilence{ID: b.Silence.ID, Matchers: matchers, Matched: b.Matched, Total: b.Total})
	}
	return all
}

// collectFacts runs all probes concurrently.
func (c *Collector) collectFacts(ctx context.Context) *doctor.Facts {
	ctx, cancel := context.WithTimeout(ctx, collectTimeout)
	defer cancel()
	r, f, peers := c.reporter, c.statusFacts(), c.cluster.Status().Peers
	var wg sync.WaitGroup
	wg.Go(func() {
		f.Machine = doctor.InspectMachine(ctx, c.opts.DataDir)
		if f.Node.Shadow == nil { // a shadow may run beside its Alertmanager
			f.Machine.Alertmanagers = c.opts.Alertmanagers()
		}
	})
	if err := c.opts.PageGuardError; err != nil {
		f.PageGuardError = err.Error()
	}
	wg.Go(func() {
		for _, p := range c.opts.Peers.ProbePeers(ctx) {
			f.Peers = append(f.Peers, toPeerProbe(&p))
		}
	})
	if f.Node.Shadow == nil { // a shadow contacts no receiver
		wg.Go(func() { f.Receivers = c.probeReceivers(ctx) })
		wg.Go(func() { f.Forwards = c.probeForwards(ctx) })
		f.Pings = r.opts.Dispatcher.Pings()
	}
	wg.Go(func() { f.SignIn = c.probeSignIn(ctx) })
	wg.Go(func() { f.ReplicaLabels = findReplicaLabels(c.firingAlerts()) })
	wg.Go(func() { f.BrokenNodes, _, _ = r.brokenNodes(peers) })
	f.Partner = r.partnerFacts()
	f.Losses = c.opts.Losses()
	f.RefusedImports = r.opts.RefusedImports()
	f.OwnAddresses = doctor.OwnAddresses()
	file := r.opts.Configs.FileStatus()
	f.Config = doctor.ConfigFile{Path: file.Path, LeftOut: r.opts.Configs.Teams().SkippedFiles(), Differs: file.Differs, Invalid: file.Invalid}
	f.Config.Dir, f.Config.Outdated = file.Dir, file.Outdated
	f.Config.Unloadable = r.opts.Configs.Unloadable()
	f.Config.NotifiesNoOne = r.opts.Configs.Running().NotifiesNoOne()
	f.Config.Defects = config.DescribeDefects(r.opts.Configs.Defects())
	for _, l := range r.opts.Configs.Leftovers() {
		f.Config.Leftovers = append(f.Config.Leftovers, doctor.Leftover(l))
	}
	f.Config.FailedReload = (*doctor.FailedReload)(r.opts.Configs.FailedReload())
	if file.Err != nil {
		f.Config.Error = file.Err.Error()
	}
	for _, h := range r.opts.Dispatcher.Heartbeats().List() {
		f.Heartbeats++
		if h.Lost {
			f.LostHeartbeats = append(f.LostHeartbeats, h)
		}
	}
	f.BroadSilences = c.broadSilences()
	f.Failing = r.failingIntegrations()
	f.FailingGroups, f.MoreFailingGroups = c.failingGroups(f.Failing, peers)
	for _, s := range r.opts.Dispatcher.SlowSends() {
		f.SlowSends = append(f.SlowSends, doctor.SlowSend{
			Receiver:    s.Receiver,
			Integration: s.Integration,
			Sends:       s.Sends,
			Seconds:     int(s.Waiting.Seconds()),
		})
	}
	if t := c.opts.CertificateExpiry(); !t.IsZero() {
		f.CertificateExpiry = &t
	}
	if t := c.opts.LastBackup(); !t.IsZero() {
		f.LastBackup = &t
	}
	c.addMetricFacts(f)
	wg.Wait()
	usePublicNames(f, r.opts.Configs.Running())
	return f
}

// statusFacts returns the facts that need no I/O.
func (c *Collector) statusFacts() *doctor.Facts {
	r := c.reporter
	s := r.opts.Cluster.Status()
	r.addAlertmanagerPeers(&s)
	f := &doctor.Facts{
		Node: s.Node, Cluster: s.Cluster, Version: r.opts.Build.Version, Time: r.opts.Now(), Next: s.Node.Next,
		RefusedNodes: s.RefusedNodes, OtherClusterNodes: s.OtherClusterNodes, DuplicateNodes: s.DuplicateNodes, AbsentPeers: s.AbsentPeers,
		AlertmanagerPeers: s.AlertmanagerPeers,
	}
	f.Node.Buttons, f.Node.Shadow = r.opts.Buttons(s.Peers), r.opts.Shadow()
	f.Node.Started = model.At(r.opts.Started)
	if running := r.opts.Configs.Running(); running != nil {
		f.Node.AnonymousRole = running.Extensions.Access.AnonymousRole()
	}
	f.Node.Paused, f.Node.PausedUntil = r.describePause(mentionedTimes{}), model.At(r.pausedUntil())
	if r.usesJoinPolicy(&s) {
		policy := r.opts.Admission.JoinPolicy()
		f.JoinWarnings = joinWarnings(policy, mentionedTimes{})
		if policy.Require == model.RequireConfiguration && c.opts.IsUnprovable() {
			f.JoinWarnings = append(f.JoinWarnings, "a new or replaced node will need a join token: "+
				"the cluster holds secrets, but none in --config.file or tocsin.yml")
		}
	}
	if s.Node.State == model.StateWaiting {
		f.Node.NoCluster = r.describeNoCluster(s.Node.Waiting, mentionedTimes{})
	}
	f.TLSProblem = r.opts.TLSProblem()
	if running := r.opts.Configs.Running(); running != nil {
		f.Node.ConfigRev = running.Rev
	}
	for _, p := range s.Peers {
		if p.Self {
			f.Self = p
		}
	}
	return f
}
