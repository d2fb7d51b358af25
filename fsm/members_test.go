package fsm_test

import (
	"slices"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

func TestBootstrapCluster(t *testing.T) {
	r := newReplica(t)
	for _, f := range []struct {
		id   model.ClusterID
		want command.Code
	}{{"c1", command.CodeOK}, {"c1", command.CodeOK}, {"c2", command.CodeConflict}} {
		if got := r.applyCommands(1, command.BootstrapCluster{ID: f.id})[0].Code; got != f.want {
			t.Errorf("BootstrapCluster(%s) = %v, want %v", f.id, got, f.want)
		}
	}
	if got := r.View().Cluster(); got != "c1" {
		t.Errorf("Cluster = %q, want c1", got)
	}
}

func TestNodes(t *testing.T) {
	r := newReplica(t)
	n := model.Node{ID: "n1", Name: "one", API: "h:1"}
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.mustApply(1, command.PutNode{Node: n})
	r.mustApply(1, command.PutNode{Node: model.Node{ID: "a"}})
	if got := slices.Collect(r.View().Nodes()); len(got) != 2 || got[1] != n {
		t.Errorf("Nodes = %+v, want node a and the updated n1", got)
	}
	r.mustApply(1, command.RemoveNode{ID: "n1"})
	r.mustApply(1, command.RemoveNode{ID: "n1"})
	if _, ok := r.View().Node("n1"); ok {
		t.Error("node n1 still exists after RemoveNode")
	}
}

func TestMinVersionIsOnlyRaised(t *testing.T) {
	r := newReplica(t)
	r.mustApply(1, command.SetMinVersion{Version: 3})
	r.mustApply(1, command.SetMinVersion{Version: 3})
	if got := r.applyCommands(1, command.SetMinVersion{Version: 2})[0]; got.Code != command.CodeConflict || got.Rev != 3 {
		t.Errorf("result of lowering the minimum version = %+v, want CodeConflict with Rev 3", got)
	}
	if got := r.View().MinVersion(); got != 3 {
		t.Errorf("MinVersion = %d, want 3", got)
	}
}
