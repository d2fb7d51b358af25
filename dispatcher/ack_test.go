package dispatcher_test

import (
	"iter"
	"log/slog"
	"sync"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

// acks holds the replicated acknowledgments of a rig.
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

// use makes a dispatcher honor the acknowledgments.
func (k *acks) use(o *dispatcher.Options) {
	o.Acks = ack.NewIndex(func() ack.RecordView { return k }, slog.New(slog.DiscardHandler))
}

// recordFor returns an acknowledgment record for alerts that fire on the first node.
func (k *acks) recordFor(r *rig, duration time.Duration, specs ...string) model.Record {
	r.t.Helper()
	n := r.nodes[0]
	var alerts []*alert.Alert
	for _, s := range specs {
		found, ok := n.store.Get(alert.NewLabels(labelsOf(s)).Hash())
		if !ok {
			r.t.Fatalf("%s does not fire", s)
		}
		alerts = append(alerts, found.Load())
	}
	a, err := ack.New("ann", "", alerts, duration, n.now())
	if err != nil {
		r.t.Fatal(err)
	}
	return a.Record()
}

// Acknowledged alerts are not repeated. All other notifications are sent as usual.
func TestAcknowledged(t *testing.T) {
	k := &acks{}
	withRig(t, 3, simple("10s", "1m", "30m"), func(r *rig) {
		for _, n := range r.nodes {
			n.post(24*time.Hour, "a", "b")
		}
		r.until(5 * time.Minute)
		r.expect("10s hook firing a,b")
		both := k.recordFor(r, 4*time.Hour, "a", "b")
		k.set(both)
		r.until(100 * time.Minute)
		r.expect()

		for _, n := range r.nodes {
			n.post(24*time.Hour, "c")
		}
		r.until(102 * time.Minute)
		r.expect("1h40m10s hook firing a,b,c")
		r.until(140 * time.Minute) // c is not acknowledged
		r.expect("2h11m10s hook firing a,b,c")
		k.set(both, k.recordFor(r, 4*time.Hour, "c"))
		r.until(180 * time.Minute)
		r.expect()

		r.resolve("c")
		r.until(182 * time.Minute)
		r.expect("3h0m10s hook firing a,b resolved c")
		r.resolve("a", "b")
		r.until(184 * time.Minute)
		r.expect("3h2m10s hook resolved a,b")
	}, k.use)
}

func TestAcknowledgmentExpires(t *testing.T) {
	k := &acks{}
	withRig(t, 1, simple("10s", "1m", "30m"), func(r *rig) {
		n := r.nodes[0]
		n.post(24*time.Hour, "a")
		r.until(5 * time.Minute)
		r.expect("10s hook firing a")
		k.set(k.recordFor(r, 2*time.Hour, "a"))
		if o := n.outlook(); o.Reason != model.ReasonRepeat || o.Next.Sub(r.zero) != 2*time.Hour+5*time.Minute+10*sec {
			t.Errorf("next %v because of %v", o.Next.Sub(r.zero), o.Reason)
		}
		r.until(3 * time.Hour)
		r.expect("2h5m10s hook firing a", "2h36m10s hook firing a")

		k.set(k.recordFor(r, 2*time.Hour, "a"))
		r.until(4 * time.Hour)
		r.expect()
		k.set() // withdrawn
		r.until(4*time.Hour + 2*time.Minute)
		r.expect("4h0m10s hook firing a")
	}, k.use)
}

// An acknowledgment does not cover an alert that resolves and fires again.
func TestAcknowledgedAlertFiresAgain(t *testing.T) {
	k := &acks{}
	withRig(t, 1, simple("10s", "1m", "30m"), func(r *rig) {
		n := r.nodes[0]
		n.post(24*time.Hour, "a", "b")
		r.until(5 * time.Minute)
		k.set(k.recordFor(r, 8*time.Hour, "a", "b"))
		r.resolve("a")
		r.until(10 * time.Minute)
		r.clear()
		n.post(24*time.Hour, "a")
		r.until(60 * time.Minute)
		r.expect("10m10s hook firing a,b", "41m10s hook firing a,b")
	}, k.use)
}

// An acknowledgment that arrives while a node waits for its claim applies to the message, like a
// silence (I7).
func TestAcknowledgedBeforeTheGrant(t *testing.T) {
	k := &acks{}
	withRig(t, 1, simple("10s", "1m", "30m"), func(r *rig) {
		n := r.nodes[0]
		n.post(24*time.Hour, "a")
		r.until(5 * time.Minute)
		r.expect("10s hook firing a")
		late := k.recordFor(r, time.Hour, "a")
		r.ledger.mu.Lock()
		r.ledger.onGrant = func() { k.set(late) }
		r.ledger.mu.Unlock()
		r.until(60 * time.Minute)
		r.expect()
		if k.RecordRev() == 0 {
			t.Error("no claim was granted")
		}
	}, k.use)
}
