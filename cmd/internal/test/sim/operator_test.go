package sim_test

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/fsm/model"
)

// This file has the operator's steps: changing members, applying configurations and restoring
// backups.

const adminPath = "/api/tocsin/v1"

// removal is the progress of a member's removal from the cluster.
type removal int

const (
	notRemoved removal = iota
	// maybeRemoved means requested but not confirmed. The removal may still happen.
	maybeRemoved
	removed
)

func (m *member) setRemoval(r removal) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.removal = r
}

func (m *member) removalState() removal {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.removal
}

// isRemoving reports whether any member's removal was requested and it has not returned as a new
// node yet.
func (w *simulation) isRemoving() bool {
	return slices.ContainsFunc(w.members, func(m *member) bool { return m.removalState() != notRemoved })
}

// mayRemove reports whether a careful operator would remove a node: no other removal is pending,
// and every running node sees at least three voters, whose disks all exist.
func (w *simulation) mayRemove() bool {
	var ids []model.NodeID
	for _, m := range w.members {
		ids = append(ids, m.id)
	}
	for _, m := range w.members {
		if node, _ := m.runningNode(); node != nil {
			voters := node.Cluster().Raft.Voters()
			if len(voters) < 3 || slices.ContainsFunc(voters, func(id model.NodeID) bool { return !slices.Contains(ids, id) }) {
				return false
			}
		}
	}
	return !w.isRemoving() && !w.checker.hasTwoVoters()
}

// doLeave asks A to leave the cluster, and then stops it.
func (w *simulation) doLeave(_ step, a, _ *member, _ *source) {
	if _, up := a.up(); !up || !w.mayRemove() {
		return
	}
	a.setRemoval(maybeRemoved)
	w.checker.addFault(faultRemoved, a)
	w.goOnNode(a, func(node *app.Node) {
		resp := a.request(node, http.MethodPost, adminPath+"/raft/leave", "")
		if resp.Code != http.StatusOK {
			w.logf("%s does not leave: %d %s", a.name, resp.Code, resp.Body)
			return
		}
		w.countFault("leave", "%s has left", a.name)
		a.setRemoval(removed)
		a.stop()
	})
}

// doRemove asks B to remove A. A keeps running.
func (w *simulation) doRemove(_ step, a, b *member, _ *source) {
	if _, up := b.up(); !up || a.id == "" || !w.mayRemove() {
		return
	}
	a.setRemoval(maybeRemoved)
	w.checker.addFault(faultRemoved, a)
	w.goOnNode(b, func(node *app.Node) { w.remove(a, b, node) })
}

// remove asks by to remove m, and reports whether m is no longer a member.
func (w *simulation) remove(m, by *member, node *app.Node) bool {
	resp := by.request(node, http.MethodDelete, adminPath+"/raft/peers/"+string(m.id), "")
	if resp.Code != http.StatusOK && resp.Code != http.StatusNotFound { // an earlier request has removed it
		w.logf("%s does not remove %s: %d %s", by.name, m.name, resp.Code, resp.Body)
		return false
	}
	w.countFault("remove-peer", "%s has removed %s", by.name, m.name)
	m.setRemoval(removed)
	return true
}

// finishRemoval retries an unconfirmed removal once all faults are over, and starts the machine as
// a new node.
func (w *simulation) finishRemoval(m *member) {
	done := func() bool {
		by := w.leader()
		if by == nil || m.removalState() != maybeRemoved {
			return m.removalState() != maybeRemoved
		}
		node, _ := by.runningNode()
		ok := false
		by.current().run(func() { ok = w.remove(m, by, node) })
		return ok
	}
	if !w.await(drainTimeout, done) {
		w.violate("I18", "%s cannot be removed, long after all faults are over", m.name)
	}
	if m.removalState() == removed {
		w.perform(step{Op: opStart, A: m.i})
	}
}

// resetRemoved follows the advice in the response to a removal: it stops the node and empties its
// data directory.
func (w *simulation) resetRemoved(m *member) {
	m.stop()
	m.discardDisk()
	m.setRemoval(notRemoved)
	w.checker.clearFault(faultRemoved, m)
}

// doJoin starts the spare machine, which no other node lists as a peer.
func (w *simulation) doJoin(x step, _, _ *member, _ *source) {
	if w.schedule.Spare {
		w.doStart(x, w.members[len(w.members)-1], nil, nil)
	}
}

// writeEntries makes a node create n silences that match no alert, one after the other.
func (w *simulation) writeEntries(m *member, n int) {
	w.goOnNode(m, func(node *app.Node) {
		for range n {
			if !w.silence(m, node, "none") {
				return
			}
		}
	})
}

// absentWrites exceeds the number of entries that compaction leaves under logLimits.
const absentWrites = 10

