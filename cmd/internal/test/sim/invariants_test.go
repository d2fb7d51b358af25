package sim_test

import (
	"net/http"
	"slices"
	"time"

	"tocsin/cluster/lifecycle"
	"tocsin/cmd/internal/app"
	"tocsin/fsm"
	"tocsin/fsm/ledger"
	"tocsin/fsm/model"
)

// Upper limits on Tocsin's timing.
const (
	claimTimeout = 3 * time.Second
	claimExpiry  = 10 * time.Second
	electionTime = 4 * time.Second
	// healTime is how much longer than the peer timeout a node holds its notifications after it has
	// lost the quorum.
	healTime = 2500 * time.Millisecond
	// turnTime is how long a node with a quorum waits for each node that ranks before it.
	turnTime = 500 * time.Millisecond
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
	// admissionTime is how long after its start a new node may leave notifications to a member.
	admissionTime = 2 * time.Minute
	// bootstrapTime is how long a bootstrap may take once enough nodes are connected. They first
	// wait for the missing nodes, and possibly for a promise to expire.
	bootstrapTime = 40 * time.Second
	// healthyDeadline is the notification deadline once there has been no fault for recoveryTime.
	healthyDeadline = groupWait + groupInterval + slack
	// recoveryTime is how long the effects of a fault may last after it has ended.
	recoveryTime = 30 * time.Second
)

// turnDeadline returns the time after a flush by which the last node has had its turn, if nothing
// fails (I12).
func (sim *simulation) turnDeadline() time.Duration {
	return time.Duration(sim.schedule.Nodes-1)*turnTime + 100*time.Millisecond
}

// degradedDeadline returns the notification deadline without a quorum (I10).
func (sim *simulation) degradedDeadline() time.Duration {
	return groupWait + groupInterval + claimTimeout + peerTimeout + healTime + time.Duration(sim.schedule.Nodes-1)*peerTimeout + time.Second + slack
}

// worstDeadline returns the notification deadline under any faults that stay unchanged (I1).
func (sim *simulation) worstDeadline() time.Duration {
	return sim.degradedDeadline() + claimExpiry + electionTime
}

