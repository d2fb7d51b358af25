package dispatcher

import (
	"context"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/due"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

// gatedGroup is a group with one firing and one resolved alert, whose recipient is behind a ping's gate.
type gatedGroup struct {
	*recipient
	view *view
	// base knows only the resolved alert, as firing.
	base *model.Entry
	// closeGate holds back the firing alert.
	closeGate func()
}

type emptyLedger struct{ sender.Ledger }

func (emptyLedger) Entry(model.DeliveryKey) (*model.Entry, bool) { return nil, false }

type noOverlays struct{ sender.Overlay }

func (noOverlays) Overlays(model.DeliveryKey) []model.Overlay { return nil }

type resolvingIntegration struct{ noopIntegration }

func (resolvingIntegration) SendResolved() bool { return true }

type quorate struct{ sender.Peers }

func (quorate) Quorum() model.Quorum { return model.Quorum{Held: true} }

func newGatedGroup(t *testing.T) gatedGroup {
	tree, err := route.New(&amconfig.Route{Receiver: "r"})
	if err != nil {
		t.Fatal(err)
	}
	rules, err := inhibit.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	d := New(Options{
		Store:   alert.NewStore(alert.Options{}),
		Options: sender.Options{Outbox: emptyOutbox{}, Ledger: emptyLedger{}, Overlay: noOverlays{}, Peers: quorate{}},
	})
	t.Cleanup(func() { _ = d.Stop(context.Background()) })
	run := newConfigRun(d, Setup{Routes: tree, Receivers: map[string][]sender.Integration{"r": {resolvingIntegration{}}}}, rules, nil)
	g := newGroup(run, route.NewDirect(model.PingName, "r"), alert.Labels{})
	g.ping = &config.Ping{Every: time.Second, Delivers: []string{"r"}}
	run.groups[groupID{}] = g

	now := time.Now()
	for name, end := range map[string]time.Time{"firing": now.Add(time.Hour), "resolved": now.Add(-time.Second)} {
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name}))
		a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(now.Add(-time.Hour)), alert.Nanos(now), alert.Nanos(end)
		g.insert(alert.NewRecord(a))
	}
	v := g.newView(g.records(), now, run.newMuter(g.route, now))
	return gatedGroup{&g.deliveries[0].recipient, v, &model.Entry{Must: v.resolved}, func() {
		g.deliveries[0].undelivered.Store(&fallbackTimer{since: now.Add(-time.Hour)})
	}}
}

func (g gatedGroup) toSend(decided due.Situation) due.Situation {
	n := g.view.recheck(decided.Firing, decided.Resolved, nil, time.Now())
	return g.situationToSend(g.view, g.base, reach{}, &n)
}

// applyGates follows withRechecked.
func TestGateThatClosesBeforeTheSendHoldsBack(t *testing.T) {
	g := newGatedGroup(t)
	decided := g.situationToDecide(g.view, g.base, reach{})
	if s := g.toSend(decided); len(s.Firing) != 1 {
		t.Fatalf("%d alerts pass the open gate, want 1", len(s.Firing))
	}
	g.closeGate()
	if s := g.toSend(decided); len(s.Firing) > 0 {
		t.Error("an alert passes the closed gate")
	}
}

// keepIncidentOpen follows applyGates, in both passes.
func TestHeldBackAlertKeepsTheGroupFiring(t *testing.T) {
	g := newGatedGroup(t)
	decided := g.situationToDecide(g.view, g.base, reach{})
	g.closeGate()
	for pass, s := range map[string]due.Situation{"decide": g.situationToDecide(g.view, g.base, reach{}), "send": g.toSend(decided)} {
		if reason := due.NeedsUpdate(g.base, s); reason != model.ReasonNone {
			t.Errorf("%s: a message is due (%v) although the group's firing alert is held back", pass, reason)
		}
	}
}
