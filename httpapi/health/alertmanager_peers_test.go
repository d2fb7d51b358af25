package health

import (
	"slices"
	"testing"

	"tocsin/fsm/model"
)

func TestAlertmanagerPeersAreNotCalledAbsent(t *testing.T) {
	o := new(fakeNode).options()
	o.AlertmanagerPeers = func() []string { return []string{"10.0.0.3:9094", "10.0.0.4:9094"} }
	const down = "110.0.0.3:9094 does not respond"
	s := model.Status{AbsentPeers: []string{"node3:9094 (10.0.0.3:9094) does not respond", down, "10.0.0.4:9094 does not respond"}}
	NewReporter(o).addAlertmanagerPeers(&s)
	if !slices.Equal(s.AbsentPeers, []string{down}) || len(s.AlertmanagerPeers) != 2 {
		t.Errorf("the absent peers are %q, and the Alertmanagers %q; want only %q, and two", s.AbsentPeers, s.AlertmanagerPeers, down)
	}
}

func TestAlertmanagerPeersAreNoOtherCluster(t *testing.T) {
	o := new(fakeNode).options()
	o.AlertmanagerPeers = func() []string { return []string{"10.0.0.3:9094"} }
	s := model.Status{OtherClusterNodes: []model.OtherClusterNode{{Address: "10.0.0.3:9094"}, {Address: "10.0.0.4:9094"}}}
	NewReporter(o).addAlertmanagerPeers(&s)
	if len(s.OtherClusterNodes) != 1 || s.OtherClusterNodes[0].Address != "10.0.0.4:9094" {
		t.Errorf("the nodes of other clusters are %+v, want only the one that is no Alertmanager", s.OtherClusterNodes)
	}
}
