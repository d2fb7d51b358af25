package sim_test

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"tocsin/fsm/model"
)

// receiver is a webhook server on the simulated network. It records notifications and responds
// according to its mode.
type receiver struct {
	sim    *simulation
	name   string
	ip     string
	server *http.Server

	mu       sync.Mutex // guards the rest
	mode     responseMode
	receipts []receipt
	// beliefs holds the last notified state of each alert.
	beliefs map[string]belief
	// trap, if set, is sent the node that delivers the next accepted notification. The receiver
	// does not respond to that notification.
	trap chan *member
	// inFlight holds the requests that are being handled.
	inFlight map[*request]struct{}
	// refused has the sender and delivery ID of each request that got an error status.
	refused map[string]bool
	// refusedResolution has the alerts whose resolved notification got an error status, and that
	// were in no accepted notification since.
	refusedResolution map[string]bool
}

// responseMode determines how a receiver responds.
type responseMode struct {
	status     int  // if not 0, reject with this status
	retryAfter int  // seconds
	drop       bool // accept, but close the connection without a response
	// acceptDelay is the delay until a notification is accepted, and responseDelay is the further
	// delay until the response.
	acceptDelay, responseDelay time.Duration
}

// belief is the last state of an alert that a receiver was notified of.
type belief struct {
	firing bool
	seq    int
	at     time.Time
	from   *member
	// degraded is set if that notification was sent without a quorum.
	degraded bool
}

// receipt is a notification that a receiver accepted.
type receipt struct {
	at       time.Time
	to       string
	from     *member
	id       string
	key      model.DeliveryKey
	version  int
	degraded bool
	// noCluster is set if the sender was not in a cluster yet, and so knew of no peers.
	noCluster bool
	reason    string
	states    []alertState
	// novel is set if the notification had new information for the receiver, or was requested.
	novel bool
	// late is set if the response is dropped, or comes too late for other senders to wait for it.
	late bool
	// retry is set if the receiver has rejected the same notification from the same node before.
	retry bool
	// afterRefusedResolution is set if one of the alerts was in receiver.refusedResolution.
	afterRefusedResolution bool
	// unconfirmed is set if the sender was killed before the response.
	unconfirmed bool
	// unmerged is set if the sender had an unmerged overlay for the key, or if a merge left it
	// uncertain whether the receiver has been notified that one of the alerts is resolved.
	unmerged bool
	// claim is the sender's claim according to its own ledger, or nil.
	claim *model.Claim
}

// alertState is one alert in a notification.
type alertState struct {
	alert  string
	firing bool
	seq    int
}

// request is a request that the receiver is handling.
type request struct {
	from  *member
	key   model.DeliveryKey
	id    string
	began time.Time
	token model.Token
}

func (sim *simulation) newReceiver(name, ip string) *receiver {
	r := &receiver{
		sim: sim, name: name, ip: ip, beliefs: make(map[string]belief), inFlight: make(map[*request]struct{}),
		refused: make(map[string]bool), refusedResolution: make(map[string]bool),
	}
	listener, err := sim.net.Host(ip).Listen(80)
	if err != nil {
		panic(err)
	}
	sim.net.MarkReceiver(ip)
	r.server = &http.Server{Handler: r}
	go func() { _ = r.server.Serve(listener) }() // returns when the receiver is closed
	return r
}

func (r *receiver) close() { r.server.Close() }

func (r *receiver) setMode(m responseMode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mode = m
}

// message is the body of a webhook.
type message struct {
	GroupKey string `json:"groupKey"`
	Receiver string `json:"receiver"`
	Degraded bool   `json:"degraded"`
	Reason   string `json:"notification_reason"`
	Alerts   []struct {
		Status      string            `json:"status"`
		Labels      map[string]string `json:"labels"`
		Annotations map[string]string `json:"annotations"`
	} `json:"alerts"`
}

