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
	// maybeRemoved means that the removal was requested but not confirmed. It may still happen.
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

// isRemoving reports whether the removal of any member was requested, and that member has not
// returned as a new node yet.
func (sim *simulation) isRemoving() bool {
	return slices.ContainsFunc(sim.members, func(m *member) bool { return m.removalState() != notRemoved })
}

// mayRemove reports whether a careful operator would remove a node: no other removal is pending,
// every running node sees at least three voters, and no voter has lost its disk.
func (sim *simulation) mayRemove() bool {
	var ids []model.NodeID
	for _, m := range sim.members {
		ids = append(ids, m.id)
	}
	for _, m := range sim.members {
		if node, _ := m.runningNode(); node != nil {
			voters := node.Cluster().Raft.Voters()
			if len(voters) < 3 || slices.ContainsFunc(voters, func(id model.NodeID) bool { return !slices.Contains(ids, id) }) {
				return false
			}
		}
	}
	return !sim.isRemoving() && !sim.checker.hasTwoVoters()
}

// doLeave asks A to leave the cluster, and then stops it.
func (sim *simulation) doLeave(_ step, a, _ *member, _ *source) {
	if _, up := a.upNode(); !up || !sim.mayRemove() {
		return
	}
	a.setRemoval(maybeRemoved)
	sim.checker.addFault(faultRemoved, a)
	sim.goOnNode(a, func(node *app.Node) {
		resp := a.request(node, http.MethodPost, adminPath+"/raft/leave", "")
		if resp.Code != http.StatusOK {
			sim.logf("%s failed to leave: %d %s", a.name, resp.Code, resp.Body)
			return
		}
		sim.countFault("leave", "%s has left", a.name)
		a.setRemoval(removed)
		a.stop()
	})
}

// doRemove asks B to remove A. A keeps running.
func (sim *simulation) doRemove(_ step, a, b *member, _ *source) {
	if _, up := b.upNode(); !up || a.id == "" || !sim.mayRemove() {
		return
	}
	a.setRemoval(maybeRemoved)
	sim.checker.addFault(faultRemoved, a)
	sim.goOnNode(b, func(node *app.Node) { sim.remove(a, b, node) })
}

// remove asks the member via, whose running node is node, to remove m. It reports whether m is no
// longer a member.
func (sim *simulation) remove(m, via *member, node *app.Node) bool {
	resp := via.request(node, http.MethodDelete, adminPath+"/raft/peers/"+string(m.id), "")
	if resp.Code != http.StatusOK && resp.Code != http.StatusNotFound { // 404 means that an earlier request has removed m
		sim.logf("%s failed to remove %s: %d %s", via.name, m.name, resp.Code, resp.Body)
		return false
	}
	sim.countFault("remove-peer", "%s has removed %s", via.name, m.name)
	m.setRemoval(removed)
	return true
}

// finishRemoval retries an unconfirmed removal once all faults are over, and starts the machine as
// a new node.
func (sim *simulation) finishRemoval(m *member) {
	done := func() bool {
		via := sim.leader()
		if via == nil || m.removalState() != maybeRemoved {
			return m.removalState() != maybeRemoved
		}
		node, _ := via.runningNode()
		ok := false
		via.currentProcess().run(func() { ok = sim.remove(m, via, node) })
		return ok
	}
	if !sim.await(drainTimeout, done) {
		sim.violate("I18", "%s cannot be removed, long after all faults are over", m.name)
	}
	if m.removalState() == removed {
		sim.perform(step{Op: opStart, A: m.index})
	}
}

// resetRemoved follows the advice in the response to a removal: it stops the node and empties its
// data directory.
func (sim *simulation) resetRemoved(m *member) {
	m.stop()
	sim.excuseUnmergedSilences(m)
	m.discardDisk()
	m.setRemoval(notRemoved)
	sim.checker.clearFault(faultRemoved, m)
}

// doJoin starts the spare machine, which no other node lists as a peer.
func (sim *simulation) doJoin(x step, _, _ *member, _ *source) {
	if sim.schedule.Spare {
		sim.doStart(x, sim.members[len(sim.members)-1], nil, nil)
	}
}

// writeEntries makes a node create n silences that match no alert, one after the other.
func (sim *simulation) writeEntries(m *member, n int) {
	sim.goOnNode(m, func(node *app.Node) {
		for range n {
			if !sim.silence(m, node, "none") {
				return
			}
		}
	})
}

// absentWrites exceeds the number of entries that compaction leaves under logLimits.
const absentWrites = 10

// doAbsent cuts A off, or kills it if N is odd, while the other nodes write enough that A will need
// a snapshot.
func (sim *simulation) doAbsent(x step, a, _ *member, _ *source) {
	if x.N%2 == 0 {
		sim.cutOff(a)
	} else {
		a.kill()
	}
	time.Sleep(electionTime)
	sim.writeEntries(sim.members[(a.index+1)%len(sim.members)], absentWrites)
	time.Sleep(slack)
}

