package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
)

// notifyWithClockAhead fires an alert while the clock of the only node is five hours ahead, and corrects
// the clock at t0+until. The ledger then has times from the future (I16).
func (tc *testCluster) notifyWithClockAhead(spec string, until time.Duration) {
	n := tc.nodes[0]
	tc.ledger.setClock(n.now)
	n.clockOffset.Store(int64(5 * time.Hour))
	n.Post([]alert.Alert{newAlert(spec, time.Now(), time.Now().Add(9*time.Hour), n.now())})
	tc.sleepUntil(until)
	n.clockOffset.Store(0)
	tc.clearNotifications()
}

func TestEndedAlertIsOwedAfterClockWasSetBack(t *testing.T) {
	yaml := simpleConfig("10s", "2m", "12h")
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.notifyWithClockAhead("a", minute)
		tc.breakReceiver("hook", 0, 10*minute, failsBefore(tc, 10*minute))
		tc.fire("b")
		tc.sleepUntil(3 * minute)
		tc.resolve("b")
		tc.sleepUntil(5 * minute)
		tc.restartAll(yaml)
		tc.sleepUntil(20 * minute)
		tc.expectMessages("hook firing a,b", "hook firing a resolved b")
	})
}

func TestAckEndsAfterClockWasSetBack(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, replaceOnce(escalationConfig, "4h", "12h"), func(tc *testCluster) {
		tc.notifyWithClockAhead("a", 20*minute)
		k.set(k.recordFor(tc, 5*minute, "a"))
		tc.sleepUntil(50 * minute)
		tc.expectMessages("hook firing a", "leads firing a")
	}, k.use)
}

func TestPartnerAfterStartWithClockAhead(t *testing.T) {
	yaml := simpleConfig("10s", "1m", "12h") + tocsinSeparator + `partner: {name: us, to: ["http://us.example"], home: [job=home]}`
	withCluster(t, 1, yaml, func(tc *testCluster) {
		tc.ledger.setClock(func() time.Time { return time.Now().Add(5 * time.Hour) })
		tc.fire("a job=home")
		tc.sleepUntil(minute)
		tc.resolve("a job=home")
		tc.sleepUntil(2 * minute)
		tc.fire("a job=home")
		tc.sleepUntil(4 * minute)
		tc.expectMessages("hook firing a", "hook resolved a", "hook firing a")
	}, func(o *dispatcher.Options) {
		o.Partner = idlePartner{}
		o.StartTime = time.Now().Add(5 * time.Hour)
	})
}

// I22: the ledger has an attempt from before the clocks were set back. If the timer started at that future time,
// it would count as "now" again after each wait for the quorum, and the escalation could be put off for as long as
// the group changes.
func TestAttemptFromTheFutureDoesNotRestartTheTimer(t *testing.T) {
	conf := simpleConfig("1s", "10s", "4h") + "- name: sms\n  webhook_configs: [{url: 'http://localhost/sms'}]\n" +
		tocsinSeparator + "receivers: {hook: {escalate: [{after: 1m, to: sms}]}}"
	withCluster(t, 1, conf, func(tc *testCluster) {
		n := tc.nodes[0]
		tc.ledger.setClock(func() time.Time { return time.Now().Add(3 * time.Hour) })
		tc.breakReceiver("hook", 0, 30*sec, failsWith("503"))
		partition(3, n)
		n.fire("a")
		tc.sleepUntil(29 * sec)
		n.regainQuorum()
		n.stop()
		tc.nodes = nil
		n = tc.addNode(0, 1)
		partition(3, n)
		n.fire("a")
		n.apply(1, conf)
		tc.sleepUntil(95 * sec)
		tc.expectMessages("hook firing a", "sms firing a")
	})
}