// ServeHTTP handles a notification.
func (r *receiver) ServeHTTP(resp http.ResponseWriter, req *http.Request) {
	rec, ok := r.read(req)
	if !ok {
		return
	}
	r.mu.Lock()
	m := r.mode
	inFlight := &request{from: rec.from, key: rec.key, id: rec.id, began: time.Now()}
	if rec.claim != nil && !rec.degraded {
		// A degraded notification is never sent under a claim, even if the sender's stale ledger
		// still shows one.
		inFlight.token = rec.claim.Token
	}
	r.sim.checkI9(r, inFlight)
	attempt := rec.from.name + " " + rec.id
	rec.retry = r.refused[attempt]
	r.refused[attempt] = rec.retry || m.status != 0
	for _, s := range rec.states {
		if m.status != 0 && !s.firing {
			r.refusedResolution[s.alert] = true
		}
	}
	r.inFlight[inFlight] = struct{}{}
	r.mu.Unlock()
	defer func() {
		r.mu.Lock()
		delete(r.inFlight, inFlight)
		r.mu.Unlock()
	}()
	if m.status != 0 {
		r.sim.logf("%s refuses %s of %s with %d", r.name, rec.id, rec.from.name, m.status)
		if m.retryAfter > 0 {
			resp.Header().Set("Retry-After", strconv.Itoa(m.retryAfter))
		}
		resp.WriteHeader(m.status)
		return
	}
	if !sleepUnlessCanceled(req, m.acceptDelay) {
		r.sim.logf("%s: %s of %s was abandoned", r.name, rec.id, rec.from.name)
		return
	}
	rec.late = m.drop || m.acceptDelay+m.responseDelay > peerTimeout-time.Second
	r.mu.Lock()
	trap := r.trap
	r.trap = nil
	r.mu.Unlock()
	rec.unconfirmed = trap != nil
	r.accept(rec)
	if trap != nil {
		trap <- rec.from
		sleepUnlessCanceled(req, time.Minute)
		return
	}
	if m.drop {
		panic(http.ErrAbortHandler)
	}
	sleepUnlessCanceled(req, m.responseDelay)
}

// sleepUnlessCanceled waits for d. It returns false if the client disconnects first.
func sleepUnlessCanceled(req *http.Request, d time.Duration) bool {
	if d <= 0 {
		return true
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-req.Context().Done():
		return false
	}
}

func (r *receiver) read(req *http.Request) (receipt, bool) {
	body, err := io.ReadAll(req.Body)
	if err != nil {
		return receipt{}, false
	}
	var msg message
	if err := json.Unmarshal(body, &msg); err != nil {
		r.sim.violate("message", "%s: %v in %q", r.name, err, body)
		return receipt{}, false
	}
	rec := receipt{to: r.name, id: req.Header.Get("Idempotency-Key"), degraded: msg.Degraded, reason: msg.Reason}
	rec.version, _ = strconv.Atoi(req.Header.Get("X-Version"))
	host, _, _ := net.SplitHostPort(req.RemoteAddr)
	for _, m := range r.sim.members {
		if m.host.ip == host {
			rec.from = m
		}
	}
	for _, a := range msg.Alerts {
		seq, _ := strconv.Atoi(a.Annotations["seq"])
		rec.states = append(rec.states, alertState{alert: a.Labels["alertname"], firing: a.Status == "firing", seq: seq})
	}
	slices.SortFunc(rec.states, func(a, b alertState) int { return strings.Compare(a.alert, b.alert) })
	rec.key = model.DeliveryKey{Group: msg.GroupKey, Receiver: msg.Receiver}
	if node, _ := rec.from.runningNode(); node != nil {
		rec.noCluster = node.Machine().View().Cluster() == ""
		for _, e := range workingEntries(node.Machine().View()) {
			if e.Key.Group == msg.GroupKey && e.Key.Receiver == msg.Receiver {
				rec.key, rec.unmerged = e.Key, len(node.Cluster().Offline.Overlays(e.Key)) > 0
				if e.Claim != nil && e.Claim.Node == node.Cluster().ID() {
					rec.claim = e.Claim
					rec.unmerged = rec.unmerged || e.Doubt.About(e.Claim.Resolved) == model.CausePartition
				}
			}
		}
	}
	return rec, true
}

