package describe

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/text/wording"
)

// Location says where alerts fire, most specific part first, as in
// {"node-21", "/var/lib/postgresql", "prod-eu1"}. The parts are untrusted text of any length.
type Location []string

// String joins the parts with " · ".
func (l Location) String() string { return strings.Join(l, " · ") }

// Subject splits the first part into its subject and its examples, as in "12 hosts" and
// "(node-00, node-01, …)". Both are empty for an empty Location.
func (l Location) Subject() (subject, examples string) {
	if len(l) == 0 {
		return "", ""
	}
	if i := strings.Index(l[0], " ("); i > 0 && strings.HasSuffix(l[0], examplesEnd) {
		return l[0][:i], l[0][i+1:]
	}
	return l[0], ""
}

const (
	examplesEnd = ", …)"
	// MaxNamed is the number of values that a part of a Place names. More values are counted.
	MaxNamed = 2
	// maxListed is the number of alerts up to which Where identifies each.
	maxListed = 3
	// maxPairs limits the name=value parts of a Place.
	maxPairs = 3
)

// thingLabel is a label that names what is broken, with the noun that counts its values.
type thingLabel struct{ name, noun string }

// thingLabels is in order of preference.
var thingLabels = []thingLabel{
	{"persistentvolumeclaim", "volume"},
	{"deployment", "deployment"},
	{"statefulset", "stateful set"},
	{"daemonset", "daemon set"},
	{"horizontalpodautoscaler", "autoscaler"},
	{"poddisruptionbudget", "disruption budget"},
	{"resourcequota", "quota"},
	{"persistentvolume", "volume"},
	{"ingress", "ingress rule"},
	{"job_name", "job"},
	{"cronjob", "cron job"},
	{"pod", "pod"},
	{"node", "host"},
	{"host", "host"},
	{"instance", "host"},
	{"service", "service"},
	{"name", "name"},
	{"job", "job"},
}

// processLabels replaces thingLabels for alerts with process IDs. Prometheus may replace dots in names.
var processLabels = []thingLabel{{"k8s.pod.name", "pod"}, {"k8s_pod_name", "pod"}, {"pod", "pod"}, {"job", "service"}}

// partLabels name a part of the thing, in order of preference.
var partLabels = []struct{ name, prefix string }{
	{"mountpoint", ""},
	{"device", ""},
	{"datname", "database "},
	{"queue", "queue "},
	{"consumergroup", "consumer group "},
	{"topic", "topic "},
	{"container", "container "},
	{"resource", ""},
	{"name", ""},
}

// Place describes where the alerts fire: the thing that is broken (a host, pod or service), its
// part (a mount point or database), and its places (namespace, rack, zone, cluster and environment).
// Like Title, it describes only the rule of the Lead, and uses the labels that all of that rule's
// alerts have. If none of them is well known, it lists shared labels as name=value.
// The result may be empty, and does not depend on the order of the alerts.
// Unlike Where, it needs no annotations, which the history does not keep.
func Place(alerts []*alert.Alert) Location {
	if len(alerts) == 0 {
		return nil
	}
	alerts = ByRule(alerts)[0]
	if l := knownPlace(alerts, MaxNamed); len(l) > 0 {
		return l
	}
	var l Location
	for n, v := range SharedLabels(alerts).All() {
		if !IsGenericLabel(n) && !isTechnicalLabel(alerts[0], n) && len(l) < maxPairs {
			l = append(l, n+"="+v)
		}
	}
	return l
}

// knownPlace returns what the well-known labels say about the alerts of one rule. It counts the things
// if there are more than maxThings.
func knownPlace(alerts []*alert.Alert, maxThings int) Location {
	var l Location
	thing, things := findThing(alerts)
	if len(things) > 0 {
		l = append(l, describeThings(thing, things, maxThings))
	}
	for _, part := range partLabels {
		values := subjectValues(alerts, part.name)
		// Unless the thing is one pod, the container is usually that of the exporter.
		isOnePod := thing.name == "pod" && len(things) == 1
		addsNothing := part.name == thing.name || part.name == "container" && !isOnePod
		if len(values) == 0 || addsNothing {
			continue
		}
		if len(values) == 1 || len(things) == 1 && len(values) <= MaxNamed {
			l = append(l, part.prefix+strings.Join(values, ", "))
		}
		break
	}
	l = appendPlaces(l, alerts, thing, len(things), maxThings)
	if len(l) == 0 {
		return nil
	}
	return appendEnvironment(l, alerts)
}

// findThing returns the first of thingLabels or processLabels that all alerts have, and its values.
func findThing(alerts []*alert.Alert) (thingLabel, []string) {
	candidates, areProcesses := thingLabels, slices.ContainsFunc(alerts, HasProcessID)
	if areProcesses {
		candidates = processLabels
	}
	for _, thing := range candidates {
		values := subjectValues(alerts, thing.name)
		hidesService := areProcesses && thing.noun == "pod" && len(values) > MaxNamed // as in "5 pods"
		if len(values) > 0 && !hidesService {
			return thing, values
		}
	}
	return thingLabel{}, nil
}

