package app

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cluster"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/doctor"
	"tocsin/httpapi/health"
	"tocsin/httpapi/intake"
)

const (
	// examineTime bounds gathering this node's facts, askTime those of all.
	examineTime = 8 * time.Second
	askTime     = 12 * time.Second
	// factsGood is how long facts are cached before they are gathered again,
	// so that no client can make this node dial the others all the time.
	factsGood = 3 * time.Second
	// examineRows is how many of the newest deliveries are looked at.
	examineRows = 500
)

// factsCache is the facts that were gathered last.
type factsCache struct {
	// open is set when all is there that facts are gathered from.
	open atomic.Bool
	// slot is full while facts are gathered, and guards what follows. That takes seconds where the
	// network does not answer; callers that wait meanwhile may give up.
	slot  chan struct{}
	facts *doctor.Facts
	at    time.Time
}

// take waits for the slot, unless ctx ends.
func (e *factsCache) take(ctx context.Context) error {
	select {
	case e.slot <- struct{}{}:
		return nil
	default:
	}
	select {
	case e.slot <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("this node is gathering its facts for somebody else; ask again: %w", ctx.Err())
	}
}

// hearSources remembers who posts to this node.
func (n *Node) hearSources() {
	n.sources = health.NewSources()
	n.posts = access.NewPosterLog(n.cluster.Now)
	n.losses = intake.NewLosses(n.cluster.Now, n.opts.Registerer)
	cancel := n.alerts.Subscribe(func(changes []alert.Change, from alert.Origin) {
		if from == alert.Posted && len(changes) > 0 {
			n.sources.Record(changes[0].New, n.cluster.Now())
		}
	})
	n.closers.push("sources", closeFile, func(context.Context) error { cancel(); return nil })
}

// examiner gathers what doctor wants to know of a node.
type examiner struct{ *Node }

// Examine is the facts of this node and of all others of the cluster, a list of
// doctor.Answer.
func (n *Node) Examine(ctx context.Context) any {
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	key := make([]byte, fileKeyBytes)
	rand.Read(key) // never fails
	var others []cluster.Examination
	var wg sync.WaitGroup
	wg.Go(func() { others = n.cluster.Examine(ctx, key) })
	out := []doctor.Response{examiner{n}.answerSelf(ctx, key)}
	wg.Wait()
	for _, x := range others {
		a := doctor.Response{ID: string(x.ID), Name: x.Name, Removed: x.Removed}
		err := x.Err
		if err == nil {
			err = json.Unmarshal(x.Body, &a.Facts)
		}
		if err != nil {
			a.Facts, a.Error = nil, err.Error()
			a.TimedOut = health.Silence(err)
		}
		out = append(out, a)
	}
	return out
}

func (e examiner) answerSelf(ctx context.Context, key []byte) doctor.Response {
	facts, err := e.examineSelf(ctx, key)
	if err != nil {
		return doctor.Response{ID: string(e.cluster.ID()), Name: e.cluster.Name(), Error: err.Error()}
	}
	return doctor.Response{Facts: facts}
}

// examineForOther is this node's facts for another one, which sent a key for the
// marks of files.
func (e examiner) examineForOther(ctx context.Context, key []byte) ([]byte, error) {
	if !e.factsCache.open.Load() {
		return nil, errors.New("this node is still starting")
	}
	facts, err := e.examineSelf(ctx, key)
	if err != nil {
		return nil, err
	}
	return json.Marshal(facts)
}

func (e examiner) examineSelf(ctx context.Context, key []byte) (*doctor.Facts, error) {
	facts, err := e.knownFacts(ctx)
	if err != nil {
		return nil, err
	}
	marked := *facts
	marked.Round, marked.Files = e.markFiles(key)
	return &marked, nil
}

