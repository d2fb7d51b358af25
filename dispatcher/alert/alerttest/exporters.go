package alerttest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Group holds up to three alerts of one rule, and for each a value that a reader needs to identify it.
type Group struct {
	Alerts []Alert
	// Label names the label that has those values.
	Label string
}

// OtherExporters returns groups from outside kube-prometheus-stack.
func OtherExporters() []Group {
	port := rule{"InterfaceDown", "critical", "Port $ifName is down", ""}
	sloth := rule{"HighErrorRate", "page", "$sloth_service spends its error budget too fast", ""}
	pyrra := rule{"ErrorBudgetBurn", "critical", "", ""}
	osd := rule{"OSDFlapping", "warning", "An OSD flaps", "$ceph_daemon on $hostname keeps restarting."}
	windows := rule{"WindowsServiceStopped", "warning", "A service has stopped", "Check the event log of $instance."}
	grafana := rule{"Freezer too warm", "critical", "", ""}
	return []Group{
		{port.fire("job=snmp instance=10.0.0.3", "ifName=Gi1/0/1 ifIndex=1 ifAlias=uplink", "ifName=Te1/1/4 ifIndex=56 ifAlias=storage"), "ifName"},
		{sloth.fire("category=availability sloth_slo=errors sloth_severity=page",
			"sloth_service=cart sloth_id=cart-errors", "sloth_service=login sloth_id=login-errors"), "sloth_service"},
		{pyrra.fire("job=api namespace=shop short=5m long=1h exhaustion=2d", "slo=checkout-errors"), "slo"},
		{osd.fire("job=ceph instance=ceph_cluster hostname=stor2", numbered("ceph_daemon=osd.%d", 7, 9)...), "ceph_daemon"},
		{windows.fire("job=windows start_mode=auto", "instance=dc1:9182 name=w32time", "instance=sql2:9182 name=mssqlserver"), "name"},
		{grafana.fire("__alert_rule_uid__=u3 grafana_folder=Lab",
			"freezer=north sensor=7c9e6679-7425-40de-944b-e07fc1f90ae7", "freezer=south sensor=16fd2706-8baf-433b-82eb-8c7fada847da"), "freezer"},
	}
}

// RandomGroups returns n groups whose labels have random names, with and without annotations and
// well-known labels. Each call returns the same groups.
func RandomGroups(n int) []Group {
	random := rand.New(rand.NewPCG(1, 1)) //nolint:gosec // test data
	pick := func(options ...string) string { return options[random.IntN(len(options))] }
	word := func() string {
		letters := make([]rune, 5+random.IntN(6))
		for i := range letters {
			letters[i] = 'a' + random.Int32N(26)
		}
		return string(letters)
	}
	groups := make([]Group, n)
	for i := range groups {
		label := word()
		target := []string{pick("", "job=node instance=db1:9100", "service=api cluster=eu", stateMetrics, "__alert_rule_uid__=u3")}
		for range random.IntN(9) {
			target = append(target, word()+"="+word())
		}
		series := make([]string, 1+random.IntN(3))
		for j := range series {
			series[j] = label + "=" + word()
		}
		r := rule{fmt.Sprint("Rule", i), "critical", pick("", "It broke.", "$"+label+" broke."), pick("", "Fix it.", "See $instance.", "Fix $"+label+".")}
		groups[i] = Group{r.fire(strings.Join(target, " "), series...), label}
	}
	return groups
}