// furthestBehind returns the running member with the lowest applied index, preferring a.
func (sim *simulation) furthestBehind(a *member) *member {
	applied := func(m *member) uint64 {
		if node, up := m.upNode(); up {
			return node.Machine().View().Index()
		}
		return math.MaxUint64
	}
	for _, m := range sim.members {
		if applied(m) < applied(a) {
			a = m
		}
	}
	return a
}

// doApply makes A apply a new configuration through the API. If N is odd, the node that is furthest
// behind rolls back instead: to its own current configuration if N is 1, otherwise to the first.
func (sim *simulation) doApply(x step, a, _ *member, _ *source) {
	if x.N%2 == 1 {
		a = sim.furthestBehind(a)
	}
	sim.goOnNode(a, func(node *app.Node) {
		number := 1
		if current := node.Machine().View().Config(); x.N == 1 && current != nil {
			number = configNumber(current)
		} else if x.N%2 == 0 {
			number = int(sim.checker.lastConfigNumber.Add(1))
		}
		body, _ := json.Marshal(map[string]string{"yaml": sim.configText(number)})
		sim.checker.mu.Lock()
		revBefore := sim.checker.appliedRev
		sim.checker.mu.Unlock()
		resp := a.request(node, http.MethodPost, adminPath+"/config", string(body))
		var got struct{ Rev uint64 }
		_ = json.Unmarshal(resp.Body.Bytes(), &got)
		if resp.Code != http.StatusOK {
			sim.logf("%s failed to apply v%d: %d", a.name, number, resp.Code)
			return
		}
		sim.countFault("config apply", "%s has applied v%d as revision %d", a.name, number, got.Rev)
		sim.checker.checkApplied(a, number, got.Rev, revBefore)
	})
}

// checkApplied checks that an acknowledged configuration was active at some time during its request
// (I14). Its revision must be at least revBefore, the newest revision that was acknowledged before
// the request began.
func (c *checker) checkApplied(m *member, number int, rev, revBefore uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.appliedRev = max(c.appliedRev, rev)
	if rev < revBefore {
		c.sim.violate("I14", "%s acknowledged v%d as revision %d, but revision %d had been acknowledged before the request", m.name, number, rev, revBefore)
	}
	if slices.ContainsFunc(c.configs, func(r configRecord) bool { return r.rev == rev && r.number != number }) {
		c.sim.violate("I14", "%s acknowledged v%d as revision %d, but that revision is a different configuration", m.name, number, rev)
	}
}

// doRestore saves a backup on A, which then creates a silence and applies a configuration. After
// (N+1)*2 s, B restores the backup, which undoes both.
func (sim *simulation) doRestore(x step, a, b *member, s *source) {
	sim.goOnNode(a, func(node *app.Node) {
		saved := a.request(node, http.MethodGet, adminPath+"/snapshot", "")
		sim.logf("%s saves a backup: %d", a.name, saved.Code)
		if saved.Code != http.StatusOK {
			return
		}
		sim.doSilence(x, a, b, s)
		sim.doApply(step{}, a, b, s)
		time.Sleep(time.Duration(x.N+1) * 2 * time.Second)
		sim.goOnNode(b, func(node *app.Node) {
			sim.checker.countRestore(+1)
			resp := b.request(node, http.MethodPost, adminPath+"/snapshot/restore", saved.Body.String())
			sim.checker.countRestore(-1)
			if resp.Code != http.StatusOK {
				sim.logf("%s failed to restore the backup: %d %s", b.name, resp.Code, resp.Body)
				return
			}
			sim.countFault("restore", "%s has restored the backup", b.name)
		})
	})
}

// countRestore records the start (+1) or end (-1) of a restore request.
func (c *checker) countRestore(delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.restores += delta
	c.lastRestoreAt = time.Now()
}

// mayBeUndone reports whether a restore may have expired the silence, because the restore
// overlapped the request for the silence or came after it. The caller must hold c.mu.
func (c *checker) mayBeUndone(s *silenceRecord) bool {
	return c.restores > 0 || !c.lastRestoreAt.Before(s.requestedAt)
}

// silence asks a node to silence an alert, and reports whether it did.
func (sim *simulation) silence(m *member, node *app.Node, alert string) bool {
	now := time.Now()
	body := fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q,"isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"sim","comment":"sim"}`,
		alert, now.Add(-2*time.Hour).Format(time.RFC3339Nano), now.Add(48*time.Hour).Format(time.RFC3339Nano))
	resp := m.request(node, http.MethodPost, "/api/v2/silences", body)
	sim.checker.recordSilence(m, node, alert, now, resp.Code, resp.Body.Bytes())
	return resp.Code == http.StatusOK
}
