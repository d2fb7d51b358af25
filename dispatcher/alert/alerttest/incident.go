package alerttest

import (
	"fmt"
	"hash/crc32"
	"slices"
	"time"
)

// Steps returns the incident in order of time. A full volume stops the shop's database, and then
// eight nodes die. The caller may modify the result.
func Steps() []Step {
	return []Step{{
		At: 0, Name: "a disk fills up in staging", Where: "test1",
		Alerts: hostDiskFull.fire("job=node env=staging fstype=ext4", "instance=test1.example.com:9100 device=/dev/sda1 mountpoint=/"),
	}, {
		At: 1 * time.Minute, Name: "the database's volume fills up", Where: "data-postgres-0", Lasts: 25 * time.Minute,
		Alerts: volumeFilling.fire(kubelet, "namespace=shop persistentvolumeclaim=data-postgres-0"),
	}, {
		At: 2 * time.Minute, Name: "a container is throttled now and then", Where: "indexer-0", Lasts: 3 * time.Minute, Every: 7 * time.Minute,
		Alerts: throttling.fire(inCluster, "namespace=search pod=indexer-0 container=indexer"),
	}, {
		At: 4 * time.Minute, Name: "Postgres goes down", Where: "postgres-0", Lasts: 23 * time.Minute,
		Alerts: postgresDown.fire(inCluster+"job=postgres service=postgres container=metrics endpoint=metrics",
			"namespace=shop pod=postgres-0 instance=10.42.3.8:9187"),
	}, {
		At: 7 * time.Minute, Name: "the shop's pods crash", Where: "shop", Lasts: 21 * time.Minute,
		Alerts: crashLooping.fire(stateMetrics+"reason=CrashLoopBackOff container=app", pods("shop", 6, "cart", "checkout")...),
	}, {
		At: 8 * time.Minute, Name: "the shop's probes fail now and then", Where: "shop.example.com", Lasts: 4 * time.Minute, Every: 9 * time.Minute,
		Alerts: probeFailed.fire("job=blackbox env=production module=http_2xx",
			"instance=https://shop.example.com/cart", "instance=https://shop.example.com/checkout"),
	}, {
		At: 9 * time.Minute, Name: "the shop's deployments lack replicas", Where: "checkout", Lasts: 19 * time.Minute,
		Alerts: lacksReplicas.fire(stateMetrics+"namespace=shop", "deployment=cart", "deployment=checkout"),
	}, {
		At: 12 * time.Minute, Name: "eight nodes die", Where: "worker-11",
		Alerts: nodeNotReady.fire(stateMetrics+"condition=Ready status=true", numbered("node=worker-%d", 11, 18)...),
	}, {
		At: 13 * time.Minute, Name: "their kubelets cannot be scraped", Where: "kubelet",
		Alerts: targetDown.fire(inCluster, "namespace=kube-system job=kubelet service=kps-kubelet"),
	}, {
		At: 15 * time.Minute, Name: "their pods are not ready", Where: "pods",
		Alerts: podNotReady.fire(inCluster+"job=kube-state-metrics", slices.Concat(
			pods("shop", 20, "catalog", "frontend", "images"),
			pods("payments", 25, "gateway", "ledger", "fraud"),
			pods("search", 45, "query", "suggest"),
			pods("kube-system", 8, "kube-proxy", "cilium"),
		)...),
	}, {
		At: 18 * time.Minute, Name: "an autoscaler reaches its maximum", Where: "gateway",
		Alerts: autoscalerMax.fire(stateMetrics, "namespace=payments horizontalpodautoscaler=gateway"),
	}, {
		At: 19 * time.Minute, Name: "a surviving node's disk fills up", Where: "10.0.4.7",
		Alerts: nodeDiskFull.fire(nodeExporter+"pod=kps-prometheus-node-exporter-9fk2d fstype=xfs",
			"instance=10.0.4.7:9100 device=/dev/nvme1n1 mountpoint=/var/lib/containerd"),
	}, {
		At: 21 * time.Minute, Name: "the load balancers are briefly overloaded", Where: "lb1", Lasts: time.Minute,
		Alerts: hostLoad.fire("job=node env=production", numbered("instance=lb%d.example.com:9100", 1, 3)...),
	}, {
		At: 22 * time.Minute, Name: "two disks fill up in production", Where: "logs1",
		Alerts: hostDiskFull.fire("job=node env=production fstype=ext4 severity=critical instance=logs1.example.com:9100",
			"device=/dev/sdb1 mountpoint=/var/log", "device=/dev/sdc1 mountpoint=/srv/archive"),
	}, {
		At: 24 * time.Minute, Name: "the database's backup fails", Where: "backup-29471520",
		Alerts: jobFailed.fire(stateMetrics, "namespace=shop job_name=backup-29471520 condition=true"),
	}, {
		At: 25 * time.Minute, Name: "a ninth node dies", Where: "worker-27",
		Alerts: nodeNotReady.fire(stateMetrics+"condition=Ready status=true", "node=worker-27"),
	}}
}

// pods returns the series of the given number of pods of each deployment.
func pods(namespace string, replicas int, deployments ...string) []string {
	var series []string
	for _, deployment := range deployments {
		replicaSet := crc32.ChecksumIEEE([]byte(deployment))
		for i := range replicas {
			id := crc32.ChecksumIEEE(fmt.Append(nil, deployment, i))
			series = append(series, fmt.Sprintf("namespace=%s pod=%s-%08x-%05x uid=%08x-41d2", namespace, deployment, replicaSet, id>>12, id))
		}
	}
	return series
}

// numbered returns a series for each number from first to last.
func numbered(format string, first, last int) []string {
	var series []string
	for n := first; n <= last; n++ {
		series = append(series, fmt.Sprintf(format, n))
	}
	return series
}