// receiverOf returns the receiver of an alert.
func (sim *simulation) receiverOf(s *source) *receiver {
	for _, r := range sim.receivers {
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

// excuseSilenced excuses the alert from a resolved notification if it ended while it was silenced.
func (sim *simulation) excuseSilenced(s *source) {
	b, _ := sim.receiverOf(s).beliefOf(s.name)
	if !b.firing || s.state().fires() || !sim.checker.isMuted(s.name) {
		return
	}
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	sim.checker.excused[s.name] = true
}

// excuseLostOverlays excuses the alerts whose notifications may have been recorded only in m's
// overlays, which are now lost. No node then knows that a receiver is waiting for a resolved
// notification, or has already received one.
func (sim *simulation) excuseLostOverlays(m *member) {
	if !sim.checker.exitedWithOverlays(m) {
		return
	}
	sim.checker.mu.Lock()
	sim.checker.overlaysLostAt[m] = time.Now()
	sim.checker.mu.Unlock()
	for _, s := range sim.alerts {
		b, _ := sim.receiverOf(s).beliefOf(s.name)
		sim.checker.mu.Lock()
		if b.firing {
			sim.checker.excused[s.name] = true
		} else if b.from == m && b.degraded {
			sim.checker.lostResolutions[s.name] = true
		}
		sim.checker.mu.Unlock()
	}
}

// lostResolution reports whether the ledger considers an alert notified as firing because the only
// record of its resolved notification was lost with a disk. If the alert fires again before a node
// sees it resolved, it is not notified until the repeat interval has passed.
func (sim *simulation) lostResolution(s *source) bool {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	if !sim.checker.lostResolutions[s.name] || sim.checker.latest == nil {
		return false
	}
	for _, e := range workingEntries(sim.checker.latest) {
		if sim.isKeyOf(s, e.Key) {
			return e.Must.Has(s.hash)
		}
	}
	return false
}

// checkI1Now checks that, while the faults stay unchanged, a firing alert is notified within the
// deadline that applies to the cluster's condition (I1, I10, I12).
func (sim *simulation) checkI1Now(s *source) {
	t := s.state()
	b, _ := sim.receiverOf(s).beliefOf(s.name)
	if !t.firing || !t.posting || b.firing || sim.checker.isMuted(s.name) || sim.lostResolution(s) {
		return
	}
	sim.checker.mu.Lock()
	disturbedAt, receiverFault := sim.checker.disturbedAt, sim.checker.receiverFault
	sim.checker.mu.Unlock()
	if receiverFault {
		return
	}
	for _, m := range sim.members {
		since := s.postedSince(m)
		node, up := m.upNode()
		if since.IsZero() || !up || sim.cannotNotify(m) || sim.missedResolution(m, s, b.from) {
			continue
		}
		for _, c := range []time.Time{disturbedAt, t.changedAt, m.graceStartOf(node)} {
			if c.After(since) {
				since = c
			}
		}
		rule, limit := "I1", sim.worstDeadline()
		if !node.Cluster().Peers.Quorum().Held {
			rule, limit = "I10", sim.degradedDeadline()
		} else if sim.checker.healthyFor() > recoveryTime+limit {
			limit = healthyDeadline
		} else if deadline, ok := sim.oneDownDeadline(t); ok {
			rule, limit = "I12", deadline
		}
		if time.Since(since) > limit {
			sim.violate(rule, "%s is firing (#%d) and has been posted to %s since %v, but %s was not notified within %v", s.name, t.seq, m.name, since.Sub(sim.startTime), s.receiver(), limit)
			s.setFiring(false) // report the violation only once
			return
		}
	}
}

// graceStartOf returns when the grace period of a node starts that has left notifications to a member
// (I28). It returns the zero time for any other node.
func (m *member) graceStartOf(node *app.Node) time.Time {
	_, started := m.runningNode()
	seen, latest := node.Cluster().Members.MemberSeenAt(), started.Add(admissionTime-peerTimeout-healTime)
	if seen.After(latest) {
		return latest
	}
	return seen
}

// missedResolution reports whether m cannot know that an alert needs another notification: its
// ledger shows the alert as notified, and the node that has since notified the resolution is
// unreachable. I1 applies again when the two reconnect.
func (sim *simulation) missedResolution(m *member, s *source, resolver *member) bool {
	if resolver == nil || resolver == m {
		return false
	}
	sim.checker.mu.Lock()
	disconnected := sim.checker.partitioned[pairOf(m, resolver)] || sim.checker.faults[resolver][faultDown]
	sim.checker.mu.Unlock()
	return disconnected && m.takesForNotified(s)
}

// takesForNotified reports whether m's ledger and overlays show an alert as notified and firing.
func (m *member) takesForNotified(s *source) bool {
	node, _ := m.runningNode()
	if node == nil {
		return false
	}
	for _, e := range workingEntries(node.Machine().View()) {
		if m.sim.isKeyOf(s, e.Key) {
			return ledger.WithOverlays(*e, node.Cluster().Offline.Overlays(e.Key)).Must.Has(s.hash)
		}
	}
	return false
}

// cannotNotify reports whether m has a fault that excuses it from notifying.
func (sim *simulation) cannotNotify(m *member) bool {
	return sim.checker.hasFault(m, faultNoReceivers, faultPause, faultDown, faultStall)
}

// checkI1End checks that the receivers have the true state once all faults are over (I1).
func (sim *simulation) checkI1End() {
	for _, s := range sim.alerts {
		t := s.state()
		b, known := sim.receiverOf(s).beliefOf(s.name)
		sim.checker.mu.Lock()
		excused := sim.checker.excused[s.name] || sim.schedule.FiringOnly
		sim.checker.mu.Unlock()
		switch {
		case t.fires() && !b.firing && !sim.checker.isMuted(s.name) && !sim.lostResolution(s):
			sim.violate("I1", "%s fires and %s was not notified (last seen #%d, known %v)", s.name, s.receiver(), b.seq, known)
		case !t.fires() && b.firing && !excused && !sim.checker.isMuted(s.name):
			sim.violate("I1", "%s is resolved and %s was not notified", s.name, s.receiver())
		}
	}
}

// checkEventHasFault checks that claims expire and attempts fail only because of a fault (I2). The
// caller must hold c.mu.
func (c *checker) checkEventHasFault(key model.DeliveryKey, kind string) {
	if kind == "merged" {
		return
	}
	if healthy := c.healthyForLocked(); healthy > recoveryTime {
		c.sim.violate("I2", "%s %s: %s after no fault for %v", key.Receiver, key.Group, kind, healthy)
	}
}

// checkDegraded checks that degraded notifications are sent only because of a fault (I2). The
// caller must hold c.mu.
func (c *checker) checkDegraded(rec receipt) {
	if healthy := c.healthyForLocked(); healthy > recoveryTime {
		c.sim.violate("I2", "%s sent without a quorum after no fault for %v: %s", rec.from.name, healthy, rec)
	}
}

// checkI4 checks that a token is granted once, and that a claim ends before the next begins (I4).
// The caller must hold c.mu.
func (c *checker) checkI4(previous, current *model.Entry) {
	markEnded := func(t model.Token) {
		c.endedTokens[t] = true
	}
	for _, s := range current.Spent {
		markEnded(s.Token)
	}
	for _, l := range current.ExpiredClaims {
		markEnded(l.Token)
	}
	if current.Claim != nil && c.endedTokens[current.Claim.Token] {
		c.sim.violate("I4", "%s %s: token %s is granted again", current.Key.Receiver, current.Key.Group, current.Claim.Token)
	}
	if previous.Claim != nil && (current.Claim == nil || current.Claim.Token != previous.Claim.Token) && !c.endedTokens[previous.Claim.Token] {
		c.sim.violate("I4", "%s %s: the claim %s of %s disappeared, although it neither settled nor expired", current.Key.Receiver, current.Key.Group, previous.Claim.Token, previous.Claim.Node)
	}
	if current.Must.Intersects(current.Maybe) {
		c.sim.violate("I8", "%s %s: must %v intersects maybe %v", current.Key.Receiver, current.Key.Group, current.Must, current.Maybe)
	}
}

// checkI5 checks that nodes have the same state at the same index (I5). The caller must hold c.mu.
func (c *checker) checkI5(m *member, v *fsm.View) {
	hash, known := c.hashes[v.Index()]
	if known && hash != v.Checksum() {
		c.sim.violate("I5", "%s has state %x at index %d, but other nodes have %x", m.name, v.Checksum(), v.Index(), hash)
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
		c.sim.logf("%s is in the new cluster %.8s", m.name, id)
	case c.cluster != id:
		c.sim.violateOnce("I19", "%s is in cluster %.8s, but cluster %.8s already exists", m.name, id, c.cluster)
	}
}

// transferGap is how long after a leadership transfer a member may report no quorum, because the new
// leader's first heartbeat has not reached it yet.
const transferGap = 500 * time.Millisecond

// beginTransfer records a request for a leadership transfer, and returns the function to call at its
// response. A request may have to wait for an earlier one.
func (c *checker) beginTransfer() (end func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastTransfer = time.Now()
	c.transfers++
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.transfers--
	}
}

// checkI20 checks that a late node joins the existing cluster (I20).
func (sim *simulation) checkI20() {
	var withoutQuorum []string
	for _, m := range sim.members {
		if node, up := m.upNode(); !up || !node.Cluster().Peers.Quorum().Held {
			withoutQuorum = append(withoutQuorum, m.name)
		}
	}
	sim.checker.mu.Lock()
	if len(withoutQuorum) < len(sim.members) {
		sim.checker.lastQuorum = time.Now()
	} else {
		sim.checker.lastNoQuorum = time.Now()
		sim.checkI19Majority()
	}
	since := min(sim.checker.healthyForLocked(), time.Since(sim.checker.lastNoQuorum))
	transferring := sim.checker.transfers > 0 || time.Since(sim.checker.lastTransfer) < transferGap
	sim.checker.mu.Unlock()
	if len(withoutQuorum) > 0 && since > joinTime && !transferring {
		sim.violateOnce("I20", "no fault for %v, and %v have not joined the cluster", since, withoutQuorum)
	}
}

// checkI19Majority checks that nodes bootstrap a cluster if enough of them are connected (I19). The
// caller must hold the checker's mutex.
func (sim *simulation) checkI19Majority() {
	if time.Since(sim.checker.lastQuorum) <= bootstrapTime {
		return
	}
	for subsetMask := range 1 << len(sim.members) {
		group := slices.DeleteFunc(slices.Clone(sim.members), func(m *member) bool { return subsetMask&(1<<m.index) == 0 })
		disconnected := func(m *member) bool {
			return slices.ContainsFunc(group, func(o *member) bool { return sim.checker.connectedForLocked(m, o) <= bootstrapTime })
		}
		if lifecycle.IsEnough(len(group), len(sim.members)) && !slices.ContainsFunc(group, disconnected) &&
			!slices.ContainsFunc(group, func(m *member) bool { return m.lacksMajority(group) }) {
			sim.violateOnce("I19", "%d nodes have been connected for %v, but have not bootstrapped a cluster", len(group), bootstrapTime)
			return
		}
	}
}

// lacksMajority reports whether m has received log entries from a leader, and group is not a
// majority of the voters that m knows. The entries may be committed, so m must not bootstrap
// another cluster. It must still notify (see checkI1Now).
func (m *member) lacksMajority(group []*member) bool {
	node, _ := m.runningNode()
	if node == nil || node.Cluster().Raft.Status().LastIndex <= 1 {
		return false
	}
	voters, votersInGroup := node.Cluster().Raft.Voters(), 0
	for _, o := range group {
		if other, _ := o.runningNode(); other != nil && slices.Contains(voters, other.Cluster().ID()) {
			votersInGroup++
		}
	}
	return votersInGroup <= len(voters)/2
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
				c.sim.violate("I7", "%s is notified as firing under a claim granted at index %d, but was silenced at index %d: %s", t.alert, rec.claim.GrantedIndex, s.index, rec)
			}
		}
	}
}

