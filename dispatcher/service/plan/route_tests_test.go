package plan_test

import (
	"fmt"
	"strings"
	"testing"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/service/plan"
	"tocsin/fsm/model"
)

// routerWith returns a router for n routes, each with its own receiver and inhibition rule.
func routerWith(t *testing.T, n int) *plan.TestRouter {
	t.Helper()
	var routes, receivers, rules strings.Builder
	for i := range n {
		fmt.Fprintf(&routes, "{receiver: r%[1]d, matchers: [service=s%[1]d]},", i)
		fmt.Fprintf(&receivers, "{name: r%[1]d, webhook_configs: [{url: 'http://localhost/%[1]d'}]},", i)
		fmt.Fprintf(&rules, "{source_matchers: [down=s%[1]d], target_matchers: [service=s%[1]d]},", i)
	}
	text := fmt.Sprintf("{route: {receiver: r0, routes: [%s]}, receivers: [%s], inhibit_rules: [%s]}", &routes, &receivers, &rules)
	c, err := config.Load(&model.ConfigVersion{YAML: []byte(text)}, config.Options{})
	if err != nil {
		t.Fatal(err)
	}
	router, err := plan.NewTestRouter(c)
	if err != nil {
		t.Fatal(err)
	}
	return router
}

var (
	targetAlert = config.TestAlert{Labels: map[string]string{"service": "s1"}}
	sourceAlert = config.TestAlert{Labels: map[string]string{"down": "s1"}}
)

func TestRoutingTestsAreIndependent(t *testing.T) {
	router := routerWith(t, 2)
	if got := router.Route(config.RouteTest{Alerts: []config.TestAlert{targetAlert, sourceAlert}})[0][0]; got.Muted == "" {
		t.Errorf("with its source: place = %+v, want it inhibited", got)
	}
	if got := router.Route(config.RouteTest{Alerts: []config.TestAlert{targetAlert}})[0][0]; got.Muted != "" {
		t.Errorf("in the next test: place = %+v, want it not muted", got)
	}
}

func TestRoutingTestCostIgnoresOtherReceivers(t *testing.T) {
	if testing.Short() {
		t.Skip("counts allocations")
	}
	allocs := func(n int) float64 {
		router := routerWith(t, n)
		return testing.AllocsPerRun(10, func() { router.Route(config.RouteTest{Alerts: []config.TestAlert{targetAlert}}) })
	}
	if small, large := allocs(20), allocs(200); large > 1.2*small {
		t.Errorf("a test allocates %v times with 20 receivers, and %v times with 200; want about the same", small, large)
	}
}
