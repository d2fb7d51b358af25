package sim_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"pgregory.net/rapid"

	"tocsin/fsm"
	"tocsin/fsm/model"
)

// In some runs, the receiver "team" has a second integration that never works. The checker does not count
// that as a fault, so every deadline for the working integrations applies unchanged (I30).

// breakage is the way in which an integration fails.
type breakage string

const (
	brokenNotFound    breakage = "404"
	brokenUnavailable breakage = "503"
	brokenRefused     breakage = "refused"
	brokenHanging     breakage = "hanging"
)

const (
	brokenIP = "10.0.0.102"
	// giveUpTime is how long after its end an alert that was never delivered may be retried (I29).
	giveUpTime = 15*time.Minute + groupWait + 2*groupInterval
	// maxFailureRecords limits what the retries of ended alerts add to the history (I30). Each of the
	// receiver's two groups has a firing and a resolved message, each with a first attempt and its retries.
	maxFailureRecords = 2 * 2 * 2
	// One run in brokenOdds has a broken integration, and one of those in giveUpOdds waits for giveUpTime,
	// which costs as much as many other runs.
	brokenOdds = 12
	giveUpOdds = 16
)

// drawBreakage draws schedule.Broken and schedule.AwaitsGiveUp, unless the faults ask for them.
func drawBreakage(t *rapid.T, faults []op) (_ breakage, awaitsGiveUp bool) {
	awaitsGiveUp = slices.Contains(faults, opGiveUp)
	if !awaitsGiveUp && !slices.Contains(faults, opBroken) && draw(t, brokenOdds) != 0 {
		return "", false
	}
	all := []breakage{brokenNotFound, brokenUnavailable, brokenRefused, brokenHanging}
	return all[draw(t, len(all))], awaitsGiveUp || draw(t, giveUpOdds) == 0
}

// config returns the integration as a further key of a receiver, or "". It is the only one of its type.
func (b breakage) config() string {
	if b == "" {
		return ""
	}
	return fmt.Sprintf(`, discord_configs: [{webhook_url: "http://%s:80/", send_resolved: true, title: t, message: m}]`, brokenIP)
}

func isBroken(k model.DeliveryKey) bool { return strings.HasPrefix(k.Integration, "discord/") }

// workingEntries returns the ledger without the entries of the broken integration.
func workingEntries(v *fsm.View) []*model.Entry {
	return slices.DeleteFunc(slices.Collect(v.Entries()), func(e *model.Entry) bool { return isBroken(e.Key) })
}

// brokenService is the server of the broken integration.
type brokenService struct {
	server   http.Server
	requests atomic.Int64
}

func (sim *simulation) startBrokenService() {
	kind := sim.schedule.Broken
	if kind == "" {
		return
	}
	sim.countFault("broken integration", "an integration of team is broken: %s", kind)
	host := sim.net.Host(brokenIP)
	sim.net.MarkReceiver(brokenIP)
	if kind == brokenRefused {
		return
	}
	listener, err := host.Listen(80)
	if err != nil {
		panic(err)
	}
	sim.broken.server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sim.broken.requests.Add(1)
		_, _ = io.Copy(io.Discard, r.Body)
		switch kind {
		case brokenNotFound:
			w.WriteHeader(http.StatusNotFound)
		case brokenUnavailable:
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			// A proxy ends the request, so that one from before the end of the faults does not outlast the run.
			sleepUnlessCanceled(r, 4*groupInterval)
			w.WriteHeader(http.StatusGatewayTimeout)
		}
	})
	go func() { _ = sim.broken.server.Serve(listener) }() // returns when the server is closed
}

// checkGiveUp ends all alerts, and checks that they cost nothing once their retries have expired (I29).
func (sim *simulation) checkGiveUp() {
	sim.countFault("give-up", "all alerts end")
	for _, s := range sim.alerts {
		s.postState(false)
	}
	sim.checkEndIsListedOnce()
	records := sim.failureRecords()
	time.Sleep(giveUpTime + recoveryTime)
	if added := sim.failureRecords() - records; added > maxFailureRecords {
		sim.violate("I30", "the retries have added %d records to the history", added)
	}
	before := sim.brokenActivity()
	time.Sleep(recoveryTime)
	if after := sim.brokenActivity(); after != before {
		sim.violate("I29", "the broken integration is still retried: first %s, then %s", before, after)
	}
	for _, m := range sim.members {
		node, _ := m.runningNode()
		if node == nil {
			continue // checkEnd has reported that
		}
		metrics := callAPI(node, http.MethodGet, "/metrics", "").Body.String()
		if !strings.Contains(metrics, "\nalertmanager_dispatcher_aggregation_groups 0\n") {
			sim.violate("I29", "%s still has groups, long after all alerts have ended", m.name)
		}
	}
}

// postState changes the alert, and posts it once. It is for the time after the sources have stopped.
func (s *source) postState(firing bool) {
	s.setFiring(firing)
	s.postAll(time.Hour)
}

// checkEndIsListedOnce ends two alerts of a group in turn. The group keeps the first for the broken
// integration, but the working one must not get it again (I30).
func (sim *simulation) checkEndIsListedOnce() {
	first, second := sim.sourceOf("a"), sim.sourceOf("b")
	first.postState(true)
	second.postState(true)
	time.Sleep(idleTime)
	first.postState(false)
	time.Sleep(idleTime)
	secondEnd := time.Now()
	second.postState(false)
	time.Sleep(idleTime)
	if b, _ := sim.receiverOf(first).beliefOf(first.name); b.at.After(secondEnd) && !sim.checker.wasSilenced(first.name) {
		sim.violate("I30", "%s got the end of %s again", first.receiver(), first.name)
	}
}

// failureRecords returns the number of failures in the history.
func (sim *simulation) failureRecords() int {
	node, _ := sim.members[0].runningNode()
	if node == nil {
		return 0 // checkEnd has reported that
	}
	all, err := node.Machine().History(model.HistoryQuery{Outcome: model.OutcomeFailed, Limit: fsm.MaxHistoryLimit})
	if err != nil {
		sim.violate("I30", "the history cannot be read: %v", err)
	}
	return len(all)
}

// brokenActivity returns a text that changes with each attempt to notify the broken integration.
func (sim *simulation) brokenActivity() string {
	sim.checker.mu.Lock()
	defer sim.checker.mu.Unlock()
	var revisions uint64
	for e := range sim.checker.latest.Entries() {
		if isBroken(e.Key) {
			revisions += e.Rev
		}
	}
	return fmt.Sprintf("%d requests and %d ledger revisions", sim.broken.requests.Load(), revisions)
}
