package describe_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
)

// parseRow parses alerts of the form "a=1 b=2; a=3". The name "summary" sets that annotation.
func parseRow(text string) (alerts []*alert.Alert) {
	for one := range strings.SplitSeq(text, ";") {
		labels := make(map[string]string)
		for pair := range strings.FieldsSeq(one) {
			name, value, _ := strings.Cut(pair, "=")
			labels[name] = value
		}
		annotations := alert.NewAnnotations(map[string]string{"summary": labels["summary"]})
		delete(labels, "summary")
		alerts = append(alerts, &alert.Alert{Labels: alert.NewLabels(labels), Annotations: annotations})
	}
	return alerts
}

func TestPlace(t *testing.T) {
	const stateMetrics = "job=kube-state-metrics pod=kps-kube-state-metrics-x service=kps-kube-state-metrics " +
		"instance=10.42.0.17:8080 container=main namespace=monitoring "
	for _, c := range []struct{ alerts, want string }{
		{"instance=node-21.example.com:9100 job=node-exporter pod=node-exporter-x namespace=monitoring container=exporter mountpoint=/var device=sda cluster=eu", "node-21 · /var · eu"},
		{"pod=api-x job=kube-state-metrics instance=10.2.0.1:8443 container=app namespace=media cluster=eu", "api-x · container app · media · eu"},
		{"deployment=api pod=x container=proxy namespace=shop", "api · shop"},
		{"instance=pg:9187 datname=orders", "pg · database orders"},
		{"instance=10.0.0.1:9100; instance=[::1]:9100", "10.0.0.1, ::1"},
		{"instance=https://shop.example.com/health", "https://shop.example.com/health"},
		{"instance=db.eu:9100; instance=db.us:9100", "db.eu:9100, db.us:9100"},
		{"host=c rack=r0 zone=a; host=b rack=r0 zone=b; host=a rack=r0 zone=a", "3 hosts (a, b, …) · rack r0"},
		{"host=a mountpoint=/ device=sda; host=a mountpoint=/var device=sda", "a · /, /var"},
		{"host=a mountpoint=/; host=b mountpoint=/var", "a, b"},
		{"host=a env=staging", "a · staging"},
		{"host=a cluster=prod-eu1 environment=prod", "a · prod-eu1"},
		{"alertname=A host=a; alertname=B severity=critical pod=b namespace=shop", "b · shop"},
		{stateMetrics + "node=worker-7", "worker-7"},
		{stateMetrics + "name=podinfo exported_namespace=apps", "podinfo · apps"},
		{stateMetrics + "exported_pod=cart-0 exported_container=app exported_namespace=shop", "cart-0 · container app · shop"},
		{stateMetrics + "uid=1", "kps-kube-state-metrics-x · container main · monitoring"},
		{stateMetrics + "uid=1 pod=kps-node-exporter-x", "kps-node-exporter-x · container main · monitoring"},
		{"job=node-exporter pod=kps-prometheus-node-exporter-x instance=10.0.4.7:9100 namespace=monitoring", "10.0.4.7"},
		{"job=db/postgres pod=postgres-0 container=metrics instance=10.42.3.8:9187 namespace=db", "postgres-0 · db"},
		{"job=redis-exporter pod=cart-redis-exporter-x instance=10.42.3.8:9121 namespace=shop", "cart-redis-exporter-x · shop"},
		{"job=cert-manager pod=cert-manager-x instance=10.42.1.3:9402 name=web-tls exported_namespace=shop", "web-tls · shop"},
		{"instance=web1:9100 name=ntp.service", "web1 · ntp.service"},
		{"alertname=A severity=warning host=a; alertname=A severity=critical host=b", "b"},
		{"job=snmp pod=snmp-exporter-x instance=switch1 namespace=monitoring", "switch1"},
		{"pod=a namespace=x container=c; pod=b namespace=y container=c; pod=c namespace=z container=c", "3 pods · 3 namespaces"},
		{"service=a namespace=x; service=b namespace=y", "a, b"},
		{"service=a namespace=x; service=a namespace=y", "a · 2 namespaces"},
		{"job=etcd cluster=us; job=etcd cluster=eu", "etcd · eu, us"},
		{"cluster=a; cluster=b; cluster=c", "3 clusters"},
		{"host=a job=node; job=node", "node"},
		{"alertname=A severity=critical prometheus=k8s env=prod shard=1; alertname=A severity=critical env=prod shard=2", "env=prod"},
		{"alertname=A", ""},
	} {
		alerts := parseRow(c.alerts)
		for range 2 {
			if got := describe.Place(alerts).String(); got != c.want {
				t.Errorf("Place(%s) = %q, want %q", c.alerts, got, c.want)
			}
			slices.Reverse(alerts)
		}
	}
	if got := describe.Where(nil); got != nil {
		t.Errorf("Where(nil) = %q", got)
	}
}

