package sim_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// checker tracks the faults, ledger changes and notifications of a run. The checks that use this
// state are in invariants_test.go, ledger_test.go and duplicates_test.go.
type checker struct {
	w        *world
	versions atomic.Int64
	wiped    bool
	// wipedMember lost its disk at wipedAt.
	wipedMember *member
	wipedAt     time.Time

	// ledgerChanged wakes the watchdog.
	look chan struct{}
	// names maps node IDs to node names.
	ids sync.Map

	vmu        sync.Mutex // guards violations
	violations []violation

	mu sync.Mutex // guards the rest
	// faults holds the current faults of each member.
	suffering map[*member]map[trouble]bool
	unwell    bool
	// faultBegan is the start of the current faulty period, and healthyBefore is the length of the
	// healthy period before it.
	began      time.Time
	wellBefore time.Duration
	// partitioned holds the pairs of members with a network fault between them.
	apart map[[2]*member]bool
	// recoveredAt is when each member's last local fault ended. reconnectedAt is when each pair's
	// last network fault ended.
	ailed  map[*member]time.Time
	joined map[[2]*member]time.Time
	// faultEnded is when any fault last ended. disturbedAt is when a step last acted.
	ended     time.Time
	disturbed time.Time
	// duplicates are the notifications sent under a claim that had no new information.
	seconds []receipt
	// degradedSent are the degraded notifications that were confirmed in time.
	alone []receipt
	// latest is the newest state of any node. hashes holds the state hash at each index.
	latest *fsm.View
	hashes map[uint64]uint64
	// cluster is the ID of the bootstrapped cluster. lastQuorum is when any node last had a quorum,
	// and lastNoQuorum is when none had.
	cluster          model.ClusterID
	quorum, noQuorum time.Time
	over             map[model.Token]bool
	events           map[string][]event
	// doubts holds, for each key, the alerts that an event has put in doubt and that still are.
	doubts map[string]model.AlertSet
	// configs lists the configurations in commit order.
	configs  []configRecord
	silences map[string]*silenceRecord
	// acks are the confirmed acknowledgments that no step has tried to end.
	acks []ackRecord
	// excused holds the alerts whose resolution need not be notified: they ended while silenced, or
	// the record of their notification was lost with a disk.
	excused map[string]bool
	// lostResolutions holds the alerts whose resolved notification was recorded only on a lost
	// disk.
	lostResolutions map[string]bool
	// echoes holds the keys and nodes for which checkEcho has allowed one repeat.
	echoes map[string]bool
	// exitOverlays is set for members that had pending overlays when their process exited.
	// exitVoters is the number of voters that each member saw then.
	leaves map[*member]bool
	voters map[*member]int
	// overlaysLost is set if overlays were lost with a disk.
	lost bool
	// uncheckedSteps are the ledger changes that checkI8Steps has not seen yet. unclaimed holds the
	// keys of notifications that were accepted outside their claim, for which the receiver may
	// differ from the ledger.
	moves []ledgerStep
	stray map[string]bool
	// cutOffAt is when each member was cut off from all others.
	cutOffAt map[*member]time.Time
	// faultEnds is the end time of each fault added by addTimedFault.
	afflicted map[affliction]time.Time
	// appliedRev is the newest revision of the configuration that the API has acknowledged.
	appliedRev uint64
	// restores counts the restore requests in progress. restored is when one last began or ended.
	restores int
	restored time.Time
	// outage is the last time that all nodes were killed.
	fall *fall
}

// memberFault is one kind of fault on one member.
type affliction struct {
	m    *member
	what trouble
}

// event is a ledger change that puts a receiver's knowledge in doubt.
type event struct {
	at   time.Time
	what string
}

// configRecord is a committed configuration: its revision, the number that receivers see, and the
// first index that had it.
type configRecord struct {
	rev    uint64
	number int
	index  uint64
}

// silenceRecord is a silence that was acknowledged.
type silenceRecord struct {
	id, alert string
	asked, at time.Time
	// unmergedAtWipe is set by excuseUnmergedSilences.
	unmergedAtWipe bool
	index          uint64
	// emergency is set if the silence was created without a quorum and is not merged yet.
	emergency bool
	// ending is set once a step has tried to expire the silence.
	ending bool
}

