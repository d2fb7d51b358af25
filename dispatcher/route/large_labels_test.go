package route_test

import (
	"strings"
	"testing"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
)

func withLongValue(suffix string) alert.Labels {
	return alert.NewLabels(map[string]string{"alertname": "A", "x": strings.Repeat("a", 900_000) + suffix})
}

func TestHugeGroupsHaveShortKeys(t *testing.T) {
	tree, err := route.New(&amconfig.Route{Receiver: "r", GroupByAll: true})
	if err != nil {
		t.Fatal(err)
	}
	r := tree.Root()
	first, second := r.GroupLabels(withLongValue("1")), r.GroupLabels(withLongValue("2"))
	if key := r.LedgerKey(first); len(key) > 100 || key == r.LedgerKey(second) || first.Get("alertname") != "A" {
		t.Errorf("ledger keys = %.200s and %.200s, want short, distinct keys for groups that keep their alertname (alertname: %q)", key, r.LedgerKey(second), first.Get("alertname"))
	}
	if r.GroupHash(withLongValue("1")) != first.Hash() {
		t.Error("GroupHash is not the hash of GroupLabels")
	}
}

// Each of these routes fits in the budget on its own, but not all of them together.
func TestRoutesShareTheBudgetForLongValues(t *testing.T) {
	m, err := labels.NewMatcher(labels.MatchRegexp, "x", "a*[ab]{5}.*")
	if err != nil {
		t.Fatal(err)
	}
	root := &amconfig.Route{Receiver: "r"}
	for range 20 {
		root.Routes = append(root.Routes, &amconfig.Route{Matchers: []*labels.Matcher{m}, Continue: true})
	}
	tree, err := route.New(root)
	if err != nil {
		t.Fatal(err)
	}
	if got := tree.Match(withLongValue("")); len(got) > 2 || got[0] != tree.Root().Routes[0] {
		t.Errorf("the alert matches %d routes, starting with %s; want at most 2, starting with the first", len(got), got[0].ID)
	}
}

func TestHugeAlertsTakeFewRoutes(t *testing.T) {
	root := &amconfig.Route{Receiver: "r"}
	for range 250 {
		root.Routes = append(root.Routes, &amconfig.Route{Continue: true})
	}
	tree, err := route.New(root)
	if err != nil {
		t.Fatal(err)
	}
	small := alert.NewLabels(map[string]string{"x": strings.Repeat("a", 10_000)})
	if huge, small := len(tree.Match(withLongValue(""))), len(tree.Match(small)); huge != 10 || small != 250 {
		t.Errorf("a huge alert matches %d routes and a small one %d, want 10 and 250", huge, small)
	}
}