// knownFacts are the last ones, or new ones if those are old.
func (e examiner) knownFacts(ctx context.Context) (*doctor.Facts, error) {
	if err := e.factsCache.take(ctx); err != nil {
		return nil, err
	}
	defer func() { <-e.factsCache.slot }()
	if e.factsCache.facts != nil && time.Since(e.factsCache.at) <= factsGood {
		return e.factsCache.facts, nil
	}
	facts := e.gatherFacts(ctx)
	if ctx.Err() == nil { // else what was not reached in time is no fact for others
		e.factsCache.facts, e.factsCache.at = facts, time.Now()
	}
	return facts, nil
}

// gatherFacts looks at all at once.
func (e examiner) gatherFacts(ctx context.Context) *doctor.Facts {
	ctx, cancel := context.WithTimeout(ctx, examineTime)
	defer cancel()
	f := e.standing()
	var wg sync.WaitGroup
	wg.Go(func() { f.Machine = doctor.InspectMachine(ctx, e.opts.storagePath()) })
	wg.Go(func() {
		for _, r := range e.cluster.ProbePeers(ctx) {
			f.Peers = append(f.Peers, reachOf(&r))
		}
	})
	wg.Go(func() { f.Receivers = e.targets(ctx) })
	wg.Go(func() { f.Forwards = e.forwards(ctx) })
	wg.Go(func() { f.ReplicaLabels = health.FindTwins(e.firing()) })
	f.Partner = partnership(e).facts()
	f.Sources = e.sources.List()
	f.Rejected = e.refusedPosts()
	f.Losses = append(e.losses.Recent(), e.dispatch.Overflows()...)
	f.OwnAddresses = doctor.OwnAddresses()
	file := e.rollout.FileStatus()
	f.Config = doctor.ConfigFile{Path: file.Path, LeftOut: e.rollout.Teams().SkippedFiles(), Differs: file.Differs, Invalid: file.Invalid}
	if file.Err != nil {
		f.Config.Error = file.Err.Error()
	}
	f.Failing = e.failing()
	for _, s := range e.dispatch.SlowSends() {
		f.SlowSends = append(f.SlowSends, doctor.SlowSend{Receiver: s.Receiver, Integration: s.Integration, Sends: s.Sends, Seconds: int(s.Waiting.Seconds())})
	}
	e.measured(f)
	wg.Wait()
	return f
}

// refusedPosts are whose alerts this node refused lately.
func (e examiner) refusedPosts() []doctor.RejectedSender {
	var out []doctor.RejectedSender
	for _, p := range e.posts.Refused() {
		out = append(out, doctor.RejectedSender{Address: p.Address, Posts: p.Posts, Last: p.Last, Reason: p.Reason})
	}
	return out
}

// failing are the integrations of the running configuration that nothing gets through
// to, by the newest rows of the history. One that was taken out of it or got another
// address is not tried again.
func (e examiner) failing() []doctor.FailingIntegration {
	rows, err := e.machine.History(model.HistoryQuery{Limit: examineRows})
	if err != nil {
		e.opts.Logger.Warn("the history of deliveries could not be looked at", "err", err)
		return nil
	}
	running := e.rollout.Running()
	return slices.DeleteFunc(health.FindFailing(rows, e.opts.Now()), func(f doctor.FailingIntegration) bool {
		return running == nil || !running.HasIntegration(f.Receiver, f.Integration)
	})
}

