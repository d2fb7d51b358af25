package history_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/service/history"
	"tocsin/dispatcher/telemetry/statelog"
	"tocsin/fsm/model"
)

// readerOf returns a Reader of src. It numbers the deliveries, but leaves the last ones unmerged.
func readerOf(src *history.Sources, unmerged int) *history.Reader {
	stored := new(storedLog)
	for i, d := range src.Deliveries {
		d.Seq = 0
		if i < len(src.Deliveries)-unmerged {
			d.Seq, d.Stamp = uint64(i+1), d.At
		}
		stored.all = append(stored.all, *d)
	}
	now := func() time.Time { return src.Now }
	changes := statelog.New(now, nil)
	for c := range src.Changes {
		changes.Add(c)
	}
	src.Changes = changes.All()
	r := history.NewReader(history.Options{
		Deliveries: stored.deliveries, Changes: changes, Silences: src.Silences, Now: now,
		Acks: func() []*model.Ack { return src.Acks }, Notes: func() []*model.Note { return src.Notes },
		Groups: func(f dispatcher.GroupFilter) []dispatcher.GroupView {
			return slices.DeleteFunc(slices.Clone(src.Groups), func(v dispatcher.GroupView) bool {
				isWanted := func(a dispatcher.GroupedAlert) bool { return len(f.AnyOf) == 0 || f.AnyOf.Has(a.Alert.Hash) }
				return f.Group != nil && !f.Group(v.Receiver, v.LedgerKey) || !slices.ContainsFunc(v.Alerts, isWanted)
			})
		},
	})
	r.SetVersions(src.Versions)
	return r
}

func describeRuns(h *history.History) string {
	text := summarize(h)
	for _, r := range h.Runs {
		text += fmt.Sprintln(r.ID, r.FormerIDs, r.Title, r.Labels, r.Alerts, r.Count, r.Partial, r.Gaps, r.Unacked, len(r.Notes))
	}
	return text
}

// compareWithBuild checks that a Reader finds the same runs for each group as a Build of the whole past.
func compareWithBuild(t *testing.T, src history.Sources) {
	t.Helper()
	for _, unmerged := range []int{0, 2} {
		r, isChecked := readerOf(&src, unmerged), make(map[string]bool)
		for _, run := range history.Build(&src, history.Query{}).Runs {
			for _, id := range append(run.FormerIDs, run.ID) {
				if isChecked[id] {
					continue
				}
				isChecked[id] = true
				h, err := r.Read(history.Query{Group: id})
				if err != nil {
					t.Fatal(err)
				}
				if got, want := describeRuns(h), describeRuns(history.Build(&src, history.Query{Group: id})); got != want {
					t.Fatalf("group %s of the run of %s %s, with %d unmerged deliveries:\ngot  %s\nwant %s", id, run.Receiver, run.Group, unmerged, got, want)
				}
			}
		}
	}
}

// randomPast plays an hour in which alerts flap and are silenced, and edits move, merge and split their groups.
func randomPast(t *testing.T, rng *rand.Rand) history.Sources {
	p := &past{Sources: history.Sources{Now: at(61)}}
	var tree *route.Tree
	firing, silenced := make([]*alert.Alert, 8), make(map[model.AlertHash]bool)
	notified := make(map[model.DeliveryKey]model.AlertSet)
	for minute := range 60 {
		if minute == 0 || rng.IntN(12) == 0 {
			tree = randomRoutes(t, rng)
			routes := tree
			p.Versions = append(p.Versions, history.Version{
				Rev: uint64(len(p.Versions) + 1), At: at(minute).Add(-time.Second), Routes: func() (*route.Tree, error) { return routes, nil },
			})
		}
		if i := rng.IntN(len(firing)); firing[i] == nil {
			firing[i] = new(alert.FromLabels(alert.NewLabels(map[string]string{"alertname": fmt.Sprint("A", i/4), "svc": fmt.Sprint(i / 2), "n": fmt.Sprint(i)})))
			firing[i].StartsAt, silenced[firing[i].Hash] = alert.Nanos(at(minute)), rng.IntN(5) == 0
		} else if rng.IntN(2) == 0 {
			p.change(statelog.Resolved, minute, firing[i])
			firing[i] = nil
		}
		before := p.Groups
		p.Groups = groupViews(tree, slices.DeleteFunc(slices.Clone(firing), func(a *alert.Alert) bool { return a == nil }))
		current := make(map[model.DeliveryKey]model.AlertSet)
		for _, g := range p.Groups {
			key := model.DeliveryKey{Receiver: g.Receiver, Group: g.LedgerKey}
			var hashes []model.AlertHash
			for _, a := range g.Alerts {
				hashes = append(hashes, a.Alert.Hash)
			}
			current[key] = model.NewAlertSet(hashes...)
			switch {
			case current[key].Equal(notified[key]):
			case silenced[hashes[0]]:
				p.silence(g, minute)
			case rng.IntN(4) == 0: // the notification is not due yet
				current[key] = notified[key]
			default:
				p.notify(g, minute)
				p.Deliveries[len(p.Deliveries)-1].Subject.First = notified[key] == nil
			}
		}
		for _, g := range before {
			key := model.DeliveryKey{Receiver: g.Receiver, Group: g.LedgerKey}
			if _, exists := current[key]; !exists && notified[key] != nil && rng.IntN(3) > 0 {
				p.resolved(g.Receiver, minute, minute)
				p.Deliveries[len(p.Deliveries)-1].Key.Group = g.LedgerKey
			}
		}
		notified = current
	}
	p.Changes = slices.Values(p.changes)
	return p.Sources
}

