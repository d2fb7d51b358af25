package enroll

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The leader starts each step of a rotation (see nodeauth.Ring) once all members have reported that they
// completed the previous step. An unreachable member therefore blocks the rotation until it returns
// or is removed.

// ErrRotationInProgress means that the previous rotation has not finished.
var ErrRotationInProgress = model.Errorf(model.ErrConflict, "a key rotation is in progress; see `tocsin raft keys show`")

const (
	// rotationInterval is how long the leader asks to Pause between attempts to advance a rotation.
	rotationInterval = 300 * time.Millisecond
	// keyReportTimeout limits the wait for the members' reports.
	keyReportTimeout = time.Second
)

// RotateKey starts to replace the cluster key and the link secret, and returns before the rotation
// completes. It returns ErrRotationInProgress or an error of consensus.Raft.Propose.
func (m *Manager) RotateKey(ctx context.Context, actor model.Actor) error {
	c, ok := m.storedCredentials()
	if !ok {
		return m.opts.Raft.NoQuorum(errNoKey)
	}
	next, ok := c.Ring.Rotate()
	if !ok {
		return ErrRotationInProgress
	}
	rotate := command.As(ringCommand(next, c.Rev), "keys.rotate", c.Ring.Using, "")
	return m.changeRecord(ctx, actor, append(m.replaceLinkSecret(), rotate)...)
}

// replaceLinkSecret returns the commands that end all Ack links and sessions. A rotation proposes them
// at its start, because it may wait for a member, and again at its end, because until then a node with
// the old key can read the new secret.
func (m *Manager) replaceLinkSecret() []command.Command {
	view := m.opts.Machine.View()
	if _, kept := view.Record(model.RecordPolicy, model.FingerprintSecretRecord); kept {
		return []command.Command{newLinkSecret(model.AnyRev)}
	}
	first := view.FingerprintSecret()
	if first == nil {
		return nil
	}
	return []command.Command{
		command.PutRecord{Record: model.RecordPolicy, Name: model.FingerprintSecretRecord, Body: first},
		newLinkSecret(model.AnyRev),
	}
}

func ringCommand(r nodeauth.Ring, baseRev uint64) command.PutRecord {
	return command.PutRecord{Record: model.RecordPKI, Name: recordKeys, BaseRev: baseRev, Body: r.Encode()}
}

// RunRotation advances key rotations until the leader's term ends.
func (m *Manager) RunRotation(t *consensus.Term) {
	for m.opts.Raft.Pause(t.Context(), rotationInterval) {
		if !m.opts.Trust.Credentials().Ring.IsRotating() {
			continue // without parsing the stored keys
		}
		c, ok := m.storedCredentials()
		if !ok || !c.Ring.IsRotating() || len(m.membersBehind(t.Context(), c.Ring)) > 0 {
			continue
		}
		next, _ := c.Ring.Advance()
		cmds := []command.Command{ringCommand(next, c.Rev)}
		if !next.IsRotating() {
			cmds = append(cmds, m.replaceLinkSecret()...)
		}
		switch _, err := t.Propose(t.Context(), cmds...); {
		case err != nil:
			m.opts.Logger.Debug("Failed to advance the key rotation; will retry", "err", err)
		case next.IsRotating():
			m.opts.Logger.Info("All nodes accept the new cluster key; switching to it", "using", next.Using)
		default:
			m.opts.Logger.Info("All nodes use the new cluster key; dropping the old key", "using", next.Using)
		}
	}
}

// Security returns the status of the cluster key and the join policy. During a rotation it queries
// all members, which takes up to a second.
func (m *Manager) Security(ctx context.Context) model.Security {
	c, _ := m.storedCredentials()
	s := model.Security{
		Own: m.UsesExternalCertificates(), CertificateEnds: model.At(m.CertificateExpiry()),
		Key: model.KeyStatus{Using: c.Ring.Using, Changing: c.Ring.IsRotating(), Step: c.Ring.Step()},
	}
	if !s.Own {
		s.Join = m.JoinPolicy()
	}
	if s.Key.Changing {
		s.Key.Waits = m.membersBehind(ctx, c.Ring)
	}
	return s
}

// membersBehind returns the sorted names of the members that the next step of a rotation has to wait
// for. It queries all members in parallel.
func (m *Manager) membersBehind(ctx context.Context, ring nodeauth.Ring) []string {
	ctx, cancel := context.WithTimeout(ctx, keyReportTimeout)
	defer cancel()
	cfg, _ := m.opts.Raft.Configuration()
	names := make([]string, len(cfg.Servers))
	var wg sync.WaitGroup
	for i, s := range cfg.Servers {
		wg.Go(func() {
			if _, ok := ring.Advance(m.fetchReport(ctx, s.ID)); !ok {
				node, _ := m.opts.Machine.View().Node(s.ID)
				names[i] = cmp.Or(node.Name, string(s.ID))
			}
		})
	}
	wg.Wait()
	slices.Sort(names)
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// keyReport is the response to transport.RouteKeys.
type keyReport struct {
	Node model.NodeID    `json:"node"`
	Keys nodeauth.Report `json:"keys"`
}

// fetchReport returns a member's report, or the zero Report if it does not respond.
func (m *Manager) fetchReport(ctx context.Context, id model.NodeID) nodeauth.Report {
	if id == m.opts.Self {
		return *m.applied.Load()
	}
	b, err := m.opts.Client.Call(ctx, m.opts.Raft.Address(id), transport.RouteKeys, nil)
	var report keyReport
	if err != nil || json.Unmarshal(b, &report) != nil || report.Node != id {
		return nodeauth.Report{}
	}
	return report.Keys
}

// HandleKeys serves transport.RouteKeys.
func (m *Manager) HandleKeys(context.Context, []byte) ([]byte, error) {
	return json.Marshal(keyReport{Node: m.opts.Self, Keys: *m.applied.Load()})
}