// standing is the facts that need no looking around.
func (e examiner) standing() *doctor.Facts {
	s := e.cluster.Status()
	f := &doctor.Facts{
		Node: s.Node, Cluster: s.Cluster, Version: Version(), Time: e.opts.Now(), Next: s.Node.Next,
		RefusedNodes: s.RefusedNodes, OtherClusterNodes: s.OtherClusterNodes, DuplicateNodes: s.DuplicateNodes, AbsentPeers: s.AbsentPeers,
	}
	f.Node.Started = model.At(e.opts.Started)
	f.Node.Paused, f.Node.PausedUntil = reporter(e).paused(), model.At(reporter(e).pausedUntil())
	if !e.cluster.CA.UsesExternalCertificates() {
		policy := e.cluster.CA.JoinPolicy()
		f.JoinWarnings = joinWarnings(policy, e.cluster.Now())
		if policy.Require == model.RequireConfiguration && s.Cluster.Enabled && e.proofs.unprovable() {
			f.JoinWarnings = append(f.JoinWarnings, "a new or replaced node will need `tocsin raft admit ADDRESS` or a join token: "+
				"the cluster holds secrets, but --config.file has none by which a node could prove itself")
		}
	}
	if s.Node.State == model.StateWaiting {
		f.Node.NoCluster = reporter(e).withoutCluster(s.Node.Waiting)
	}
	f.TLSProblem = e.tlsFile.wrong()
	if c := e.rollout.Running(); c != nil {
		f.Node.ConfigRev = c.Rev
	}
	for _, p := range s.Peers {
		if !p.Self {
			continue
		}
		f.Self = p
	}
	return f
}

func reachOf(r *cluster.ProbeResult) doctor.PeerProbe {
	return doctor.PeerProbe{
		ID: string(r.Peer.ID), Name: r.Peer.Name, Alive: r.Peer.Alive, Raft: r.Peer.Raft, Gossip: r.Peer.Gossip,
		RaftTCP: doctor.DescribeNetError(r.RaftTCP), GossipTCP: doctor.DescribeNetError(r.GossipTCP), GossipUDP: doctor.DescribeNetError(r.GossipUDP),
	}
}

// targets connects to where the receivers are.
func (e examiner) targets(ctx context.Context) []doctor.Target {
	running := e.rollout.Running()
	if running == nil {
		return nil
	}
	var out []doctor.Target
	for _, t := range running.Targets() {
		out = append(out, doctor.Target{
			Receiver: t.Receiver, Integration: t.Integration, Address: t.Address, TLS: t.TLS, Proxy: t.Proxy, Error: t.Problem,
		})
	}
	health.DialAll(ctx, out)
	return out
}

// firing are the alerts that fire.
func (e examiner) firing() iter.Seq[*alert.Alert] {
	now := e.cluster.Now()
	return func(yield func(*alert.Alert) bool) {
		for r := range e.alerts.All() {
			if a := r.Load(); !a.Resolved(now) && !yield(a) {
				return
			}
		}
	}
}

// The metrics that facts are read from, so that who measures them need not know
// of this.
const (
	certificateMetric = "tocsin_certificate_expiry_timestamp_seconds"
	backupMetric      = "tocsin_backup_last_success_timestamp_seconds"
	applyMetric       = "tocsin_fsm_apply_duration_seconds"
	loopedMetric      = "tocsin_forward_looped_total"
	// enoughApplied is how many batches make a hundredth worth naming.
	enoughApplied = 200
)

// measured fills in what this node's metrics say.
func (e examiner) measured(f *doctor.Facts) {
	if e.opts.Gatherer == nil {
		return
	}
	families, _ := e.opts.Gatherer.Gather() // what is there counts, even if something else is not
	for _, family := range families {
		for _, m := range family.GetMetric() {
			switch family.GetName() {
			case certificateMetric:
				if at := time.Unix(int64(m.GetGauge().GetValue()), 0); m.GetGauge().GetValue() > 0 && (f.CertificateExpiry == nil || at.Before(*f.CertificateExpiry)) {
					f.CertificateExpiry = &at
				}
			case backupMetric:
				if at := time.Unix(int64(m.GetGauge().GetValue()), 0); m.GetGauge().GetValue() > 0 {
					f.LastBackup = &at
				}
			case loopedMetric:
				f.Looped = int(m.GetCounter().GetValue())
			case applyMetric:
				for _, b := range m.GetHistogram().GetBucket() {
					if total := m.GetHistogram().GetSampleCount(); total >= enoughApplied && float64(b.GetCumulativeCount()) <= 0.99*float64(total) {
						f.ApplyP99 = b.GetUpperBound()
					}
				}
			}
		}
	}
}
