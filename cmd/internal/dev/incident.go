package dev

import (
	"maps"
	"time"
)

// rule is an alerting rule. As in kube-prometheus, its summary is fixed, and only the labels and
// the description say where the problem is.
type rule struct{ name, severity, summary string }

var (
	watchdog       = rule{"Watchdog", "none", "An alert that always fires, to show that Prometheus is running."}
	diskFillingUp  = rule{"NodeFilesystemSpaceFillingUp", "warning", "Filesystem is predicted to run out of space within 24 hours."}
	diskFull       = rule{"DiskFull", "critical", "Filesystem has less than 3% space left."}
	podCrashing    = rule{"KubePodCrashLooping", "warning", "Pod is crash looping."}
	tooFewReplicas = rule{"KubeDeploymentReplicasMismatch", "warning", "Deployment has fewer replicas than it should."}
	jobFailed      = rule{"KubeJobFailed", "warning", "Job has failed."}
	highErrorRate  = rule{"HighErrorRate", "critical", "More than 5% of requests fail."}
)

// alert returns an alert of the rule, without times.
func (r rule) alert(description string, labels map[string]string) postableAlert {
	a := postableAlert{
		Labels:      map[string]string{"alertname": r.name, "severity": r.severity, "cluster": "prod-eu"},
		Annotations: map[string]string{"summary": r.summary, "description": description},
	}
	maps.Copy(a.Labels, labels)
	return a
}

func diskAlert(r rule, host, mountpoint, available string) postableAlert {
	return r.alert("Filesystem "+mountpoint+" on "+host+" has only "+available+" available space left.",
		map[string]string{"job": "node-exporter", "instance": host, "mountpoint": mountpoint})
}

// shopAlert returns an alert about an object in the namespace shop. As in kube-prometheus-stack, the
// labels that the object lacks describe the exporter.
func shopAlert(r rule, description string, object map[string]string) postableAlert {
	labels := map[string]string{
		"namespace": "shop",
		"job":       "kube-state-metrics",
		"instance":  "10.42.0.17:8080",
		"pod":       "kps-kube-state-metrics-6b8d5-w7hjn",
		"container": "kube-state-metrics",
	}
	maps.Copy(labels, object)
	return r.alert(description, labels)
}

func podAlert(pod string) postableAlert {
	return shopAlert(podCrashing, "Pod shop/"+pod+" is in the waiting state CrashLoopBackOff.",
		map[string]string{"pod": pod, "container": "app"})
}

// incidentLength leaves enough time to try the commands after the escalation.
const incidentLength = 5 * time.Minute

// incident simulates a full database disk that takes down a shop. The critical alert for db1
// inhibits its warning. The times are offsets from the start of the incident. The README's commands
// refer to DiskFull on db1, so it fires throughout.
var incident = []struct {
	start, end time.Duration
	alert      postableAlert
}{
	{0, incidentLength, diskAlert(diskFillingUp, "db1", "/var/lib/postgresql", "9.4%")},
	{0, incidentLength, diskAlert(diskFillingUp, "logs2", "/var/log", "14.1%")},
	{0, incidentLength, diskAlert(diskFull, "db1", "/var/lib/postgresql", "1.2%")},
	{20 * time.Second, 2 * time.Minute, podAlert("checkout-7d9f8-4xk2p")},
	{20 * time.Second, 2 * time.Minute, podAlert("checkout-7d9f8-m8zq5")},
	{20 * time.Second, 3 * time.Minute, podAlert("cart-5c6b7-t9wd4")},
	{
		30 * time.Second,
		4 * time.Minute,
		shopAlert(tooFewReplicas, "Deployment shop/checkout has 1 of 3 replicas.", map[string]string{"deployment": "checkout"}),
	},
	{
		40 * time.Second,
		90 * time.Second,
		highErrorRate.alert("12% of the requests to checkout fail.", map[string]string{"namespace": "shop", "service": "checkout"}),
	},
	{
		50 * time.Second,
		incidentLength,
		shopAlert(jobFailed, "Job shop/invoices-29471 has failed.", map[string]string{"job_name": "invoices-29471"}),
	},
}

// incidentAlerts returns the alerts that have started by now in an incident that began at the given
// time, including the resolved ones.
func incidentAlerts(began, now time.Time) []postableAlert {
	var alerts []postableAlert
	for _, entry := range incident {
		a := entry.alert
		a.StartsAt, a.EndsAt = began.Add(entry.start), now.Add(alertTTL)
		if end := began.Add(entry.end); !end.After(now) {
			a.EndsAt = end
		}
		if !a.StartsAt.After(now) {
			alerts = append(alerts, a)
		}
	}
	return alerts
}
