package enroll

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// A rotation replaces a key in three steps. The new key is added to a pki.Ring, the nodes switch to
// it, and the old key is dropped. The leader starts a step once all members have reported that they
// completed the previous step. An unreachable member therefore blocks the rotation until it returns
// or is removed.

// errKeyKind means that a model.KeyKind is unknown.
var errKeyKind = model.Errorf(model.ErrInvalid, "unknown kind of key")

// rotationInterval is how often the leader tries to advance a rotation. After errors it backs off
// to maxRotationInterval.
const (
	rotationInterval    = 300 * time.Millisecond
	maxRotationInterval = 30 * time.Second
	keyReportTimeout    = time.Second // limits the wait for the members' reports
)

// RotateKeys starts to rotate the keys of the given kind, and returns before the rotation
// completes. It returns ErrExternalCertificates, ErrRotationInProgress, an error of
// consensus.Raft.Propose, or model.ErrInvalid if kind is unknown.
func (ca *CA) RotateKeys(ctx context.Context, actor model.Actor, kind model.KeyKind) error {
	a, err := ca.requireAuthorities()
	if err != nil {
		return err
	}
	_, rev, _ := ca.authorities()
	var cmd command.PutRecord
	switch kind {
	case model.KeyGossip:
		ring, rev := ca.gossipRing()
		next, ok := ring.Add(pki.NewGossipKey(ca.opts.Now()))
		if !ok {
			return ErrRotationInProgress
		}
		cmd = command.PutRecord{Record: model.RecordPKI, Name: recordGossip, BaseRev: rev, Body: next.Encode()}
	case model.KeyCA:
		next, err := withNewAuthority(a, ca.opts.Machine.View().Cluster(), ca.opts.Now())
		if err != nil {
			return err
		}
		cmd = command.PutRecord{Record: model.RecordPKI, Name: recordAuthorities, BaseRev: rev, Body: next.Encode()}
	case model.KeyCertificates:
		a.RenewBefore = ca.opts.Now().UTC().Truncate(time.Second)
		cmd = command.PutRecord{Record: model.RecordPKI, Name: recordAuthorities, BaseRev: rev, Body: a.Encode()}
	default:
		return fmt.Errorf("%w: %q", errKeyKind, kind)
	}
	return ca.changeRecord(ctx, actor, command.As(cmd, "keys.rotate", string(kind), ""))
}

// withNewAuthority returns a copy of the ring with a new CA added. The new CA will replace the
// active CA.
func withNewAuthority(authorities pki.CARing, cluster model.ClusterID, now time.Time) (pki.CARing, error) {
	newCA, err := pki.NewCA(cluster, now)
	if err != nil {
		return authorities, err
	}
	item, err := newCA.Item(now)
	if err != nil {
		return authorities, err
	}
	ring, ok := authorities.Add(item)
	if !ok {
		return authorities, ErrRotationInProgress
	}
	return pki.CARing{Ring: ring, RenewBefore: authorities.RenewBefore}, nil
}

// Security returns the status of the certificates, keys and join policy. During a rotation it
// queries all members, which takes up to a second.
func (ca *CA) Security(ctx context.Context) model.Security {
	s := model.Security{TLS: ca.opts.Trust != nil, Keys: []model.KeyStatus{}}
	if ca.opts.Trust == nil {
		return s
	}
	s.Own = ca.opts.Trust.IsExternal()
	if c := ca.opts.Trust.Certificate(); c != nil {
		s.Certificate = &model.Certificate{Ends: model.At(c.NotAfter)}
		if !s.Own {
			s.Certificate.Issued, s.Certificate.Due = model.At(pki.IssuedAt(c)), model.At(pki.RenewAt(c))
		}
	}
	if s.Own {
		return s
	}
	s.Join = ca.JoinPolicy()
	a, _, _ := ca.authorities()
	if bundle, signer, err := a.Open(); err == nil && signer != nil && len(bundle) > 0 {
		s.CAEnds = model.At(signer.Certificate.NotAfter)
	}
	gossip, _ := ca.gossipRing()
	var members []memberKeys
	if a.IsRotating() || gossip.IsRotating() {
		members = ca.fetchMemberKeys(ctx)
	}
	s.Keys = append(s.Keys,
		ringStatus(model.KeyCA, a.Ring, members, func(m memberKeys) pki.Report { return m.keys.Authorities }),
		ringStatus(model.KeyGossip, gossip, members, func(m memberKeys) pki.Report { return m.keys.Gossip }))
	return s
}

// ringStatus returns the status of one ring.
func ringStatus(kind model.KeyKind, r pki.Ring, members []memberKeys, report func(memberKeys) pki.Report) model.KeyStatus {
	s := model.KeyStatus{Kind: kind, Using: r.Using, Changing: r.IsRotating()}
	if !s.Changing {
		return s
	}
	_, _, step := r.Advance(reportsOf(members, report))
	s.Step = step.String()
	for _, m := range members {
		if _, changed, _ := r.Advance([]pki.Report{report(m)}); !changed {
			s.Waits = append(s.Waits, m.name)
		}
	}
	return s
}

// nodeKeys is a node's report of the keys that it accepts and uses.
type nodeKeys struct {
	Node        model.NodeID `json:"node"`
	Authorities pki.Report   `json:"authorities"`
	Gossip      pki.Report   `json:"gossip"`
}