func TestPlaceOfProcesses(t *testing.T) {
	const (
		id        = " instance=3f2b8c1e-7d4a-4e9b-a6c5-0d1e2f3a4b5"
		cart      = "job=shop/cart" + id
		collector = " pod=otel-collector-x container=otc service=otel-collector namespace=monitoring node=worker-1"
	)
	for _, c := range []struct{ alerts, want string }{
		{cart + "1", "shop/cart"},
		{cart + "1;" + cart + "2;" + cart + "3;" + cart + "4", "shop/cart"},
		{cart + "1 host.name=web1 service=grpc.Health cluster=eu", "shop/cart · eu"},
		{"job=a" + id + "1; job=b" + id + "2", "a, b"},
		{"job=a" + id + "1; job=b" + id + "2; job=c instance=web1; job=d", "4 services (a, b, …)"},
		{"job=shop/cart instance=shop.basket-0.app", "shop/cart"},
		{"job=cart instance=shop.cart-7d9f-x2k4p.app", "cart"},
		{cart + "1 k8s.pod.name=cart-a", "cart-a"},
		{cart + "1 k8s_pod_name=cart-a;" + cart + "2 k8s_pod_name=cart-b", "cart-a, cart-b"},
		{cart + "1 k8s.pod.name=a;" + cart + "2 k8s.pod.name=b;" + cart + "3 k8s.pod.name=c", "shop/cart"},
		{cart + "1 k8s.pod.name=cart-a;" + cart + "2", "shop/cart"},
		{cart + "1 pod=cart-a namespace=shop", "cart-a · shop"},
		{cart + "1" + collector, "shop/cart"},
		{cart + "1 k8s_pod_name=cart-a" + collector, "cart-a"},
		{cart + "1" + collector + "; job=mail instance=web1" + collector, "mail, shop/cart"},
		{"job=otel-collector instance=10.0.0.1:8889 exported_job=shop/cart exported_" + id[1:] + "1" + collector, "shop/cart"},

		// These have no process ID, or no service.
		{"job=node instance=web1.example.com host_name=other k8s_pod_name=p deployment_environment_name=prod", "web1"},
		{"job=node instance=web1.node-pool.internal", "web1"},
		{"job=shop/cart instance=shop.example.com:443", "shop"},
		{"job=shop/cart k8s.pod.name=cart-a host.name=web1", "shop/cart"},
		{"job=kubelet instance=10.0.0.1:10250 pod=api-x namespace=shop", "api-x · shop"},
		{id + "1", id[len(" instance="):] + "1"},
	} {
		alerts := parseRow(c.alerts)
		for range 2 {
			if got := describe.Place(alerts).String(); got != c.want {
				t.Errorf("Place(%s) = %q, want %q", c.alerts, got, c.want)
			}
			if got, want := describe.Where(alerts)[0], describe.Place(alerts)[0]; got != want {
				t.Errorf("Where(%s) begins with %q, want %q", c.alerts, got, want)
			}
			slices.Reverse(alerts)
		}
	}
}

func TestLocationSubject(t *testing.T) {
	for part, want := range map[string][2]string{
		"1,200 hosts (a, b, …)": {"1,200 hosts", "(a, b, …)"},
		"disk (old)":            {"disk (old)", ""},
	} {
		if subject, examples := (describe.Location{part, "eu"}).Subject(); [2]string{subject, examples} != want {
			t.Errorf("Subject of %q = %q, %q, want %q", part, subject, examples, want)
		}
	}
}

