package dispatcher_test

import (
	"iter"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/fsm/model"
)

// acks holds the replicated acknowledgements of a test cluster.
type acks struct {
	mu  sync.Mutex
	rev uint64
	all []model.Record
}

func (k *acks) RecordRev() uint64 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.rev
}

func (k *acks) Records(model.RecordKind) iter.Seq[model.Record] {
	k.mu.Lock()
	defer k.mu.Unlock()
	all := k.all
	return func(yield func(model.Record) bool) {
		for _, r := range all {
			if !yield(r) {
				return
			}
		}
	}
}

func (k *acks) set(all ...model.Record) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.rev++
	k.all = all
}

// use is an option that makes a dispatcher honor these acknowledgements.
func (k *acks) use(o *dispatcher.Options) {
	index := ack.NewIndex(func() ack.RecordView { return k }, slog.New(slog.DiscardHandler))
	o.Acks = index
	o.EndAcks = func(h model.AlertHash, at model.Millis) {
		ends := index.ResolutionRecords(map[model.AlertHash]model.Millis{h: at})
		k.mu.Lock()
		defer k.mu.Unlock()
		for _, end := range ends {
			k.rev++
			k.all = append(slices.Clip(k.all), end.Record())
		}
	}
}

// recordFor returns an acknowledgement record for alerts that fire on the first node.
func (k *acks) recordFor(tc *testCluster, duration time.Duration, specs ...string) model.Record {
	tc.t.Helper()
	n := tc.nodes[0]
	var alerts []*alert.Alert
	for _, s := range specs {
		found, ok := n.store.Get(alert.NewLabels(labelsOf(s)).Hash())
		if !ok {
			tc.t.Fatalf("%s does not fire", s)
		}
		alerts = append(alerts, found.Load())
	}
	a, err := ack.New("ann", "", alerts, duration, n.now())
	if err != nil {
		tc.t.Fatal(err)
	}
	return a.Record()
}

// Acknowledged alerts are not repeated. All other notifications are sent as usual.
func TestAcknowledged(t *testing.T) {
	k := &acks{}
	withCluster(t, 3, simpleConfig("10s", "1m", "30m"), func(tc *testCluster) {
		for _, n := range tc.nodes {
			n.post(24*time.Hour, "a", "b")
		}
		tc.sleepUntil(5 * time.Minute)
		tc.expect("10s hook firing a,b")
		both := k.recordFor(tc, 4*time.Hour, "a", "b")
		k.set(both)
		tc.sleepUntil(100 * time.Minute)
		tc.expect()

		for _, n := range tc.nodes {
			n.post(24*time.Hour, "c")
		}
		tc.sleepUntil(102 * time.Minute)
		tc.expect("1h40m10s hook firing a,b,c")
		tc.sleepUntil(140 * time.Minute) // c is not acknowledged
		tc.expect("2h11m10s hook firing a,b,c")
		k.set(both, k.recordFor(tc, 4*time.Hour, "c"))
		tc.sleepUntil(180 * time.Minute)
		tc.expect()

		tc.resolve("c")
		tc.sleepUntil(182 * time.Minute)
		tc.expect("3h0m10s hook firing a,b resolved c")
		tc.resolve("a", "b")
		tc.sleepUntil(184 * time.Minute)
		tc.expect("3h2m10s hook resolved a,b")
	}, k.use)
}

func TestAcknowledgementExpires(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, simpleConfig("10s", "1m", "30m"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(24*time.Hour, "a")
		tc.sleepUntil(5 * time.Minute)
		tc.expect("10s hook firing a")
		k.set(k.recordFor(tc, 2*time.Hour, "a"))
		if o := n.outlook(); !o.Next.IsZero() {
			t.Errorf("next message at %v with reason %v, want no timer during the acknowledgement", o.Next.Sub(tc.t0), o.Reason)
		}
		tc.sleepUntil(3 * time.Hour)
		tc.expect("2h5m10s hook firing a", "2h36m10s hook firing a")

		k.set(k.recordFor(tc, 2*time.Hour, "a"))
		tc.sleepUntil(4 * time.Hour)
		tc.expect()
		k.set() // withdrawn
		tc.sleepUntil(4*time.Hour + 2*time.Minute)
		tc.expect("4h0m10s hook firing a")
	}, k.use)
}

// An acknowledgement does not cover an alert that resolves and fires again.
func TestAcknowledgedAlertFiresAgain(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, simpleConfig("10s", "1m", "30m"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(24*time.Hour, "a", "b")
		tc.sleepUntil(5 * time.Minute)
		k.set(k.recordFor(tc, 8*time.Hour, "a", "b"))
		tc.resolve("a")
		tc.sleepUntil(10 * time.Minute)
		tc.clearNotifications()
		n.post(24*time.Hour, "a")
		tc.sleepUntil(60 * time.Minute)
		tc.expect("10m10s hook firing a,b", "41m10s hook firing a,b")
	}, k.use)
}

// An acknowledgement that arrives while a node waits for its claim applies to the message, like a
// silence (I7).
func TestAcknowledgedBeforeTheGrant(t *testing.T) {
	k := &acks{}
	withCluster(t, 1, simpleConfig("10s", "1m", "30m"), func(tc *testCluster) {
		n := tc.nodes[0]
		n.post(24*time.Hour, "a")
		tc.sleepUntil(5 * time.Minute)
		tc.expect("10s hook firing a")
		late := k.recordFor(tc, time.Hour, "a")
		tc.ledger.mu.Lock()
		tc.ledger.onGrant = func() { k.set(late) }
		tc.ledger.mu.Unlock()
		tc.sleepUntil(60 * time.Minute)
		tc.expect()
		if k.RecordRev() == 0 {
			t.Error("no claim was granted")
		}
	}, k.use)
}
