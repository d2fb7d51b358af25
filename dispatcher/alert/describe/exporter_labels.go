package describe

import (
	"cmp"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/google/uuid"

	"tocsin/dispatcher/alert"
)

// In Kubernetes, Prometheus labels each series with the pod that it scraped, unless the series has
// such labels itself. If that pod is an exporter, the labels do not say what is broken.

// describesExporter reports whether the named label of a identifies an exporter, and not the thing
// that it monitors.
func describesExporter(a *alert.Alert, name string) bool {
	if !isScrapedPod(a) {
		return false
	}
	switch pod := a.Labels.Get("pod"); {
	case name == "container": // the container with the metrics port, often a sidecar
		return true
	case strings.Contains(pod, "kube-state-metrics"), a.Labels.Get("exported_namespace") != "":
		return name == "pod" || name == "instance" || name == "service" || name == "job"
	case strings.Contains(pod, "node-exporter"), strings.Contains(pod, "blackbox-exporter"):
		return name == "pod"
	case strings.Contains(pod, "exporter"):
		// The name of a database's exporter says more than the address of its pod.
		_, err := netip.ParseAddrPort(a.Labels.Get("instance"))
		return name == "pod" && err != nil
	default:
		return false
	}
}

// isScrapedPod reports whether the pod label seems to name the target of the alert's job.
func isScrapedPod(a *alert.Alert) bool {
	job := a.Labels.Get("job")
	// Only series about a pod have its UID.
	if job == "" || a.Labels.Get("uid") != "" {
		return false
	}
	// Helm puts the release before a pod's name, and a PodMonitor the namespace before a job's.
	return strings.Contains(a.Labels.Get("pod"), path.Base(job))
}

// containerID matches NAMESPACE.POD.CONTAINER, and captures the namespace and a pod's random suffix.
var containerID = regexp.MustCompile(`^([\w-]+)\.[\w-]+?(-[bcdfghj-np-tv-xz24-9]{5})?\.[\w-]+$`)

// HasProcessID reports whether a comes from OpenTelemetry: its job is a service, and its instance no host.
func HasProcessID(a *alert.Alert) bool {
	id := ownValue(a, "instance")
	if !strings.Contains(id, ".") || strings.Contains(id, ":") {
		return uuid.Validate(id) == nil && ownValue(a, "job") != ""
	}
	job := ownValue(a, "job")
	m := containerID.FindStringSubmatch(id) // a host name has the same form, so the job must fit
	return m != nil && (m[1] == path.Dir(job) || m[2] != "" && strings.Contains(id, "."+path.Base(job)+"-"))
}

// hasCollectorPod reports whether the pod label of a seems to name an OpenTelemetry collector.
func hasCollectorPod(a *alert.Alert) bool {
	if !HasProcessID(a) {
		return false
	}
	pod := a.Labels.Get("pod")
	return pod != "" && !strings.Contains(pod, path.Base(ownValue(a, "job")))
}

func ownValue(a *alert.Alert, name string) string {
	if !a.Labels.Mentions("exported_") { // this is usual, and much faster to find out than with Get
		return a.Labels.Get(name)
	}
	return cmp.Or(a.Labels.Get("exported_"+name), a.Labels.Get(name))
}

// subjectValues is like labelValues, but returns nil if the label describes the exporter in all alerts.
func subjectValues(alerts []*alert.Alert, name string) []string {
	// Most names that callers try are absent, and one search of the text shows that for both spellings.
	if len(alerts) == 0 || !alerts[0].Labels.Mentions(name) {
		return nil
	}
	// Prometheus renames a series' own label if the target has the same.
	if values := labelValues(alerts, "exported_"+name); len(values) > 0 {
		return values
	}
	if (name == "pod" || name == "namespace") && slices.ContainsFunc(alerts, hasCollectorPod) {
		return nil
	}
	for _, a := range alerts {
		if !describesExporter(a, name) {
			return labelValues(alerts, name)
		}
	}
	return nil
}

// isTechnicalLabel reports whether the named label of a says how its series was collected. Such a label
// is shown only as the Place, or to tell alerts apart.
func isTechnicalLabel(a *alert.Alert, name string) bool {
	has := func(name string) bool { return a.Labels.Get(name) != "" }
	switch name {
	case "container", "endpoint", "instance", "job", "metrics_path", "namespace", "pod", "service", "uid":
		// Except on a target in Kubernetes, a service or an endpoint may well be what is broken.
		isPath := strings.HasPrefix(a.Labels.Get(name), "/") && name == "endpoint"
		return !isPath && has("namespace") && has("job") && (has("pod") || has("metrics_path"))
	default:
		return name == "prometheus" || strings.HasPrefix(name, "__")
	}
}
