package health

import (
	"slices"
	"testing"

	"tocsin/dispatcher/alert"
)

func TestFindReplicaLabels(t *testing.T) {
	list := []*alert.Alert{
		newAlert(t, "http://p1/graph", "alertname", "Down", "instance", "a", "replica", "p1"),
		newAlert(t, "http://p2/graph", "alertname", "Down", "instance", "a", "replica", "p2"),
		newAlert(t, "http://p1/graph", "alertname", "Down", "instance", "b", "replica", "p1"),
		newAlert(t, "http://p2/graph", "alertname", "Down", "instance", "b", "replica", "p2"),
		newAlert(t, "http://p1/graph", "alertname", "Down", "instance", "c", "replica", "p1"),
		// These differ in labels that do not name a replica.
		newAlert(t, "http://p1/graph", "alertname", "Full", "instance", "a"),
		newAlert(t, "http://p2/graph", "alertname", "Full", "instance", "b"),
		newAlert(t, "http://p1/graph", "alertname", "Watchdog", "cluster", "eu"),
		newAlert(t, "http://p2/graph", "alertname", "Watchdog", "cluster", "us"),
		newAlert(t, "http://p1/graph", "alertname", "NotReady", "replicaset", "cart"),
		newAlert(t, "http://p1/graph", "alertname", "NotReady", "replicaset", "search"),
	}
	got := findReplicaLabels(slices.Values(list))
	if len(got) != 1 || got[0].Label != "replica" || !slices.Equal(got[0].Values, []string{"p1", "p2"}) || got[0].Alerts != 2 || got[0].Example != "Down" {
		t.Errorf("findReplicaLabels = %+v, want the label replica with p1 and p2 on 2 alerts", got)
	}
	if got := findReplicaLabels(slices.Values(list[5:])); len(got) != 0 {
		t.Errorf("without replica labels: got %+v, want none", got)
	}
}

func TestIsReplicaLabel(t *testing.T) {
	for label, want := range map[string]bool{"__replica__": true, "thanos_ruler_replica": true, "prometheusReplica": true, "replica_set": false, "replication_slot": false} {
		if got := isReplicaLabel(label); got != want {
			t.Errorf("isReplicaLabel(%q) = %t, want %t", label, got, want)
		}
	}
}