func (c *checker) open(w *world) {
	c.w = w
	c.versions.Store(1)
	c.suffering = make(map[*member]map[trouble]bool)
	c.ailed = make(map[*member]time.Time)
	c.apart = make(map[[2]*member]bool)
	c.joined = make(map[[2]*member]time.Time)
	c.hashes = make(map[uint64]uint64)
	c.over = make(map[model.Token]bool)
	c.events = make(map[string][]event)
	c.doubts = make(map[string]model.AlertSet)
	c.look = make(chan struct{}, 1)
	c.leaves = make(map[*member]bool)
	c.voters = make(map[*member]int)
	c.excused = make(map[string]bool)
	c.lostResolutions = make(map[string]bool)
	c.echoes = make(map[string]bool)
	c.stray = make(map[string]bool)
	c.afflicted = make(map[affliction]time.Time)
	c.cutOffAt = make(map[*member]time.Time)
	c.silences = make(map[string]*silenceRecord)
	c.ended, c.disturbed, c.quorum = time.Now(), time.Now(), time.Now()
}

func (c *checker) disturb() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.disturbed = time.Now()
}

func (c *checker) suffer(what trouble, who ...*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wellLocked() > 0 {
		c.began, c.wellBefore = time.Now(), c.wellLocked()
	}
	for _, m := range who {
		if c.suffering[m] == nil {
			c.suffering[m] = make(map[trouble]bool)
		}
		c.suffering[m][what] = true
	}
}

func (c *checker) relieve(what trouble, who ...*member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range who {
		if c.suffering[m][what] {
			delete(c.suffering[m], what)
			c.ended = time.Now()
			if what != troubleNet {
				c.ailed[m] = time.Now()
			}
		}
	}
}

// markPartitioned records a network fault between two members. markHealed clears all of them.
func (c *checker) estrange(a, b *member) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.apart[pairOf(a, b)] = true
}

func (c *checker) reconcile() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.cutOffAt)
	for p := range c.apart {
		c.joined[p] = time.Now()
	}
	clear(c.apart)
}

func pairOf(a, b *member) [2]*member {
	if a.i > b.i {
		a, b = b, a
	}
	return [2]*member{a, b}
}

// connectedForLocked returns how long two members have been connected and free of local faults. The
// caller must hold c.mu.
func (c *checker) togetherLocked(a, b *member) time.Duration {
	if c.apart[pairOf(a, b)] || c.ailsLocked(a) || c.ailsLocked(b) {
		return 0
	}
	since := c.joined[pairOf(a, b)]
	for _, m := range []*member{a, b} {
		if t := c.ailed[m]; t.After(since) {
			since = t
		}
	}
	return time.Since(since)
}

// hasLocalFaultLocked reports whether m has a fault other than a network fault. The caller must
// hold c.mu.
func (c *checker) ailsLocked(m *member) bool {
	for t := range c.suffering[m] {
		if t != troubleNet {
			return true
		}
	}
	return false
}

func (c *checker) receiversChanged(well bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.unwell && well {
		c.ended = time.Now()
	}
	c.unwell = !well
}

// healthyForLocked returns how long there has been no fault at all. The caller must hold c.mu.
func (c *checker) wellLocked() time.Duration {
	if c.unwell {
		return 0
	}
	for _, t := range c.suffering {
		if len(t) > 0 {
			return 0
		}
	}
	return time.Since(c.ended)
}

func (c *checker) well() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.wellLocked()
}

func (c *checker) suffers(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.suffering[m]) > 0
}

// hasFault reports whether m has any of the given faults.
func (c *checker) has(m *member, troubles ...trouble) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(troubles, func(what trouble) bool { return c.suffering[m][what] })
}

// stalledWithin reports whether a goroutine of m is stalled, or was less than d ago.
func (c *checker) stalledWithin(m *member, d time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.afflicted[affliction{m, troubleStall}]) < d
}