func describeThings(thing thingLabel, values []string, maxThings int) string {
	if thing.noun == "host" {
		values = shortHosts(values)
	}
	if len(values) <= maxThings {
		return strings.Join(values, ", ")
	}
	if thing.name == "pod" { // generated names make poor examples
		return countOf(len(values), thing.noun)
	}
	return countOf(len(values), thing.noun) + " (" + strings.Join(values[:MaxNamed], ", ") + examplesEnd
}

// shortHosts removes the port and domain from each host, unless two hosts would then be equal.
func shortHosts(hosts []string) []string {
	short, seen := make([]string, len(hosts)), make(map[string]bool, len(hosts))
	for i, host := range hosts {
		short[i] = ShortHost(host)
		if seen[short[i]] {
			return hosts
		}
		seen[short[i]] = true
	}
	return short
}

// ShortHost removes the port and domain from a host name, and the port from an IP address. It
// leaves a URL unchanged.
func ShortHost(address string) string {
	if strings.Contains(address, "/") {
		return address
	}
	host := address
	if h, _, err := net.SplitHostPort(address); err == nil && h != "" {
		host = h
	}
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	}
	if name, _, _ := strings.Cut(host, "."); name != "" {
		return name
	}
	return host
}

func appendPlaces(l Location, alerts []*alert.Alert, thing thingLabel, things, maxThings int) Location {
	namesEach := maxThings == maxListed && len(alerts) <= maxListed
	// The namespace of a host's alert is that of the exporter.
	if thing.noun != "host" {
		switch namespaces := subjectValues(alerts, "namespace"); {
		case len(namespaces) == 1, len(namespaces) > 1 && namesEach:
			l = append(l, strings.Join(namespaces, ", "))
		case len(namespaces) > 1 && (len(namespaces) != things || thing.name == "pod"):
			l = append(l, countOf(len(namespaces), "namespace"))
		}
	}
	for _, name := range []string{"rack", "zone"} {
		if values := labelValues(alerts, name); len(values) == 1 {
			l = append(l, name+" "+values[0])
		}
	}
	switch clusters := labelValues(alerts, "cluster"); {
	case len(clusters) > maxThings:
		l = append(l, countOf(len(clusters), "cluster"))
	case len(clusters) > 0:
		l = append(l, strings.Join(clusters, ", "))
	}
	return l
}

// appendEnvironment adds the environment, unless the last part has it already, as in "prod-eu1".
func appendEnvironment(l Location, alerts []*alert.Alert) Location {
	for _, name := range []string{"env", "environment"} {
		values := labelValues(alerts, name)
		text := strings.Join(values, ", ")
		if len(values) <= MaxNamed && !strings.Contains(l[len(l)-1], text) {
			return append(l, text)
		}
	}
	return l
}

// labelValues returns the distinct values of a label in sorted order, or nil if an alert lacks it.
func labelValues(alerts []*alert.Alert, name string) []string {
	var values []string
	for _, a := range alerts {
		v := a.Labels.Get(name)
		if v == "" {
			return nil
		}
		if len(values) == 0 || v != values[len(values)-1] {
			values = append(values, v)
		}
	}
	slices.Sort(values)
	return slices.Compact(values)
}

// countOf formats a number greater than one, with thousands separators and the plural of noun.
func countOf(n int, noun string) string {
	return wording.Thousands(n) + " " + noun + "s"
}

// SharedLabels returns the labels that have the same value in all alerts.
func SharedLabels(alerts []*alert.Alert) alert.Labels {
	if len(alerts) == 0 {
		return alert.Labels{}
	}
	shared := alerts[0].Labels
	for _, a := range alerts[1:] {
		shared = shared.Intersect(a.Labels)
	}
	return shared
}

// DifferingLabels returns the names of the labels that are not the same in all alerts. Those that
// say most about where an alert fires come first.
func DifferingLabels(alerts []*alert.Alert) []string {
	thing, _ := findThing(alerts)
	return differingLabels(alerts, thing)
}

// differingLabels is DifferingLabels for a caller that has the result of findThing, which is costly.
func differingLabels(alerts []*alert.Alert, thing thingLabel) []string {
	if len(alerts) <= 1 {
		return nil
	}
	shared, names := SharedLabels(alerts), make(map[string]struct{})
	for _, a := range alerts {
		for n := range a.Labels.All() {
			names[n] = struct{}{}
		}
	}
	for n := range shared.All() {
		delete(names, n)
	}
	preferred := []string{"alertname", thing.name, "namespace", "cluster"}
	for _, part := range partLabels {
		preferred = append(preferred, part.name)
	}
	rank := func(name string) int {
		if i := slices.Index(preferred, name); i >= 0 {
			return i
		}
		// Further names of the thing add little.
		if name == "uid" || name == "id" || slices.ContainsFunc(thingLabels, func(t thingLabel) bool { return t.name == name }) {
			return len(preferred) + 1
		}
		return len(preferred)
	}
	byRank := make([][]string, len(preferred)+2)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		r := rank(name)
		byRank[r] = append(byRank[r], name)
	}
	return slices.Concat(byRank...)
}

// IsGenericLabel reports whether the named label describes the kind of alert rather than where it
// fires.
func IsGenericLabel(name string) bool { return name == "alertname" || name == alert.SeverityLabel }