// doAbsent cuts A off, or kills it if N is odd, while the other nodes write enough that A will need
// a snapshot.
func (w *simulation) doAbsent(x step, a, _ *member, _ *source) {
	if x.N%2 == 0 {
		w.cutOff(a)
	} else {
		a.kill()
	}
	time.Sleep(election)
	w.writeEntries(w.members[(a.i+1)%len(w.members)], absentWrites)
	time.Sleep(slack)
}

// furthestBehind returns the running member with the lowest applied index, preferring a.
func (w *simulation) furthestBehind(a *member) *member {
	applied := func(m *member) uint64 {
		if node, up := m.up(); up {
			return node.Machine().View().Index()
		}
		return math.MaxUint64
	}
	for _, m := range w.members {
		if applied(m) < applied(a) {
			a = m
		}
	}
	return a
}

// doApply makes A apply a new configuration through the API. If N is odd, the node that is furthest
// behind rolls back instead: to its own current configuration if N is 1, otherwise to the first.
func (w *simulation) doApply(x step, a, _ *member, _ *source) {
	if x.N%2 == 1 {
		a = w.furthestBehind(a)
	}
	w.goOnNode(a, func(node *app.Node) {
		number := 1
		if has := node.Machine().View().Config(); x.N == 1 && has != nil {
			number = configNumber(has)
		} else if x.N%2 == 0 {
			number = int(w.checker.versions.Add(1))
		}
		body, _ := json.Marshal(map[string]string{"yaml": configText(number)})
		w.checker.mu.Lock()
		newest := w.checker.appliedRev
		w.checker.mu.Unlock()
		resp := a.request(node, http.MethodPost, adminPath+"/config", string(body))
		var got struct{ Rev uint64 }
		_ = json.Unmarshal(resp.Body.Bytes(), &got)
		if resp.Code != http.StatusOK {
			w.logf("%s does not apply v%d: %d", a.name, number, resp.Code)
			return
		}
		w.countFault("config apply", "%s has applied v%d as revision %d", a.name, number, got.Rev)
		w.checker.checkApplied(a, number, got.Rev, newest)
	})
}

// checkApplied checks that an acknowledged configuration was active at some time during its request
// (I14). Its revision must be at least newest, which was acknowledged before the request began.
func (c *checker) checkApplied(m *member, number int, rev, newest uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.appliedRev = max(c.appliedRev, rev)
	if rev < newest {
		c.w.violate("I14", "%s acknowledged v%d as revision %d, which revision %d had replaced before", m.name, number, rev, newest)
	}
	if slices.ContainsFunc(c.configs, func(r configRecord) bool { return r.rev == rev && r.number != number }) {
		c.w.violate("I14", "%s acknowledged v%d as revision %d, which is another configuration", m.name, number, rev)
	}
}

// doRestore saves a backup on A, which then creates a silence and applies a configuration. After
// (N+1)*2 s, B restores the backup, which undoes both.
func (w *simulation) doRestore(x step, a, b *member, s *source) {
	w.goOnNode(a, func(node *app.Node) {
		saved := a.request(node, http.MethodGet, adminPath+"/snapshot", "")
		w.logf("%s saves a backup: %d", a.name, saved.Code)
		if saved.Code != http.StatusOK {
			return
		}
		w.doSilence(x, a, b, s)
		w.doApply(step{}, a, b, s)
		time.Sleep(time.Duration(x.N+1) * 2 * time.Second)
		w.goOnNode(b, func(node *app.Node) {
			w.checker.countRestore(+1)
			resp := b.request(node, http.MethodPost, adminPath+"/snapshot/restore", saved.Body.String())
			w.checker.countRestore(-1)
			if resp.Code != http.StatusOK {
				w.logf("%s does not restore the backup: %d %s", b.name, resp.Code, resp.Body)
				return
			}
			w.countFault("restore", "%s has restored the backup", b.name)
		})
	})
}

// countRestore records the start (+1) or end (-1) of a restore request.
func (c *checker) countRestore(delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restores += delta
	c.restored = time.Now()
}

// mayBeUndone reports whether a restore may have expired the silence, because the two overlap or the
// restore came later. The caller must hold c.mu.
func (c *checker) mayBeUndone(s *silenceRecord) bool {
	return c.restores > 0 || !c.restored.Before(s.asked)
}

// silence asks a node to silence an alert, and reports whether it did.
func (w *simulation) silence(m *member, node *app.Node, alert string) bool {
	now := time.Now()
	body := fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"sim","comment":"sim"}`,
		alert, now.Add(-2*time.Hour).Format(time.RFC3339Nano), now.Add(48*time.Hour).Format(time.RFC3339Nano))
	resp := m.request(node, http.MethodPost, "/api/v2/silences", body)
	w.checker.recordSilence(m, node, alert, now, resp.Code, resp.Body.Bytes())
	return resp.Code == http.StatusOK
}