// violateOnce is like violate, but reports at most one violation per rule.
func (sim *simulation) violateOnce(rule, format string, args ...any) {
	sim.checker.violationsMu.Lock()
	reported := slices.ContainsFunc(sim.checker.violations, func(v violation) bool { return v.Rule == rule })
	sim.checker.violationsMu.Unlock()
	if !reported {
		sim.violate(rule, format, args...)
	}
}

// checkI9 checks that concurrent requests for one key never come from different claims (I9). The
// caller must hold r.mu.
func (sim *simulation) checkI9(r *receiver, x *request) {
	for o := range r.inFlight {
		if o.key.Group == x.key.Group && !o.token.IsZero() && !x.token.IsZero() && o.token != x.token && !sim.checker.hasAnyFault(o.from) {
			sim.violate("I9", "%s sends %s to %s while %s of %s is in flight since %v", x.from.name, x.id, r.name, o.id, o.from.name, o.began.Sub(sim.startTime))
		}
	}
}

// checkI13 checks that no notification uses a configuration older than the one that was active when
// its claim was granted (I13). The caller must hold c.mu.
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
	// After a rollback or a restore, a later revision has the number of an earlier one.
	if since := c.configs[atGrant:]; len(since) > 0 && !slices.ContainsFunc(since, func(r configRecord) bool { return r.number == rec.version }) {
		c.sim.violate("I13", "a notification with configuration %d was sent under a claim that was granted at configuration %d: %s", rec.version, since[0].number, rec)
	}
}