// ownKeys returns this node's report.
func (ca *CA) ownKeys() nodeKeys {
	if ca.IsDisabled() {
		return nodeKeys{Node: ca.opts.Self}
	}
	ca.mu.Lock()
	gossip := ca.gossipReport
	ca.mu.Unlock()
	return nodeKeys{Node: ca.opts.Self, Authorities: ca.opts.Trust.Report(), Gossip: gossip}
}

// memberKeys is a member's name and report. The report is zero if the member did not respond.
type memberKeys struct {
	name string
	keys nodeKeys
}

// fetchMemberKeys queries all members in parallel, for at most keyReportTimeout.
func (ca *CA) fetchMemberKeys(ctx context.Context) []memberKeys {
	cfg, raftRunning := ca.opts.Raft.Configuration()
	if !raftRunning {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, keyReportTimeout)
	defer cancel()
	out := make([]memberKeys, len(cfg.Servers))
	var wg sync.WaitGroup
	for i, s := range cfg.Servers {
		wg.Go(func() { out[i] = ca.fetchKeys(ctx, s.ID) })
	}
	wg.Wait()
	slices.SortFunc(out, func(a, b memberKeys) int { return cmp.Compare(a.name, b.name) })
	return out
}

func (ca *CA) fetchKeys(ctx context.Context, id model.NodeID) memberKeys {
	m := memberKeys{name: string(id)}
	if r, ok := ca.opts.Machine.View().Node(id); ok && r.Name != "" {
		m.name = r.Name
	}
	if id == ca.opts.Self {
		m.keys = ca.ownKeys()
		return m
	}
	b, err := ca.opts.Client.Call(ctx, ca.opts.Raft.Address(id), transport.KindKeys, nil)
	var report nodeKeys
	if err == nil && json.Unmarshal(b, &report) == nil && report.Node == id {
		m.keys = report
	}
	return m
}

func reportsOf(members []memberKeys, report func(memberKeys) pki.Report) []pki.Report {
	out := make([]pki.Report, len(members))
	for i, m := range members {
		out[i] = report(m)
	}
	return out
}

// RunRotation advances key rotations until the leader's term ends. It also rotates the CA before
// its certificate expires.
func (ca *CA) RunRotation(t *consensus.Term) {
	if ca.IsDisabled() {
		return
	}
	wait, lastErr := rotationInterval, ""
	for ca.opts.Raft.Pause(t.Context(), wait) {
		err := ca.advanceKeys(t)
		switch {
		case t.Context().Err() != nil:
			return
		case err == nil:
			if lastErr != "" {
				ca.opts.Logger.Info("Key rotation resumed")
			}
			wait, lastErr = rotationInterval, ""
		default:
			if err.Error() != lastErr {
				lastErr = err.Error()
				ca.opts.Logger.Warn("Failed to advance key rotation; retrying with backoff", "err", err)
			}
			wait = min(2*wait, maxRotationInterval)
		}
	}
}

func (ca *CA) advanceKeys(t *consensus.Term) error {
	a, rev, ok := ca.authorities()
	if !ok {
		return ca.InitState(t)
	}
	gossip, gossipRev := ca.gossipRing()
	if !a.IsRotating() && !gossip.IsRotating() {
		return ca.renewAuthority(t, a, rev)
	}
	members := ca.fetchMemberKeys(t.Context())
	if next, changed, _ := gossip.Advance(reportsOf(members, func(m memberKeys) pki.Report { return m.keys.Gossip })); changed {
		if err := ca.putKeys(t, model.KeyGossip, recordGossip, gossipRev, next, next.Encode()); err != nil {
			return err
		}
	}
	next, changed, _ := a.Advance(reportsOf(members, func(m memberKeys) pki.Report { return m.keys.Authorities }))
	if !changed {
		return nil
	}
	return ca.putKeys(t, model.KeyCA, recordAuthorities, rev, next, pki.CARing{Ring: next, RenewBefore: a.RenewBefore}.Encode())
}

// putKeys writes the next step of a rotation to the replicated state.
func (ca *CA) putKeys(t *consensus.Term, kind model.KeyKind, record string, rev uint64, next pki.Ring, body []byte) error {
	_, err := t.Propose(t.Context(), command.PutRecord{Record: model.RecordPKI, Name: record, BaseRev: rev, Body: body})
	if err != nil {
		return err
	}
	if next.IsRotating() {
		ca.opts.Logger.Info("All nodes accept the new key; switching to it", "kind", kind, "using", next.Using)
	} else {
		ca.opts.Logger.Info("All nodes use the new key; dropping the old key", "kind", kind, "using", next.Using)
	}
	return nil
}

// renewAuthority starts to rotate a CA that is past two thirds of its lifetime.
func (ca *CA) renewAuthority(t *consensus.Term, a pki.CARing, rev uint64) error {
	_, signer, err := a.Open()
	if err != nil || signer != nil && ca.opts.Now().Before(pki.RenewAt(signer.Certificate)) {
		return err
	}
	next, err := withNewAuthority(a, ca.opts.Machine.View().Cluster(), ca.opts.Now())
	if err != nil {
		return err
	}
	ca.opts.Logger.Warn("Rotating the cluster CA before it expires", "ca", a.Using)
	_, err = t.Propose(t.Context(), command.PutRecord{Record: model.RecordPKI, Name: recordAuthorities, BaseRev: rev, Body: next.Encode()})
	return err
}

// HandleKeys serves transport.KindKeys with a report of the keys that this node accepts and uses.
func (ca *CA) HandleKeys() ([]byte, error) { return json.Marshal(ca.ownKeys()) }