// recordExit is called before a process exits.
func (c *checker) died(m *member, node *app.Node) {
	c.suffer(troubleDown, m)
	status := node.Cluster().Status()
	pending := status.Node.PendingOverlays > 0
	// A notification waits for its overlay for a second at most (I15), so the overlay may be in memory only.
	unsaved := pending && c.has(m, troubleDisk, troubleStall)
	if unsaved {
		defer c.w.excuseLost(m)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaves[m], c.voters[m] = pending, status.Cluster.Quorum.Voters
	// The node may not have received or persisted the responses to its last notifications.
	c.alone = slices.DeleteFunc(c.alone, func(rec receipt) bool { return rec.from == m && time.Since(rec.at) < time.Second })
	if pending {
		c.lost = c.lost || c.wiped || unsaved
	}
}

// hasTwoVoters reports whether any node sees a cluster of two voters, bootstrapped or not. Losing
// one of their disks would lose the quorum.
func (c *checker) isNeeded() bool {
	for _, m := range c.w.members {
		if node, _ := m.process(); node != nil && node.Cluster().Status().Cluster.Quorum.Voters == 2 {
			return true
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for m, voters := range c.voters {
		if node, _ := m.process(); node == nil && voters == 2 {
			return true
		}
	}
	return false
}

// exitedWithOverlays reports whether m had pending overlays when its process exited.
func (c *checker) left(m *member) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.leaves[m]
}

// watch observes every state of a node.
func (c *checker) watch(m *member, node *app.Node) {
	c.ids.Store(node.Cluster().ID(), m.name)
	node.Machine().Observe(func(change fsm.Change) {
		if change.Restored {
			c.w.happened("snapshot install", "%s has installed a snapshot of index %d", m.name, change.Index)
		}
		c.observe(m, node.Machine().View())
	})
	c.observe(m, node.Machine().View())
}

var versionIn = regexp.MustCompile(`X-Version: \{values: \["(\d+)"\]\}`)

// configNumber returns the number that configText put into a configuration.
func numberOf(cfg *model.ConfigVersion) (number int) {
	if found := versionIn.FindSubmatch(cfg.YAML); found != nil {
		number, _ = strconv.Atoi(string(found[1]))
	}
	return number
}

// observe checks a state that a node has reached.
func (c *checker) observe(m *member, v *fsm.View) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkI5(m, v)
	c.checkI19(m, v)
	if c.latest != nil && v.Index() <= c.latest.Index() {
		return
	}
	before := c.latest
	c.latest = v
	if cfg := v.Config(); cfg != nil && (len(c.configs) == 0 || c.configs[len(c.configs)-1].rev != cfg.Rev) {
		c.configs = append(c.configs, configRecord{rev: cfg.Rev, number: numberOf(cfg), index: v.Index()})
	}
	for id, s := range c.silences {
		if _, ok := v.Silence(id); ok && s.emergency {
			s.index, s.emergency = v.Index(), false
		}
	}
	for e := range v.Entries() {
		was := &model.Entry{Key: e.Key}
		if before != nil {
			if b, ok := before.Entry(e.Key); ok {
				was = b
			}
		}
		if was.Rev != e.Rev {
			c.moved(was, e)
		}
	}
}

// entryChanged checks a change of a ledger entry and records its events. The caller must hold c.mu.
func (c *checker) moved(was, is *model.Entry) {
	c.w.note("ledger %s %s: %s", is.Key.Receiver, is.Key.Group, c.w.entryText(is))
	c.checkI4(was, is)
	c.moves = append(c.moves, ledgerStep{is, c.w.reports.now()})
	select {
	case c.look <- struct{}{}:
	default:
	}
	for _, l := range is.ExpiredClaims {
		if !slices.ContainsFunc(was.ExpiredClaims, func(o model.Claim) bool { return o.Token == l.Token }) {
			c.happen(is.Key, "expired")
		}
	}
	if is.Attempt > was.Attempt {
		c.happen(is.Key, "failed")
	}
	if !slices.Equal(is.Merged, was.Merged) {
		c.happen(is.Key, "merged")
	}
	if len(is.ExpiredClaims) < len(was.ExpiredClaims) {
		c.happen(is.Key, "late settlement")
	}
	c.doubt(was, is)
}

// updateDoubts tracks the alerts that events have put in doubt. An alert that a notification omits
// also enters Maybe, but is not in doubt: that notification starts the entry's next generation. The
// caller must hold c.mu.
func (c *checker) doubt(was, is *model.Entry) {
	key := inWords(is.Key)
	doubts := c.doubts[key].Intersect(is.Maybe)
	all := c.events[key]
	if len(all) > 0 && time.Since(all[len(all)-1].at) < time.Second && (is.Gen == was.Gen || !all[len(all)-1].at.Before(time.Now())) {
		doubts = doubts.Union(is.Maybe.Minus(was.Maybe))
	}
	c.doubts[key] = doubts
}

func (c *checker) happen(key model.DeliveryKey, what string) {
	c.w.note("%s %s: %s", key.Receiver, key.Group, what)
	c.events[inWords(key)] = append(c.events[inWords(key)], event{time.Now(), what})
	c.checkExcuse(key, what)
}

// keyName identifies a key by the parts that a receiver can see. Each receiver has only one
// integration.
func inWords(k model.DeliveryKey) string { return k.Receiver + " " + k.Group }

// entryText summarizes an entry for the transcript.
func (w *world) entryText(e *model.Entry) string {
	text := fmt.Sprintf("rev %d gen %d must %s maybe %s resolved %s", e.Rev, e.Gen, w.namesOf(e.Must), w.namesOf(e.Maybe), w.namesOf(e.Resolved))
	if e.Claim != nil {
		text += fmt.Sprintf(" claim %s of %s for %s %s", e.Claim.Token.String()[:6], w.nameOf(e.Claim.Node), w.namesOf(e.Claim.Firing), w.namesOf(e.Claim.Resolved))
	}
	return text
}

func (w *world) namesOf(set model.AlertSet) string {
	text := "{"
	for _, s := range w.alerts {
		if set.Has(s.hash) {
			text += s.name
		}
	}
	return text + "}"
}

// nameOf returns the name of the node that has or had an ID.
func (w *world) nameOf(id model.NodeID) string {
	if name, ok := w.ids.Load(id); ok {
		return name.(string)
	}
	return string(id)
}

// recordSilence records the response to a request for a silence.
func (c *checker) silenced(m *member, node *app.Node, alert string, asked time.Time, code int, body []byte) {
	var answer struct {
		SilenceID string `json:"silenceID"`
	}
	_ = json.Unmarshal(body, &answer)
	c.w.note("%s silences %s: %d %s", m.name, alert, code, answer.SilenceID)
	if code != http.StatusOK {
		return
	}
	c.checkI14(m, node, answer.SilenceID)
	v := node.Machine().View()
	_, agreed := v.Silence(answer.SilenceID)
	if !agreed {
		c.w.note("the silence %s was created without a quorum", answer.SilenceID)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.silences[answer.SilenceID] = &silenceRecord{id: answer.SilenceID, alert: alert, asked: asked, at: time.Now(), index: v.Index(), emergency: !agreed}
	// The response may have been on its way when the disk was wiped.
	c.silences[answer.SilenceID].unmergedAtWipe = !agreed && m == c.wipedMember && !asked.After(c.wipedAt)
}

// takeSilences returns the IDs of an alert's acknowledged silences, and marks them as ending.
func (c *checker) silencesOf(alert string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var ids []string
	for id, s := range c.silences {
		if s.alert == alert && !s.ending {
			s.ending = true
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// wasSilenced reports whether an alert has been silenced in this run. Notifications omit a silenced
// alert, so its return is not a duplicate.
func (c *checker) wasSilenced(alert string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.silences {
		if s.alert == alert {
			return true
		}
	}
	return false
}

// isMuted reports whether the alert has an active silence in the newest state, or an emergency
// silence on some node.
func (c *checker) muted(alert string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.silences {
		if s.alert == alert && s.emergency && !s.ending && time.Since(s.at) <= time.Hour {
			return true
		}
	}
	if c.latest == nil {
		return false
	}
	for s := range c.latest.Silences() {
		if active(s) && s.MatcherSets[0][0].Value == alert {
			return true
		}
	}
	return false
}

// checkReceipt checks a notification that a receiver accepted.
func (c *checker) received(r *receiver, rec receipt) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.checkI3(r, rec)
	c.checkI7(rec)
	c.checkI11(r, rec)
	c.checkI13(rec)
	if !c.underClaim(rec) {
		c.stray[inWords(rec.key)] = true
	}
	if rec.degraded {
		if !rec.late {
			c.alone = append(c.alone, rec)
		}
		c.checkEcho(r, rec)
		c.checkLonely(rec)
		c.checkDegraded(rec)
		c.checkHold(rec)
		c.checkIsland(r, rec)
	}
}

// watchdog runs the periodic checks every second, and the ledger checks after each change.
func (w *world) watchdog() {
	t := time.NewTicker(time.Second)
	defer t.Stop()
	for {
		select {
		case <-w.quit:
			return
		case <-w.look:
			w.checkI8()
			// A node drops its overlay shortly after the merge.
			time.Sleep(time.Millisecond)
			w.checkI8()
			w.checkI8Steps()
		case <-t.C:
			for _, s := range w.alerts {
				w.excuse(s)
				w.checkI1Now(s)
			}
			for _, m := range w.members {
				w.checkI15(m)
			}
			w.checkI20()
			w.checkI8()
		}
	}
}