// checkHold checks that a node that may be cut off from a majority sends nothing during the hold
// (I10). A leader assumes that it lost its quorum one leader lease before it noticed, so its hold
// may end that much earlier. A node that is not in a cluster yet is exempt, because it has already
// waited at startup. If Raft may merely be slow, a firing alert is held only for the claim timeout.
// The caller must hold c.mu.
func (c *checker) checkHold(rec receipt) {
	const lease, margin = time.Second, 100 * time.Millisecond
	hold := peerTimeout + healTime
	if c.raftSlowed && slices.ContainsFunc(rec.states, func(s alertState) bool { return s.firing }) {
		hold = claimTimeout
	}
	if since := time.Since(c.faultBegan); !rec.noCluster && c.healthyForLocked() == 0 && c.healthyBefore > peerTimeout+electionTime && since < hold-lease-margin {
		c.sim.violate("I10", "%s sent without a quorum %v after the fault began: %s", rec.from.name, since, rec)
	}
}

// retryOverlap is the time that it takes for the receiver's response to reach the sender, and for
// the sender's announcement to reach another node. Nodes whose first attempt failed retry
// independently, because the receiver may be rejecting only one of them. If two nodes retry within
// retryOverlap, neither can know of the other's retry.
const retryOverlap = 250 * time.Millisecond