func randomRoutes(t *testing.T, rng *rand.Rand) *route.Tree {
	pick := func(options ...string) string { return options[rng.IntN(len(options))] }
	c, err := amconfig.Load(fmt.Sprintf(
		"route: {receiver: a, group_by: %s, routes: [{matchers: [%s], receiver: %s, continue: %s}, {receiver: a}]}\nreceivers: [{name: a}, {name: b}]",
		pick(byName, byService), pick("svc=0", "alertname=A1", "n!=3"), pick("a", "b"), pick("true", "false")))
	if err != nil {
		t.Fatal(err)
	}
	tree, err := route.New(c.Route)
	if err != nil {
		t.Fatal(err)
	}
	return tree
}

func TestGroupsAreReadAsInTheWholePast(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	for seed := range uint64(70) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { compareWithBuild(t, randomPast(t, rand.New(rand.NewPCG(seed, 0)))) })
	}
}

// One group's past must not take work for each delivery of the others.
func TestCostOfOneGroup(t *testing.T) {
	var allocations []float64
	for _, others := range []int{100, 3000} {
		p := &past{Sources: history.Sources{Now: at(5000)}}
		p.Versions = []history.Version{versionTo(t, 1, at(-1), "oncall"), versionTo(t, 2, at(5), "oncall")}
		for i := range others {
			a := down(fmt.Sprint(i), i)
			p.first(fmt.Sprint(i), i, a)
			p.change(statelog.Resolved, i+9, a)
			p.resolved(fmt.Sprint(i), i+10, i+9)
		}
		p.Changes = slices.Values(p.changes)
		r := readerOf(&p.Sources, 0)
		allocations = append(allocations, testing.AllocsPerRun(2, func() {
			h, _ := r.Read(history.Query{Group: model.GroupID("0", groupKey)})
			last, _ := r.LastNotified(t0, nil)
			if len(h.Runs) != 1 || !last.End.Equal(at(others+8)) {
				t.Errorf("got %s, and %v as the last end", summarize(h), last.End)
			}
		}))
	}
	if allocations[1] > 1.2*allocations[0] {
		t.Errorf("the allocations grow with the other groups: %v", allocations)
	}
}

func TestLastNotified(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 1))
		p := &past{Sources: history.Sources{Now: at(200)}}
		for i := range 30 {
			receiver, start := fmt.Sprint(i), rng.IntN(100)
			a := down(receiver, start)
			if d := p.first(receiver, start+1, a); rng.IntN(2) == 0 {
				d.Outcome = model.OutcomeFailed
			}
			switch end := start + 2 + rng.IntN(20); rng.IntN(30) {
			case 0:
				p.live(receiver, a)
			case 1, 2: // the end is unknown
			default:
				p.resolved(receiver, end+rng.IntN(30), end)
			}
		}
		slices.SortStableFunc(p.Deliveries, func(a, b *model.Delivery) int { return cmp.Compare(a.At, b.At) })
		p.Changes = slices.Values(p.changes)
		q := history.Query{From: at(rng.IntN(160)), Match: func(r *history.Run) bool { return r.Receiver != "7" }}
		got, err := readerOf(&p.Sources, int(seed%3)).LastNotified(q.From, q.Match)
		var want *history.Run
		for _, r := range history.Build(&p.Sources, q).Runs {
			if r.Reached() && (want == nil || r.Open || !want.Open && r.End.After(want.End)) {
				want = r
			}
		}
		if err != nil || (got == nil) != (want == nil) || got != nil && (got.Open != want.Open || !got.End.Equal(want.End)) {
			t.Errorf("seed %d: got %+v, %v; want %+v", seed, got, err, want)
		}
	}
}
