package dispatcher

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/fsm/model"
)

// Trial asks for a test message to a receiver.
type Trial struct {
	Receiver string
	// By is who asks; it is in the message.
	By string
	// Resolved sends the resolved notification, which closes what the first test opened
	// at services such as PagerDuty.
	Resolved bool
}

// Tried is what became of a test message at one integration.
type Tried struct {
	// Integration is its identity.
	Integration string
	notify.Result
}

// Why a receiver is not tested.
var (
	ErrNoReceiver = errors.New("no route leads to a receiver of that name")
	ErrTrying     = errors.New("another test is under way on this node: try again when it has ended")
)

// trialTime bounds a test: the answers of services that are slow are waited for, and a
// receiver that is not there is given up before the one who asks gives up.
const trialTime = 15 * time.Second

// Try sends one critical alert, marked as a test, through all integrations of a receiver at
// once, each a single time. Neither the ledger nor the history of the group's notifications
// knows of it, and it needs no quorum.
func (d *Dispatcher) Try(ctx context.Context, t Trial) ([]Tried, error) {
	e := d.reading()
	if e == nil || !named(e, t.Receiver) {
		return nil, fmt.Errorf("test %q: %w", t.Receiver, ErrNoReceiver)
	}
	if !d.trying.TryLock() {
		return nil, ErrTrying
	}
	defer d.trying.Unlock()
	ctx, cancel := context.WithTimeout(ctx, trialTime)
	defer cancel()
	integrations := e.setup.Receivers[t.Receiver]
	out := make([]Tried, len(integrations))
	var sends sync.WaitGroup
	for i, to := range integrations {
		m := d.testMessage(t, to.Identity())
		m.Check = ctx.Err
		sends.Go(func() { out[i] = Tried{to.Identity(), to.Send(ctx, m)} })
	}
	sends.Wait()
	return out, nil
}

func named(e *epoch, receiver string) bool {
	for r := range e.setup.Routes.All() {
		if r.Receiver == receiver {
			return true
		}
	}
	return len(e.setup.Receivers[receiver]) > 0 // tocsin.yml names it
}

// testName is the alertname of tests.
const testName = "TocsinTest"

// testMessage is what a group of one critical alert looks like.
func (d *Dispatcher) testMessage(t Trial, integration string) *notify.Message {
	now := d.opts.Now()
	group := alert.NewLabels(map[string]string{"alertname": testName})
	a := alert.Of(alert.NewLabels(map[string]string{"alertname": testName, alert.SeverityLabel: "critical", "test": "true"}))
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary":     "TEST of receiver " + t.Receiver + ": nothing is wrong",
		"description": "This is what a critical alert looks like. The test was sent by " + t.By + ".",
	})
	a.StartsAt, a.UpdatedAt = alert.Nanos(now), alert.Nanos(now)
	m := &notify.Message{
		GroupKey: "{}:" + group.String(), Receiver: t.Receiver, GroupLabels: group, Reason: model.ReasonFirst,
		Alerts: []notify.MessageAlert{{Alert: &a, Resolved: t.Resolved}}, Now: now, Connect: firstConnect,
	}
	if t.Resolved {
		m.Reason = model.ReasonAllResolved
	}
	// The time makes each test a message of its own.
	key := model.DeliveryKey{Group: m.GroupKey, Receiver: t.Receiver, Integration: integration}
	m.DeliveryID = notify.DeliveryID(d.opts.Cluster(), key, uint64(now.UnixNano()), nil, nil)
	return m
}
