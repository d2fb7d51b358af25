package sim_test

import (
	"net/http"
	"slices"
	"time"

	"tocsin/cluster/bootstrap"
	"tocsin/cmd/internal/app"
	"tocsin/fsm"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Upper limits on Tocsin's timing.
const (
	claimTimeout = 3 * time.Second
	expiry       = 10 * time.Second
	election     = 4 * time.Second
	// healTime is how much the hold after a partition exceeds the peer timeout.
	healTime = 2500 * time.Millisecond
	// slack covers tasks that run once a second.
	slack = 2 * time.Second
	// connectTime is how long an attempt waits for an unreachable receiver before the notification
	// is re-evaluated.
	connectTime = 6 * time.Second
	// isolationTime is how long a node takes to notice that it is cut off. Gossip needs up to ten
	// seconds, and more if it was slow before.
	isolationTime = 20 * time.Second
	// joinTime is how long a node takes to join an existing cluster.
	joinTime = 10 * time.Second
	// bootstrapTime is how long enough nodes take to bootstrap a cluster. They wait for the other
	// nodes, and possibly for a promise to expire.
	bootstrapTime = 40 * time.Second
	// healthyDeadline is the notification deadline once there has been no fault for recovery.
	healthyDeadline = groupWait + groupInterval + slack
	recovery        = 30 * time.Second
)

// degradedDeadline returns the notification deadline without a quorum (I10).
func (w *simulation) degradedDeadline() time.Duration {
	return groupWait + groupInterval + claimTimeout + peerTimeout + healTime + time.Duration(w.schedule.Nodes-1)*peerTimeout + time.Second + slack
}

// worstDeadline returns the notification deadline under any faults that stay unchanged (I1).
func (w *simulation) worstDeadline() time.Duration { return w.degradedDeadline() + expiry + election }

// receiverOf returns the receiver of an alert.
func (w *simulation) receiverOf(s *source) *receiver {
	for _, r := range w.receivers {
		if r.name == s.receiver() {
			return r
		}
	}
	panic("BUG: no receiver of " + s.name)
}

func (r *receiver) beliefOf(alert string) (belief, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	b, ok := r.beliefs[alert]
	return b, ok
}

// excuseSilenced records that an alert ended while it was silenced.
func (w *simulation) excuseSilenced(s *source) {
	b, _ := w.receiverOf(s).beliefOf(s.name)
	if !b.firing || s.truth().fires() || !w.checker.isMuted(s.name) {
		return
	}
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	w.checker.excused[s.name] = true
}

// excuseLost records that m's unshared overlays are lost with its disk. No node then knows that a
// receiver is waiting for a resolution, or has already had it.
func (w *simulation) excuseLost(m *member) {
	if !w.checker.exitedWithOverlays(m) {
		return
	}
	for _, s := range w.alerts {
		b, _ := w.receiverOf(s).beliefOf(s.name)
		w.checker.mu.Lock()
		if b.firing {
			w.checker.excused[s.name] = true
		} else if b.from == m && b.degraded {
			w.checker.lostResolutions[s.name] = true
		}
		w.checker.mu.Unlock()
	}
}

// lostResolution reports whether the ledger considers an alert notified as firing because the only
// record of its resolved notification was lost with a disk. If the alert fires again before a node
// sees it resolved, its next notification is the repeat.
func (w *simulation) lostResolution(s *source) bool {
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	if !w.checker.lostResolutions[s.name] || w.checker.latest == nil {
		return false
	}
	for e := range w.checker.latest.Entries() {
		if w.isKeyOf(s, e.Key) {
			return e.Must.Has(s.hash)
		}
	}
	return false
}

// checkI1Now checks that, while the faults stay unchanged, a firing alert is notified within the
// deadline that applies to the cluster's condition (I1, I10, I12).
func (w *simulation) checkI1Now(s *source) {
	t := s.truth()
	b, _ := w.receiverOf(s).beliefOf(s.name)
	if !t.firing || !t.on || b.firing || w.checker.isMuted(s.name) || w.lostResolution(s) {
		return
	}
	w.checker.mu.Lock()
	stable, receiverFault := w.checker.disturbedAt, w.checker.receiverFault
	w.checker.mu.Unlock()
	if receiverFault {
		return
	}
	for _, m := range w.members {
		since := s.postedSince(m)
		node, up := m.up()
		if since.IsZero() || !up || w.cannotNotify(m) || w.missedResolution(m, node, s, b.from) {
			continue
		}
		for _, c := range []time.Time{stable, t.changed} {
			if c.After(since) {
				since = c
			}
		}
		rule, limit := "I1", w.worstDeadline()
		if !node.Cluster().Peers.Quorum().Held {
			rule, limit = "I10", w.degradedDeadline()
		} else if w.checker.healthyFor() > recovery+limit {
			limit = healthyDeadline
		} else if b, ok := w.oneDownDeadline(t); ok {
			rule, limit = "I12", b
		}
		if time.Since(since) > limit {
			w.violate(rule, "%s fires (#%d), %s has had it since %v, and %s was not notified within %v", s.name, t.seq, m.name, since.Sub(w.zero), s.receiver(), limit)
			s.set(false) // report the violation only once
			return
		}
	}
}

// missedResolution reports whether m cannot know that an alert needs another notification: its
// ledger shows the alert as notified, and the node that has since notified the resolution is
// unreachable. I1 applies again when the two reconnect.
func (w *simulation) missedResolution(m *member, node *app.Node, s *source, resolver *member) bool {
	if resolver == nil || resolver == m {
		return false
	}
	w.checker.mu.Lock()
	apart := w.checker.partitioned[pairOf(m, resolver)] || w.checker.faults[resolver][faultDown]
	w.checker.mu.Unlock()
	for e := range node.Machine().View().Entries() {
		if w.isKeyOf(s, e.Key) {
			return apart && ledger.WithOverlays(*e, node.Cluster().Offline.Overlays(e.Key)).Must.Has(s.hash)
		}
	}
	return false
}

// cannotNotify reports whether m has a fault that excuses it from notifying.
func (w *simulation) cannotNotify(m *member) bool {
	return w.checker.hasFault(m, faultNoReceivers, faultPause, faultDown, faultStall)
}

// checkI1End checks that the receivers have the true state once all faults are over (I1).
func (w *simulation) checkI1End() {
	for _, s := range w.alerts {
		t := s.truth()
		b, known := w.receiverOf(s).beliefOf(s.name)
		w.checker.mu.Lock()
		excused := w.checker.excused[s.name]
		w.checker.mu.Unlock()
		switch {
		case t.fires() && !b.firing && !w.checker.isMuted(s.name) && !w.lostResolution(s):
			w.violate("I1", "%s fires and %s was not notified (last seen #%d, known %v)", s.name, s.receiver(), b.seq, known)
		case !t.fires() && b.firing && !excused && !w.checker.isMuted(s.name):
			w.violate("I1", "%s is resolved and %s was not notified", s.name, s.receiver())
		}
	}
}

// checkEventHasFault checks that claims expire and attempts fail only because of a fault (I2). The
// caller must hold c.mu.
func (c *checker) checkEventHasFault(key model.DeliveryKey, kind string) {
	if kind == "merged" {
		return
	}
	if healthy := c.healthyForLocked(); healthy > recovery {
		c.w.violate("I2", "%s %s: %s after no fault for %v", key.Receiver, key.Group, kind, healthy)
	}
}

// checkDegraded checks that degraded notifications are sent only because of a fault (I2). The
// caller must hold c.mu.
func (c *checker) checkDegraded(rec receipt) {
	if healthy := c.healthyForLocked(); healthy > recovery {
		c.w.violate("I2", "%s sent without a quorum after no fault for %v: %s", rec.from.name, healthy, rec)
	}
}

// checkI4 checks that a token is granted once, and that a claim ends before the next begins (I4).
// The caller must hold c.mu.
func (c *checker) checkI4(was, is *model.Entry) {
	ended := func(t model.Token) {
		c.endedTokens[t] = true
	}
	for _, s := range is.Spent {
		ended(s.Token)
	}
	for _, l := range is.ExpiredClaims {
		ended(l.Token)
	}
	if is.Claim != nil && c.endedTokens[is.Claim.Token] {
		c.w.violate("I4", "%s %s: token %s is granted again", is.Key.Receiver, is.Key.Group, is.Claim.Token)
	}
	if was.Claim != nil && (is.Claim == nil || is.Claim.Token != was.Claim.Token) && !c.endedTokens[was.Claim.Token] {
		c.w.violate("I4", "%s %s: the claim %s of %s is gone and nothing ended it", is.Key.Receiver, is.Key.Group, was.Claim.Token, was.Claim.Node)
	}
	if is.Must.Intersects(is.Maybe) {
		c.w.violate("I8", "%s %s: must %v intersects maybe %v", is.Key.Receiver, is.Key.Group, is.Must, is.Maybe)
	}
}

// checkI5 checks that nodes have the same state at the same index (I5). The caller must hold c.mu.
func (c *checker) checkI5(m *member, v *fsm.View) {
	hash, known := c.hashes[v.Index()]
	if known && hash != v.Checksum() {
		c.w.violate("I5", "%s has state %x at index %d, others have %x", m.name, v.Checksum(), v.Index(), hash)
	}
	c.hashes[v.Index()] = v.Checksum()
}

// checkI19 checks that nodes that list each other bootstrap only one cluster (I19). The caller must
// hold c.mu.
func (c *checker) checkI19(m *member, v *fsm.View) {
	switch id := v.Cluster(); {
	case id == "":
	case c.cluster == "":
		c.cluster = id
		c.w.logf("%s is in the new cluster %.8s", m.name, id)
	case c.cluster != id:
		c.w.violateOnce("I19", "%s is in cluster %.8s, and there is %.8s", m.name, id, c.cluster)
	}
}

// checkI20 checks that a late node joins the existing cluster (I20).
func (w *simulation) checkI20() {
	var without []string
	for _, m := range w.members {
		if node, up := m.up(); !up || !node.Cluster().Peers.Quorum().Held {
			without = append(without, m.name)
		}
	}
	w.checker.mu.Lock()
	if len(without) < len(w.members) {
		w.checker.lastQuorum = time.Now()
	} else {
		w.checker.lastNoQuorum = time.Now()
		w.checkI19Majority()
	}
	since := min(w.checker.healthyForLocked(), time.Since(w.checker.lastNoQuorum))
	w.checker.mu.Unlock()
	if len(without) > 0 && since > joinTime {
		w.violateOnce("I20", "no fault for %v, and %v have not joined the cluster", since, without)
	}
}

// checkI19Majority checks that nodes bootstrap a cluster if enough of them are connected (I19). The
// caller must hold the checker's mutex.
func (w *simulation) checkI19Majority() {
	if time.Since(w.checker.lastQuorum) <= bootstrapTime {
		return
	}
	for set := range 1 << len(w.members) {
		group := slices.DeleteFunc(slices.Clone(w.members), func(m *member) bool { return set&(1<<m.i) == 0 })
		apart := func(m *member) bool {
			return slices.ContainsFunc(group, func(o *member) bool { return w.checker.connectedForLocked(m, o) <= bootstrapTime })
		}
		if bootstrap.IsEnough(len(group), len(w.members)) && !slices.ContainsFunc(group, apart) &&
			!slices.ContainsFunc(group, func(m *member) bool { return m.lacksMajority(group) }) {
			w.violateOnce("I19", "%d nodes reach each other for %v and have no cluster", len(group), bootstrapTime)
			return
		}
	}
}

// lacksMajority reports whether m has entries from a leader, and group is not a majority of its
// voters. The entries may be committed, so m must not bootstrap another cluster. It still notifies
// (checkI1Now).
func (m *member) lacksMajority(group []*member) bool {
	node, _ := m.runningNode()
	if node == nil || node.Cluster().Raft.Status().LastIndex <= 1 {
		return false
	}
	voters, there := node.Cluster().Raft.Voters(), 0
	for _, o := range group {
		if other, _ := o.runningNode(); other != nil && slices.Contains(voters, other.Cluster().ID()) {
			there++
		}
	}
	return there <= len(voters)/2
}

func isActive(s *model.Silence) bool {
	now := model.Millis(time.Now().UnixMilli())
	return s.EndsAt > now+1000
}

// checkI7 checks that a notification honors every silence that was acknowledged before its claim
// was granted (I7). The caller must hold c.mu.
func (c *checker) checkI7(rec receipt) {
	for _, t := range rec.states {
		if !t.firing {
			continue
		}
		for _, s := range c.silences {
			if s.alert != t.alert || s.ending || s.emergency || c.mayBeUndone(s) {
				continue
			}
			if rec.claim != nil && rec.claim.GrantedIndex > s.index {
				c.w.violate("I7", "%s is notified as firing by a claim of index %d, and was silenced at index %d: %s", t.alert, rec.claim.GrantedIndex, s.index, rec)
			}
		}
	}
}

// violateOnce is like violate, but reports at most one violation per rule.
func (w *simulation) violateOnce(rule, format string, args ...any) {
	w.checker.violationsMu.Lock()
	reported := slices.ContainsFunc(w.checker.violations, func(v violation) bool { return v.Rule == rule })
	w.checker.violationsMu.Unlock()
	if !reported {
		w.violate(rule, format, args...)
	}
}

// checkI9 checks that concurrent requests for one key never come from different claims (I9). The
// caller must hold r.mu.
func (w *simulation) checkI9(r *receiver, x *request) {
	for o := range r.inFlight {
		if o.key.Group == x.key.Group && !o.token.IsZero() && !x.token.IsZero() && o.token != x.token && !w.checker.hasAnyFault(o.from) {
			w.violate("I9", "%s sends %s to %s while %s of %s is in flight since %v", x.from.name, x.id, r.name, o.id, o.from.name, o.began.Sub(w.zero))
		}
	}
}

// checkI13 checks that no notification uses a configuration older than the one at which its claim
// was granted (I13). The caller must hold c.mu.
func (c *checker) checkI13(rec receipt) {
	if rec.claim == nil {
		return
	}
	atGrant := 0
	for i, r := range c.configs {
		if r.index < rec.claim.GrantedIndex {
			atGrant = i
		}
	}
	// A rollback or a restore brings a number back as a later revision.
	if since := c.configs[atGrant:]; len(since) > 0 && !slices.ContainsFunc(since, func(r configRecord) bool { return r.number == rec.version }) {
		c.w.violate("I13", "a message of configuration %d was sent under a claim that was granted at configuration %d: %s", rec.version, since[0].number, rec)
	}
}

// checkHold checks that a node which may be cut off from a majority sends nothing during the
// hold (I10). A leader dates the loss of its quorum one lease back, so its hold may end that much
// earlier. A node without a cluster has waited before. The caller must hold c.mu.
func (c *checker) checkHold(rec receipt) {
	const lease, margin = time.Second, 100 * time.Millisecond
	if since := time.Since(c.faultBegan); !rec.noCluster && c.healthyForLocked() == 0 && c.healthyBefore > peerTimeout+election && since < peerTimeout+healTime-lease-margin {
		c.w.violate("I10", "%s sent without a quorum %v after the fault began: %s", rec.from.name, since, rec)
	}
}

// retryOverlap is the time for a response and the following announcement to reach another node.
// Nodes that have failed in their turn retry independently, because the receiver may be rejecting
// only one of them. Two retries that are closer than this cannot know of each other.
const retryOverlap = 250 * time.Millisecond

// checkIsland checks that connected nodes without a quorum notify once (I10). A node must not
// repeat the notification of a peer that stayed connected and got the receiver's response in time
// to announce it. The caller must hold c.mu.
func (c *checker) checkIsland(r *receiver, rec receipt) {
	if rec.novel {
		return
	}
	for i := len(r.receipts) - 1; i >= 0; i-- {
		prev := r.receipts[i]
		if prev.key.Group != rec.key.Group {
			continue
		}
		if prev.retry && rec.retry && time.Since(prev.at) < retryOverlap {
			return
		}
		if prev.degraded && !prev.late && !prev.noCluster && !rec.noCluster && prev.from != rec.from && prev.id == rec.id && c.connectedForLocked(prev.from, rec.from) > recovery {
			c.w.violate("I10", "%s repeated a degraded notification that its connected peer %s sent %v earlier: %s", rec.from.name, prev.from.name, time.Since(prev.at), rec)
		}
		return
	}
}

// checkIsolated checks that a node that has long been isolated does not resolve an alert merely
// because it gets no updates (I17). The caller must hold c.mu.
func (c *checker) checkIsolated(rec receipt) {
	since, cut := c.cutOffAt[rec.from]
	if !cut || time.Since(since) < isolationTime {
		return
	}
	for _, s := range rec.states {
		for _, x := range c.w.alerts {
			t := x.truth()
			if x.name == s.alert && !s.firing && t.firing && t.seq == s.seq && time.Since(t.changed) > alertTTL {
				c.w.violate("I17", "%s, isolated for %v, resolved %s because it got no updates: %s", rec.from.name, time.Since(since), s.alert, rec)
			}
		}
	}
}

// oneDownDeadline returns the notification deadline if exactly one node is down and there has been
// no other recent fault (I12). It is shorter if the alert changed after the other nodes had time to
// notice.
func (w *simulation) oneDownDeadline(t truth) (time.Duration, bool) {
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	if w.checker.receiverFault || w.checker.healthyBefore < recovery || time.Since(w.checker.faultBegan) < election || time.Since(w.checker.faultEnded) < time.Since(w.checker.faultBegan) {
		return 0, false
	}
	down := 0
	for _, kinds := range w.checker.faults {
		for kind := range kinds {
			if kind != faultDown {
				return 0, false
			}
			down++
		}
	}
	if down != 1 {
		return 0, false
	}
	if t.changed.Sub(w.checker.faultBegan) > election {
		return healthyDeadline + 1500*time.Millisecond, true
	}
	return healthyDeadline + 12*time.Second, true
}

// checkI14 checks that a node can read a write as soon as it has acknowledged it (I14).
func (c *checker) checkI14(m *member, node *app.Node, id string) {
	if callAPI(node, http.MethodGet, "/api/v2/silence/"+id, "").Code != http.StatusOK {
		c.w.violate("I14", "%s acknowledged the silence %s and does not have it", m.name, id)
	}
}

// excuseUnmergedSilences is called when a disk is wiped. That disk may have had the only copy of an
// emergency silence that the cluster has not merged yet.
func (w *simulation) excuseUnmergedSilences(wiped *member) {
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	w.checker.wipedMember, w.checker.wipedAt = wiped, time.Now()
	for id, s := range w.checker.silences {
		if s.emergency && w.checker.latest != nil {
			_, merged := w.checker.latest.Silence(id)
			s.unmergedAtWipe = !merged
		}
	}
}

// checkI14End checks that acknowledged silences survive the loss of a minority (I14). Those created
// without a quorum may be lost with a disk.
func (w *simulation) checkI14End(v *fsm.View) {
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	for id, s := range w.checker.silences {
		if _, ok := v.Silence(id); !ok && !(s.emergency && w.checker.overlaysLost) && !s.unmergedAtWipe {
			w.violate("I14", "the silence %s of %s was acknowledged and is gone", id, s.alert)
		}
	}
}

// checkOrder checks that a node neither resolves an alert that its source is posting to it as
// firing, nor notifies an older state although it has the newer one (I17). The caller must hold
// r.mu.
func (w *simulation) checkOrder(r *receiver, rec receipt, s alertState, b belief) {
	var src *source
	for _, x := range w.alerts {
		if x.name == s.alert {
			src = x
		}
	}
	if src == nil || rec.from == nil {
		return
	}
	t := src.truth()
	w.checkResolvedAgainstPeers(rec, s, src, t)
	since := src.postedSince(rec.from)
	if since.IsZero() {
		return
	}
	took := r.mode.before + slack
	if w.hadRecentFault(rec.from) {
		took += connectTime
	}
	if !s.firing && t.firing && t.on && time.Since(t.changed) > took && time.Since(since) > took+alertTTL {
		w.violate("I17", "%s resolved %s, which its source has posted as firing since %v: %s", rec.from.name, s.alert, since.Sub(w.zero), rec)
	}
	if s.seq < b.seq && time.Since(b.at) > took && time.Since(since) > time.Since(b.at)+took {
		w.violate("I17", "%s notified %s #%d after #%d: %s", rec.from.name, s.alert, s.seq, b.seq, rec)
	}
}

// hadRecentFault reports whether m has a local fault or had one within the last second. Its
// requests may have been delayed by the network.
func (w *simulation) hadRecentFault(m *member) bool {
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	return w.checker.hasLocalFaultLocked(m) || time.Since(w.checker.recoveredAt[m]) < time.Second
}

// checkResolvedAgainstPeers checks that a node does not resolve an alert while the source posts it
// as firing to a connected peer (I17).
func (w *simulation) checkResolvedAgainstPeers(rec receipt, s alertState, src *source, t truth) {
	if s.firing || !t.firing || !t.on || time.Since(t.changed) < alertTTL+slack {
		return
	}
	w.checker.mu.Lock()
	defer w.checker.mu.Unlock()
	for _, m := range w.members {
		since := src.postedSince(m)
		if m == rec.from || since.IsZero() || time.Since(since) < alertTTL+slack || w.checker.connectedForLocked(m, rec.from) < recovery {
			continue
		}
		w.violate("I17", "%s resolved %s, which its connected peer %s has had as firing since %v: %s", rec.from.name, s.alert, m.name, since.Sub(w.zero), rec)
		return
	}
}

// receiversUpToDate reports whether the receivers have the true state of all unmuted alerts.
func (w *simulation) receiversUpToDate() bool {
	for _, s := range w.alerts {
		t := s.truth()
		b, _ := w.receiverOf(s).beliefOf(s.name)
		if t.fires() != b.firing && !w.checker.isMuted(s.name) {
			return false
		}
	}
	return true
}

// checkEnd runs the final checks.
func (w *simulation) checkEnd() {
	w.checkI1End()
	if !w.await(10*time.Second, func() bool { return w.unconverged() == "" }) {
		w.violate("I18", "long after all faults are over: %s", w.unconverged())
	}
	w.checkI8()
	if node, _ := w.members[0].runningNode(); node != nil {
		w.checkI14End(node.Machine().View())
		w.checkAcksEnd(node.Machine().View())
		w.checkHistory(node.Machine())
	}
}

// unconverged describes a leftover of a fault or a difference between nodes, or returns "" if there
// is none (I5, I18).
func (w *simulation) unconverged() string {
	var first *app.Node
	leaders := 0
	for _, m := range w.members {
		node, _ := m.runningNode()
		if node == nil {
			return m.name + " does not run"
		}
		if first == nil {
			first = node
		}
		status, v, f := node.Cluster().Status(), node.Machine().View(), first.Machine().View()
		if status.Node.State == model.StateLeader {
			leaders++
		}
		switch {
		case !status.Cluster.Quorum.Held:
			return m.name + " has no quorum"
		case v.ClaimCount() > 0:
			return m.name + " has live claims"
		case status.Node.PendingOverlays > 0:
			return m.name + " has pending overlays"
		case v.Index() != f.Index() || v.Checksum() != f.Checksum():
			return m.name + " differs from n1"
		}
	}
	if leaders != 1 {
		return "there is not exactly one leader"
	}
	return ""
}