// accept records a notification and updates the receiver's beliefs.
func (r *receiver) accept(rec receipt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	rec.at = time.Now()
	rec.novel = r.sim.checker.checkResend(r, rec)
	for _, s := range rec.states {
		b, known := r.beliefs[s.alert]
		silenced, seqChanged := r.sim.checker.wasSilenced(s.alert), b.seq != s.seq
		if !known || b.firing != s.firing || silenced && seqChanged || !r.lastIncludes(rec, s.alert) && (seqChanged || silenced) || s.firing && r.omittedWhileDegraded(rec, s.alert) {
			rec.novel = true
		}
		// Without send_resolved, the receiver is not told of the end between two firings.
		firingOnly := r.sim.schedule.FiringOnly
		if firingOnly && seqChanged {
			rec.novel = true
		}
		// Like a silence, that also hides that an alert timed out, so its next firing notification is new.
		if (silenced || firingOnly) && s.firing && r.sim.refiredSince(s.alert, b.at) {
			rec.novel = true
		}
		r.sim.checkOrder(r, rec, s, b)
		rec.afterRefusedResolution = rec.afterRefusedResolution || s.firing && r.refusedResolution[s.alert]
		delete(r.refusedResolution, s.alert)
	}
	for _, s := range rec.states {
		wasOpen := r.beliefs[s.alert].firing
		r.beliefs[s.alert] = belief{s.firing, s.seq, rec.at, rec.from, rec.degraded}
		r.sim.beliefs.set(s.alert, r.beliefs[s.alert])
		if src := r.sim.sourceOf(s.alert); src != nil {
			r.sim.checkFiringOnTime(src)
			src.firings.recordNotified(rec, s)
			r.sim.checkPage(src, rec, s, wasOpen)
		}
	}
	r.sim.logf("%s received %s", r.name, rec)
	r.sim.checker.checkReceipt(r, rec)
	r.receipts = append(r.receipts, rec)
}

// lastIncludes reports whether the group's previous notification included the alert. The caller
// must hold r.mu.
func (r *receiver) lastIncludes(rec receipt, alert string) bool {
	for i := len(r.receipts) - 1; i >= 0; i-- {
		if r.receipts[i].key.Group == rec.key.Group {
			return slices.ContainsFunc(r.receipts[i].states, func(s alertState) bool { return s.alert == alert })
		}
	}
	return false
}

// omittedWhileDegraded reports whether a degraded notification omitted an alert, and no
// notification has included it since. A node that is cut off omits alerts that it never received or
// that timed out on it (I17). The receiver then shows the group without the alert, so the next
// notification that includes the alert is not a duplicate.
//
// It also reports true in the opposite case: the alert was last included in a degraded
// notification, and the next notification, from another node, omitted it.
//
// The caller must hold r.mu.
func (r *receiver) omittedWhileDegraded(rec receipt, alert string) bool {
	var leftOutBy *member
	for _, prev := range slices.Backward(r.receipts) {
		switch {
		case prev.key.Group != rec.key.Group:
		case slices.ContainsFunc(prev.states, func(s alertState) bool { return s.alert == alert }):
			return prev.degraded && leftOutBy != nil && leftOutBy != prev.from
		case prev.degraded:
			return true
		default:
			leftOutBy = prev.from
		}
	}
	return false
}

func (rec receipt) String() string {
	var b strings.Builder
	b.WriteString("by " + rec.from.name + ":")
	for _, s := range rec.states {
		b.WriteString(" " + s.alert)
		if s.firing {
			b.WriteString(" fires #")
		} else {
			b.WriteString(" is resolved #")
		}
		b.WriteString(strconv.Itoa(s.seq))
	}
	b.WriteString(" (" + rec.reason)
	if rec.degraded {
		b.WriteString(", degraded")
	}
	if rec.claim != nil {
		b.WriteString(", claim " + rec.claim.Token.String()[:6] + " gen " + strconv.FormatUint(rec.claim.BaseGen, 10))
	}
	b.WriteString(", v" + strconv.Itoa(rec.version) + ", id " + rec.id[:min(8, len(rec.id))] + ")")
	return b.String()
}
