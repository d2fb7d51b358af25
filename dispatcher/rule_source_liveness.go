package dispatcher

import (
	"sync/atomic"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/sender/turn"
	"tocsin/fsm/model"
)

// At 10:00, a partition cuts a node off from its peers and from Prometheus. DiskFull still fires, but the node gets no
// more posts, so its copy times out at 10:04.
//
// Without this rule, the node would notify DiskFull as resolved (I17), and page for the alerts that DiskFull inhibits.
//
// So a node that reaches no peer evaluates timeouts and inhibition as of the last post that it got. Such a node is
// cut off, and notifies no timeout (rule_stale_state.go). So is a node whose alerts are out of sync with its peers',
// but for at most 30 seconds if it has a quorum.

// sourceLiveness tracks whether the posts of the alerts' sources can reach this node.
type sourceLiveness struct {
	inSync func() bool
	// lastPost is the Unix time in nanoseconds of the last post, or of the start of the process.
	// outOfSyncSince is when this node's alerts went out of sync with its peers', or 0 while they
	// are in sync. It is in monotonic nanoseconds, counted from l.started.
	lastPost       atomic.Int64
	started        time.Time
	outOfSyncSince atomic.Int64
}

func newSourceLiveness(inSync func() bool, started time.Time) *sourceLiveness {
	l := &sourceLiveness{inSync: inSync, started: time.Now()}
	l.lastPost.Store(started.UnixNano())
	return l
}

// recordPost records that a Prometheus has posted alerts.
func (l *sourceLiveness) recordPost(wall time.Time) { l.lastPost.Store(wall.UnixNano()) }

// syncTimeout is how long a node with a quorum may take to get its alerts in sync. After that the
// alert exchange is considered broken, and timeouts count again.
const syncTimeout = 30 * time.Second

// reach describes this node's connection to the others. The fields are those of due.Witness.
type reach struct{ isCutOff, hasQuorum bool }

// isAlone reports whether the node trusts no timeout, and cannot count on a quorum to notify timeouts either.
func (r reach) isAlone() bool { return r.isCutOff && !r.hasQuorum }

func (l *sourceLiveness) reach(m turn.Mode, now time.Time) reach {
	return reach{isCutOff: l.isCutOff(m, now), hasQuorum: !m.NoQuorum}
}

// isCutOff reports whether this node reaches no other voter, or its alerts are out of sync with its peers'.
func (l *sourceLiveness) isCutOff(m turn.Mode, now time.Time) bool {
	if m.Isolated {
		return true
	}
	if l.inSync() {
		l.outOfSyncSince.Store(0)
		return false
	}
	at := max(1, int64(now.Sub(l.started)))
	l.outOfSyncSince.CompareAndSwap(0, at)
	return m.NoQuorum || time.Duration(at-l.outOfSyncSince.Load()) < syncTimeout
}

// asOf returns the time at which timeouts and inhibition are evaluated. That is normally the
// current time. On an isolated node it is the time of the last post, which freezes alerts and
// inhibitions: if all sources stop posting at once, the node is probably partitioned from them too.
func (l *sourceLiveness) asOf(m turn.Mode, wall time.Time) time.Time {
	if !m.Isolated {
		return wall
	}
	if last := time.Unix(0, l.lastPost.Load()); last.Before(wall) {
		return last
	}
	return wall
}

// recurredWhileCutOff returns the notified alerts that have fired again since the last message, if this node is alone.
// An alert that is posted only once per event resolves by timing out, which such a node may not have notified. Every
// later occurrence would then count as notified. Entries that were imported from Alertmanager are exempt: it has
// recorded their resolutions, and an alert without startsAt only seems to be new.
func (d *delivery) recurredWhileCutOff(v *view, base *model.Entry, reach reach) (recurred model.AlertSet) {
	if !reach.isAlone() || d.group.isAnnouncement() {
		return nil
	}
	if _, imported := d.knownEntry().Must.CutImported(); len(imported) > 0 {
		return nil
	}
	d.mu.Lock()
	futureStarts := d.futureStarts
	d.mu.Unlock()
	for _, h := range v.firing.Intersect(base.Must) {
		// A message that is sent after its tick has the newest occurrence of each of its alerts.
		start := v.find(h).alert.StartsAt
		isInMessage := model.MillisOf(alert.Time(start)) < max(base.Stamp, base.Tick()+1) || futureStarts[h] == start
		if v.beganAfterMessage(h, base) && !isInMessage {
			recurred = append(recurred, h)
		}
	}
	return recurred
}

// futureStartsIn returns the starts of the alerts of m that lie after its tick, as with a wrong clock. Once
// that time has come, such an alert would look like a new occurrence.
func futureStartsIn(m *notify.Message) (starts map[model.AlertHash]int64) {
	for _, a := range m.Alerts {
		if !alert.Time(a.Alert.StartsAt).After(m.Now) {
			continue
		}
		if starts == nil {
			starts = make(map[model.AlertHash]int64)
		}
		starts[a.Alert.Hash] = a.Alert.StartsAt
	}
	return starts
}
