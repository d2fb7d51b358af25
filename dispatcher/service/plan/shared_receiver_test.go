package plan_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// The routes share a receiver and their group labels, so all their groups have one audience.
func TestPlanIsLinearInRoutesOfOneReceiver(t *testing.T) {
	allocations := func(routes int) float64 {
		var yaml strings.Builder
		yaml.WriteString("receivers: [{name: all, webhook_configs: [{url: 'http://all.example/'}]}]\nroute:\n  receiver: all\n  routes:\n")
		for i := range routes {
			fmt.Fprintf(&yaml, "  - {matchers: [service=%d]}\n", i)
		}
		m := newFixture(t, yaml.String())
		for i := range routes {
			m.fire(true, "service", strconv.Itoa(i))
		}
		return testing.AllocsPerRun(1, func() {
			if p := m.plan(strings.ReplaceAll(yaml.String(), "[service", "[a!=b, service")); len(p.Moves) != routes || len(p.Notifications) > 0 {
				t.Errorf("%d routes: got %d moves and %d notifications, want only moves", routes, len(p.Moves), len(p.Notifications))
			}
		})
	}
	if small, large := allocations(100), allocations(1000); large > 12*small {
		t.Errorf("100 routes take %v allocations, and 1000 take %v; want at most 12 times as many", small, large)
	}
}