func TestWhereEach(t *testing.T) {
	long := strings.Repeat("x", 30)
	for _, c := range []struct {
		rows []string
		want string
	}{
		{[]string{"host=a dc=prod", "host=b dc=test"}, "[a · dc=prod b · dc=test]"},
		{[]string{"host=a dc=prod team=x", "host=a dc=test team=y", "host=b dc=prod"}, "[a · dc=prod · team=x a · dc=test · team=y b · dc=prod]"},
		{[]string{"host=a dc=prod shard=1", "host=a dc=prod shard=2", "host=a dc=test shard=1"}, "[a · dc=prod · shard=1 a · dc=prod · shard=2 a · dc=test · shard=1]"},
		{[]string{"alertname=A summary=Gone", "alertname=B summary=Gone"}, "[alertname=A alertname=B]"},
		{[]string{"host=a", "host=a dc=test"}, "[a a · dc=test]"},
		{[]string{"alertname=A host=a dc=prod", "alertname=B host=a dc=test"}, "[a · dc=prod a · dc=test]"},
		{[]string{"host=a cpu=0 dc=prod; host=a cpu=1 dc=prod", "host=a cpu=2 dc=test; host=a cpu=3 dc=test"}, "[a · cpu=0, 1 · dc=prod a · cpu=2, 3 · dc=test]"},
		{[]string{"host=a job=x __uid__=1", "host=a job=x __uid__=2", "host=b job=x __uid__=3"}, "[a · __uid__=1 a · __uid__=2 b]"},
		{[]string{"host=10.0.0.1 cpu=1"}, "[10.0.0.1 · cpu=1]"},
		{[]string{"host=a unit=z; host=b unit=y; host=c unit=x"}, "[a, b, c · unit=z, y, x]"},
		{[]string{"port=4; port=3; port=2; port=1"}, "[port=1, 2 and 2 more]"},
		{[]string{"k=" + long + "1" + long + "; k=" + long + "2" + long}, "[k=…xxxxxxxx1" + long + ", …xxxxxxxx2" + long + "]"},
		{[]string{"host=a severity=critical", "host=a severity=warning"}, "[a a]"},
	} {
		var rows [][]*alert.Alert
		for _, text := range c.rows {
			rows = append(rows, parseRow(text))
		}
		if got := fmt.Sprint(describe.WhereEach(rows)); got != c.want {
			t.Errorf("WhereEach(%q) = %s, want %s", c.rows, got, c.want)
		}
	}
}

func TestTitle(t *testing.T) {
	for _, c := range []struct{ alerts, want string }{
		{"alertname=A summary=Down host=a; alertname=A summary=Down host=b", "Down"},
		{"alertname=A summary=Down; alertname=B summary=Down", "Down (+1 rule)"},
		{"alertname=A summary=db1; alertname=A summary=db2", "db1, and 1 more"},
		{"alertname=A host=a", "A"},
		{"alertname=A summary=Slow; alertname=B severity=page summary=Down", "Down (+1 rule)"},
		{"alertname=C; alertname=A; alertname=B", "A (+2 rules)"},
		{"alertname=A severity=info; alertname=B severity=kritisch", "B (+1 rule)"},
		{"host=a", "Unnamed alert"},
	} {
		if got := describe.Title(parseRow(c.alerts)); got != c.want {
			t.Errorf("Title(%s) = %q, want %q", c.alerts, got, c.want)
		}
	}
	a := alert.Alert{Annotations: alert.NewAnnotations(map[string]string{"summary": " ", "message": " Full\n"})}
	if got := describe.Summary(&a); got != "Full" {
		t.Errorf("Summary() = %q, want the trimmed message", got)
	}
}

func TestDifferingLabels(t *testing.T) {
	alerts := parseRow("job=node pod=node-exporter-a instance=a role=db device=sda zone=z; job=node pod=node-exporter-b instance=b device=sdb zone=z")
	if got, want := fmt.Sprint(describe.DifferingLabels(alerts)), "[instance device role pod]"; got != want {
		t.Errorf("DifferingLabels() = %s, want %s", got, want)
	}
}

func TestWhereDoesNotMislead(t *testing.T) {
	for _, c := range []struct{ alerts, key, want string }{
		{"instance=cache1:6380", "instance", "cache1:6380"},
		{"host=a disk=5 summary=5", "disk", "disk=5"},
		{"pod=a job=b namespace=c service=payments", "service", "service=payments"},
		{"pod=a job=b namespace=c endpoint=/checkout", "", "endpoint=/checkout"},
		{"server=kubernetes.default.svc project=default", "", "project=default"},
		{"app=x shard=1; app=x shard=2; app=y shard=1", "", "app=x, x, y · shard=1, 2, 1"},
	} {
		if got := describe.WhereEach([][]*alert.Alert{parseRow(c.alerts)}, c.key)[0].String(); !strings.Contains(got, c.want) {
			t.Errorf("the location of %s is %q, which lacks %q", c.alerts, got, c.want)
		}
	}
}

// Each label costs a pass over all alerts, so their number must not grow with the alerts.
func TestWhereWithHostileLabelNames(t *testing.T) {
	var alerts []*alert.Alert
	for i := range 5000 {
		alerts = append(alerts, parseRow(fmt.Sprintf("label%d=x", i))...)
	}
	if allocs := testing.AllocsPerRun(1, func() { describe.Where(alerts) }); allocs > float64(len(alerts)) {
		t.Errorf("%v allocations for %d alerts", allocs, len(alerts))
	}
}

func TestJoinKeepsTwoCountsApart(t *testing.T) {
	for want, parts := range map[string][2]string{
		"Full, and 14 more · 15 hosts": {"Full, and 14 more", "15 hosts"}, "Full db1": {"Full", "db1"}, "Full": {"Full", ""},
	} {
		if got := describe.Join(parts[0], parts[1]); got != want {
			t.Errorf("Join(%q) = %q, want %q", parts, got, want)
		}
	}
}
