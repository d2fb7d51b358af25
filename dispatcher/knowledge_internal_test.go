package dispatcher

import (
	"context"
	"fmt"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/inhibit"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sender"
	"tocsin/fsm/model"
)

type fixedLedger struct {
	sender.Ledger
	entries map[model.DeliveryKey]model.Entry
}

func (l fixedLedger) Entry(key model.DeliveryKey) (*model.Entry, bool) {
	e, ok := l.entries[key]
	e.Key = key
	return &e, ok
}

// divertingIntegration is one whose recipients depend on the alerts.
type divertingIntegration struct{ resolvingIntegration }

func (divertingIntegration) MayDivert() bool { return true }

func (divertingIntegration) Diverts(context.Context, *notify.Message, *notify.Message) bool {
	return true
}

type noSilences struct{ Silences }

func (noSilences) Mutes(*alert.Alert, time.Time) []string { return nil }

type unreachablePartner struct{ Partner }

func (unreachablePartner) LastContact() (time.Time, bool) { return time.Now().Add(-time.Hour), true }

// Each case has two rules of knowledge that apply to one entry, and that give another result in the other order.
func TestOrderOfKnowledge(t *testing.T) {
	const ownKey, twinKey, formerKey = "{}/{}:{}", "{}/{}:{}#2", `{}/{old="1"}:{}`
	const pager, webhook = "pagerduty/1", "webhook/1"
	now := time.Now()
	minutesAgo := func(n time.Duration) model.Millis { return model.MillisOf(now.Add(-n * time.Minute)) }
	// a and b have fired for an hour, and "refired" for a minute. "gone" has resolved.
	records := make(map[string]*alert.Record)
	for name, times := range map[string][2]time.Duration{"a": {-60, 5}, "b": {-60, 5}, "refired": {-1, 5}, "gone": {-60, -1}} {
		a := alert.FromLabels(alert.NewLabels(map[string]string{"alertname": name}))
		a.StartsAt, a.UpdatedAt, a.EndsAt = alert.Nanos(now.Add(times[0]*time.Minute)), alert.Nanos(now), alert.Nanos(now.Add(times[1]*time.Minute))
		records[name] = alert.NewRecord(a)
	}
	set := func(name string) model.AlertSet { return model.AlertSet{records[name].Load().Hash} }
	oldAddress := regroup.Destination{Address: config.Address{Digest: "old", Inline: "old"}, GroupKey: ownKey}

	for name, c := range map[string]struct {
		integration                string
		own, former, twin, removed model.Entry
		hasPartner, isAlone        bool
		want                       model.Entry
	}{
		"imported hashes before inheritance, or an alert that was resolved would count as notified": {
			integration: webhook,
			own:         model.Entry{Resolved: model.AlertSet{records["a"].Load().Labels.ImportedHash()}, Stamp: minutesAgo(10)},
			former:      model.Entry{Must: set("a"), Stamp: minutesAgo(20)},
			want:        model.Entry{Resolved: set("a"), Stamp: minutesAgo(10)},
		},
		"a twin's resolution before inheritance, because it closes only the own incident": {
			integration: pager,
			twin:        model.Entry{Stamp: minutesAgo(10)},
			former:      model.Entry{Must: set("a"), Stamp: minutesAgo(20)},
			want:        model.Entry{Must: set("a"), Stamp: minutesAgo(20)},
		},
		"a new address is found before inheritance and applied after it, so the former entry's alert and time stay apart": {
			integration: webhook,
			own:         model.Entry{Must: set("a"), Stamp: minutesAgo(10), Data: model.Data{}.WithAddress(oldAddress.Fingerprint())},
			former:      model.Entry{Must: set("b"), Stamp: minutesAgo(20)},
			want:        model.Entry{Must: set("b"), Maybe: set("a"), Stamp: minutesAgo(10)},
		},
		"inheritance before a replaced integration, or the repeat interval would be lost": {
			integration: webhook,
			former:      model.Entry{Must: set("a"), Stamp: minutesAgo(20)},
			removed:     model.Entry{Must: set("gone"), Stamp: minutesAgo(30)},
			want:        model.Entry{Must: set("a").Union(set("gone")), Stamp: minutesAgo(20)},
		},
		"late alerts before the partner, which is no cause of their renotification": {
			integration: webhook, hasPartner: true,
			own:  model.Entry{Must: set("refired"), Stamp: minutesAgo(10), Data: model.Data{}.WithLate(set("refired"))},
			want: model.Entry{Maybe: set("refired"), Stamp: minutesAgo(10)},
		},
		"the partner before a cut-off node, so that the duplicate has a cause": {
			integration: webhook, hasPartner: true, isAlone: true,
			own:  model.Entry{Must: set("refired"), Stamp: minutesAgo(10)},
			want: model.Entry{Maybe: set("refired"), Stamp: minutesAgo(10), Doubt: model.Doubt{Resolved: set("refired")}},
		},
	} {
		key := model.DeliveryKey{Group: ownKey, Receiver: "r", Integration: c.integration}
		removed := model.DeliveryKey{Group: ownKey, Receiver: "r", Integration: "webhook/2"}
		d := New(Options{Store: alert.NewStore(alert.Options{}), Partner: unreachablePartner{}, Silences: noSilences{}, Options: sender.Options{
			Outbox: emptyOutbox{}, Overlay: noOverlays{}, Peers: quorate{},
			Ledger: fixedLedger{entries: map[model.DeliveryKey]model.Entry{key.Under(formerKey): c.former, key.Under(twinKey): c.twin, removed: c.removed}},
		}})
		t.Cleanup(func() { _ = d.Stop(context.Background()) })
		tree, _ := route.New(&amconfig.Route{Receiver: "r", Routes: []*amconfig.Route{{}, {}}})
		setup := Setup{
			Routes: tree, EditedAt: model.MillisOf(now),
			Receivers: map[string][]sender.Integration{"r": {divertingIntegration{resolvingIntegration{noopIntegration(c.integration)}}}},
			Addresses: map[model.DeliveryKey]config.Address{{Receiver: "r", Integration: c.integration}: {Digest: "new", Inline: "new"}},
		}
		if c.hasPartner {
			setup.Extensions.Partner = &config.Partner{Home: config.NewMatchers(&labels.Matcher{Name: "site", Value: "elsewhere"})}
		}
		inhibitor, _ := inhibit.New(nil)
		run := newConfigRun(d, setup, inhibitor, nil)
		run.closersByGroupKey.Store(&map[string][]*group{ownKey: {run.newCloser(removed, nil, time.Minute)}})
		g := newGroup(run, tree.Match(alert.Labels{})[0], alert.Labels{})
		g.previousKey = formerKey
		for _, r := range records {
			g.insert(r)
		}

		v := g.newView(g.records(), now, run.newMuter(g.route, now))
		got := g.deliveries[0].knowledge(v, c.own, reach{isCutOff: c.isAlone, hasQuorum: !c.isAlone})
		describe := func(e model.Entry) string {
			return fmt.Sprintf("must %x, maybe %x, resolved %x, perhaps resolved %x, at %d", e.Must, e.Maybe, e.Resolved, e.Doubt.Resolved, e.Stamp)
		}
		if describe(got) != describe(c.want) {
			t.Errorf("%s:\n got %s\nwant %s", name, describe(got), describe(c.want))
		}
	}
}
