package alerttest

import (
	"os"
	"strings"
)

// rule is an alerting rule. Its texts refer to labels as $name.
type rule struct{ name, severity, summary, description string }

// As in kube-prometheus-stack, these rules have a constant summary.
var (
	volumeFilling = rule{"KubePersistentVolumeFillingUp", "critical", "A volume is filling up.", "The volume $persistentvolumeclaim in $namespace has $value% left."}
	postgresDown  = rule{"PostgresDown", "critical", "Postgres does not accept connections.", "The exporter in $namespace/$pod cannot connect."}
	crashLooping  = rule{"KubePodCrashLooping", "warning", "A pod keeps crashing.", "The container $container of $namespace/$pod restarts $value times in ten minutes."}
	podNotReady   = rule{"KubePodNotReady", "warning", "A pod is not ready.", "$namespace/$pod has not been ready for $value minutes."}
	lacksReplicas = rule{"KubeDeploymentReplicasMismatch", "warning", "A deployment lacks replicas.", "$namespace/$deployment has fewer replicas than it wants."}
	nodeNotReady  = rule{"KubeNodeNotReady", "warning", "A node is not ready.", "The kubelet of $node has stopped reporting."}
	nodeDiskFull  = rule{"NodeFilesystemAlmostOutOfSpace", "critical", "A file system is almost full.", "$mountpoint on $instance has $value% left."}
	throttling    = rule{"CPUThrottlingHigh", "info", "A container is throttled.", "$container in $namespace/$pod waits for the CPU $value% of the time."}
	autoscalerMax = rule{"KubeHpaMaxedOut", "warning", "An autoscaler is at its maximum.", "$namespace/$horizontalpodautoscaler cannot add replicas."}
	jobFailed     = rule{"KubeJobFailed", "warning", "A job has failed.", "$namespace/$job_name did not complete."}
	targetDown    = rule{"TargetDown", "warning", "Some targets cannot be scraped.", "$value% of the targets of $job in $namespace are down."}
)

// Rules that people write for plain hosts often have labels or values in their summary.
var (
	hostDiskFull = rule{"HostDiskFull", "warning", "Disk almost full on $instance", "$mountpoint has $value% left."}
	hostLoad     = rule{"HostHighLoad", "warning", "Load is $value per core", "$instance is overloaded."}
	probeFailed  = rule{"ProbeFailed", "critical", "Probe of $instance failed", "No response after $value seconds."}
)

// The labels that Prometheus adds to the series of each target.
const (
	inCluster    = "cluster=prod-eu1 prometheus=monitoring/kps-prometheus "
	stateMetrics = inCluster + "job=kube-state-metrics container=kube-state-metrics endpoint=http instance=10.42.0.17:8080 " +
		"namespace=monitoring pod=kps-kube-state-metrics-7d9c6b58f4-x2x7q service=kps-kube-state-metrics "
	nodeExporter = inCluster + "job=node-exporter container=node-exporter endpoint=http-metrics namespace=monitoring " +
		"service=kps-prometheus-node-exporter "
	kubelet = inCluster + "job=kubelet endpoint=https-metrics instance=10.0.4.3:10250 metrics_path=/metrics " +
		"node=worker-03 service=kps-kubelet "
)

// fire returns an alert for each series. The labels are name=value pairs with spaces between them,
// and those of a series replace those of the target.
func (r rule) fire(target string, series ...string) []Alert {
	var alerts []Alert
	for _, own := range series {
		labels := map[string]string{"alertname": r.name, "severity": r.severity}
		for pair := range strings.FieldsSeq(target + " " + own) {
			name, value, _ := strings.Cut(pair, "=")
			labels[name] = value
		}
		lookUp := func(name string) string {
			if name == "value" {
				return "$value"
			}
			return labels[name]
		}
		alerts = append(alerts, Alert{
			Labels: labels,
			Annotations: map[string]string{
				"summary":     os.Expand(r.summary, lookUp),
				"description": os.Expand(r.description, lookUp),
				"runbook_url": "https://runbooks.example.com/" + r.name,
			},
			GeneratorURL: "https://prometheus.example.com/graph?g0.expr=" + r.name,
		})
	}
	return alerts
}