// checkSentOncePerPartition checks that connected nodes without a quorum notify once (I10). A node
// must not repeat the notification of a peer that stayed connected and got the receiver's response
// in time to announce it. The caller must hold c.mu.
func (c *checker) checkSentOncePerPartition(r *receiver, rec receipt) {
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
		if prev.degraded && !prev.late && !prev.noCluster && !rec.noCluster && prev.from != rec.from && prev.id == rec.id && c.connectedForLocked(prev.from, rec.from) > recoveryTime {
			c.sim.violate("I10", "%s repeated a degraded notification that its connected peer %s sent %v earlier: %s", rec.from.name, prev.from.name, time.Since(prev.at), rec)
		}
		return
	}
}

// checkIsolated checks that a node that has long been isolated does not resolve an alert merely
// because it gets no updates (I17). The caller must hold c.mu.
func (c *checker) checkIsolated(rec receipt) {
	since, isCutOff := c.cutOffAt[rec.from]
	if !isCutOff || time.Since(since) < isolationTime {
		return
	}
	for _, s := range rec.states {
		for _, x := range c.sim.alerts {
			t := x.state()
			if x.name == s.alert && !s.firing && t.firing && t.seq == s.seq && time.Since(t.changedAt) > alertTTL {
				c.sim.violate("I17", "%s, isolated for %v, resolved %s because it got no updates: %s", rec.from.name, time.Since(since), s.alert, rec)
			}
		}
	}
}

