package regroup_test

import (
	"cmp"
	"iter"
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/regroup"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// The tests name alerts by letters. Before the edit, the alerts a, b and c were in one group, with formerKey. After it,
// the group under test has ownKey, unless a case has other routes.
const (
	formerKey = `{}/{alertname=~"a|b|c"}:{}`
	olderKey  = `{}/{alertname=~"a|b"}:{}`
	ownKey    = `{}/{alertname=~".+"}:{}`

	startedAt model.Millis = 1000
	sentAt    model.Millis = 2000
	editedAt  model.Millis = 3000

	pager, webhook, chat, forward = "pagerduty/1", "webhook/1", "slack/1", "forward/1"
)

// scene is the state right after an edit.
type scene struct {
	// routes lists the child routes as "PATTERN>RECEIVER". The default is ".+>r". The group under test is that of a.
	routes string
	// key is the group's ledger key, if it already continues a former one.
	key                     string
	firing, resolved, muted string
	// elsewhere lists the alerts of other groups.
	elsewhere string
	// refired lists the alerts that started after sentAt.
	refired string
	// integration is pager by default. Its address has the digest "now".
	integration string
	ledger      []model.Entry
	// rerouted maps a key to the one firing alert of its closer.
	rerouted map[model.DeliveryKey]string
}

func labelsOf(name rune) alert.Labels {
	return alert.NewLabels(map[string]string{"alertname": string(name)})
}

func set(names string) model.AlertSet {
	var all []model.AlertHash
	for _, name := range names {
		all = append(all, labelsOf(name).Hash())
	}
	return model.NewAlertSet(all...)
}

func names(alerts model.AlertSet) (text string) {
	for _, name := range "abcd" {
		if alerts.Has(labelsOf(name).Hash()) {
			text += string(name)
		}
	}
	return text
}

// sent returns the entry of a message at sentAt. The scene completes its key.
func sent(ledgerKey, firing string, changes ...func(*model.Entry)) model.Entry {
	e := model.Entry{Key: model.DeliveryKey{Group: ledgerKey}, Must: set(firing), Stamp: sentAt}
	for _, change := range changes {
		change(&e)
	}
	return e
}

func at(t model.Millis) func(*model.Entry) { return func(e *model.Entry) { e.Stamp = t } }

func maybe(alerts string) func(*model.Entry) { return func(e *model.Entry) { e.Maybe = set(alerts) } }

func resolved(alerts string) func(*model.Entry) {
	return func(e *model.Entry) { e.Resolved = set(alerts) }
}

func addressOf(digest string) config.Address { return config.Address{Digest: digest, Inline: digest} }

// to records the address of the message.
func to(digest string) func(*model.Entry) {
	return func(e *model.Entry) {
		d := regroup.Destination{Address: addressOf(digest), GroupKey: e.Key.Group}
		e.Data = e.Data.WithAddress(d.Fingerprint())
	}
}

func (s scene) tree(t *testing.T) *route.Tree {
	root := &amconfig.Route{Receiver: "default"}
	for text := range strings.FieldsSeq(cmp.Or(s.routes, ".+>r")) {
		pattern, receiver, _ := strings.Cut(text, ">")
		m, err := labels.NewMatcher(labels.MatchRegexp, "alertname", pattern)
		if err != nil {
			t.Fatal(err)
		}
		root.Routes = append(root.Routes, &amconfig.Route{Receiver: receiver, Matchers: []*labels.Matcher{m}})
	}
	tree, err := route.New(root)
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

// group returns the group under test, and its only integration.
func (s scene) group(t *testing.T) (*regroup.Group, regroup.Integration) {
	tree, integration := s.tree(t), cmp.Or(s.integration, pager)
	alerts, routed := make(map[model.AlertHash]*alert.Alert), make(map[*route.Route]bool)
	for _, name := range s.firing + s.resolved + s.muted + s.elsewhere {
		a := alert.FromLabels(labelsOf(name))
		a.StartsAt = alert.Nanos(startedAt.Time())
		if strings.ContainsRune(s.refired, name) {
			a.StartsAt = alert.Nanos((sentAt + 1).Time())
		}
		alerts[a.Hash], routed[tree.Match(a.Labels)[0]] = &a, true
	}
	book := regroup.AddressBook{{Receiver: "r", Integration: integration}: {Address: addressOf("now")}}
	w := &regroup.World{
		Routes: tree, EditedAt: editedAt,
		Addresses: func() regroup.AddressBook { return book },
		Secret:    func() []byte { return nil },
		Alert:     func(h model.AlertHash) *alert.Alert { return alerts[h] },
		HasGroup:  func(r *route.Route, _ alert.Labels) bool { return routed[r] },
		Known: func(key model.DeliveryKey) model.Entry {
			for _, e := range s.ledger {
				if e.Key.Group == key.Group {
					e.Key = key
					return e
				}
			}
			return model.Entry{Key: key}
		},
		Rerouted: func(groupKey string) iter.Seq2[model.DeliveryKey, model.AlertHash] {
			return func(yield func(model.DeliveryKey, model.AlertHash) bool) {
				for key, name := range s.rerouted {
					if key.Group == groupKey && !yield(key, set(name)[0]) {
						return
					}
				}
			}
		},
	}
	r := tree.Match(labelsOf('a'))[0]
	g := &regroup.Group{
		World: w, Route: r, Key: cmp.Or(s.key, r.LedgerKey(alert.Labels{})), ContinuesKey: s.key != "",
		Firing: set(s.firing), Resolved: set(s.resolved), Muted: set(s.muted), Member: w.Alert,
	}
	for _, e := range s.ledger {
		g.FormerKeys = append(g.FormerKeys, e.Key.Group)
	}
	key := model.DeliveryKey{Group: g.Key, Receiver: "r", Integration: integration}
	return g, regroup.Integration{Key: key, MayKeepIncidents: integration == pager || integration == webhook, ClosesIncidents: integration == pager}
}