// oneDownDeadline returns the notification deadline if exactly one node is down and there has been
// no other recent fault (I12). It is shorter if the alert changed after the other nodes had time to
// notice.
func (sim *simulation) oneDownDeadline(t sourceState) (time.Duration, bool) {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	if sim.checker.receiverFault || sim.checker.healthyBefore < recoveryTime || time.Since(sim.checker.faultBegan) < electionTime || time.Since(sim.checker.faultEnded) < time.Since(sim.checker.faultBegan) {
		return 0, false
	}
	down := 0
	for _, kinds := range sim.checker.faults {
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
	if t.changedAt.Sub(sim.checker.faultBegan) > electionTime {
		return healthyDeadline + 1500*time.Millisecond, true
	}
	return healthyDeadline + 12*time.Second, true
}

// checkI14 checks that a node can read a write as soon as it has acknowledged it (I14).
func (c *checker) checkI14(m *member, node *app.Node, id string) {
	if callAPI(node, http.MethodGet, "/api/v2/silence/"+id, "").Code != http.StatusOK {
		c.sim.violate("I14", "%s acknowledged the silence %s but cannot read it back", m.name, id)
	}
}

// excuseUnmergedSilences is called when a disk is wiped. It excuses the loss of the emergency
// silences that were created on that disk and are not merged yet, because it may have had their only
// copy.
func (sim *simulation) excuseUnmergedSilences(wiped *member) {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	sim.checker.wipedMember, sim.checker.wipedAt = wiped, time.Now()
	for id, s := range sim.checker.silences {
		if s.emergency && s.createdOn == wiped && sim.checker.latest != nil {
			_, merged := sim.checker.latest.Silence(id)
			s.unmergedAtWipe = !merged
		}
	}
}

// checkI14End checks that acknowledged silences survive the loss of a minority (I14). Silences
// created without a quorum may be lost with a disk.
func (sim *simulation) checkI14End(v *fsm.View) {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	for id, s := range sim.checker.silences {
		if _, ok := v.Silence(id); !ok && !(s.emergency && sim.checker.overlaysLost) && !s.unmergedAtWipe {
			sim.violate("I14", "the silence %s of %s was acknowledged but is lost", id, s.alert)
		}
	}
}

// checkOrder checks that a node neither resolves an alert that its source is posting to it as
// firing, nor notifies an older state although it has the newer one (I17). The caller must hold
// r.mu.
func (sim *simulation) checkOrder(r *receiver, rec receipt, s alertState, b belief) {
	src := sim.sourceOf(s.alert)
	if src == nil || rec.from == nil {
		return
	}
	t := src.state()
	sim.checkResolvedAgainstPeers(rec, s, src, t)
	since := src.postedSince(rec.from)
	if since.IsZero() {
		return
	}
	maxDelay := r.mode.acceptDelay + slack
	if sim.hadRecentFault(rec.from) {
		maxDelay += connectTime
	}
	if !s.firing && t.firing && t.posting && time.Since(t.changedAt) > maxDelay && time.Since(since) > maxDelay+alertTTL {
		sim.violate("I17", "%s resolved %s, which its source has posted as firing since %v: %s", rec.from.name, s.alert, since.Sub(sim.startTime), rec)
	}
	if !s.firing && (rec.degraded || b.degraded) && rec.from != b.from && r.hasHeldEnd(rec) {
		// The sender may not know that another node has already notified the next firing. It also waits for its turn.
		maxDelay += groupInterval + time.Duration(sim.schedule.Nodes-1)*peerTimeout
	}
	if s.seq < b.seq && time.Since(b.at) > maxDelay && time.Since(since) > time.Since(b.at)+maxDelay {
		sim.violate("I17", "%s notified %s #%d after #%d: %s", rec.from.name, s.alert, s.seq, b.seq, rec)
	}
}

// hasHeldEnd reports whether a notification resolves an alert that has timed out, and has fired again since. A timeout
// keeps the number of the firing state. The caller must hold r.mu.
func (r *receiver) hasHeldEnd(rec receipt) bool {
	return slices.ContainsFunc(rec.states, func(s alertState) bool {
		src, asFiring := r.sim.sourceOf(s.alert), alertState{alert: s.alert, firing: true, seq: s.seq}
		hasTimedOut := !s.firing && slices.ContainsFunc(r.receipts, func(prev receipt) bool { return slices.Contains(prev.states, asFiring) })
		return hasTimedOut && src != nil && src.state().seq > s.seq
	})
}

// hadRecentFault reports whether m has a local fault or had one within the last second. Its
// requests may have been delayed by the network.
func (sim *simulation) hadRecentFault(m *member) bool {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	return sim.checker.hasLocalFaultLocked(m) || time.Since(sim.checker.recoveredAt[m]) < time.Second
}

// checkResolvedAgainstPeers checks that a node does not resolve an alert while the source posts it
// as firing to a connected peer (I17).
func (sim *simulation) checkResolvedAgainstPeers(rec receipt, s alertState, src *source, t sourceState) {
	if s.firing || !t.firing || !t.posting || time.Since(t.changedAt) < alertTTL+slack {
		return
	}
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	for _, m := range sim.members {
		since := src.postedSince(m)
		if m == rec.from || since.IsZero() || time.Since(since) < alertTTL+slack || sim.checker.connectedForLocked(m, rec.from) < recoveryTime {
			continue
		}
		sim.violate("I17", "%s resolved %s, although it has been posted as firing to the connected peer %s since %v: %s", rec.from.name, s.alert, m.name, since.Sub(sim.startTime), rec)
		return
	}
}

// receiversUpToDate reports whether the receivers have the true state of all unmuted alerts.
func (sim *simulation) receiversUpToDate() bool {
	for _, s := range sim.alerts {
		_, owed := s.firings.pending()
		fires := s.state().fires()
		b, _ := sim.receiverOf(s).beliefOf(s.name)
		wantsState := fires || !sim.schedule.FiringOnly
		outdated := owed || sim.owesResend(s) || wantsState && fires != b.firing
		if outdated && !sim.checker.isMuted(s.name) {
			return false
		}
	}
	return true
}

// checkEnd runs the final checks.
func (sim *simulation) checkEnd() {
	sim.checkI1End()
	sim.checkFiringsEnd()
	sim.checkResendsEnd()
	if !sim.await(10*time.Second, func() bool { return sim.convergenceProblem() == "" }) {
		sim.violate("I18", "long after all faults are over: %s", sim.convergenceProblem())
	}
	sim.checkI8()
	if node, _ := sim.members[0].runningNode(); node != nil {
		sim.checkI14End(node.Machine().View())
		sim.checkAcksSurvived(node.Machine().View())
		sim.checkHistory(node.Machine())
	}
}

// convergenceProblem describes a remaining effect of a fault or a difference between nodes, or
// returns "" if there is none (I5, I18).
func (sim *simulation) convergenceProblem() string {
	var first *app.Node
	leaders := 0
	for _, m := range sim.members {
		node, _ := m.runningNode()
		if node == nil {
			return m.name + " is not running"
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
		case slices.ContainsFunc(workingEntries(v), func(e *model.Entry) bool { return e.Claim != nil }):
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
