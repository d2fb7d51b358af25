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
		if got := r.do(1, command.BootstrapCluster{ID: f.id})[0].Code; got != f.want {
			t.Errorf("bootstrap %s: %v", f.id, got)
		}
	}
	if got := r.View().Cluster(); got != "c1" {
		t.Errorf("the cluster is %q", got)
	}
}

func TestNodes(t *testing.T) {
	r := newReplica(t)
	n := model.Node{ID: "n1", Name: "one", API: "h:1"}
	r.ok(1, command.PutNode{Node: model.Node{ID: "n1"}})
	r.ok(1, command.PutNode{Node: n})
	r.ok(1, command.PutNode{Node: model.Node{ID: "a"}})
	if got := slices.Collect(r.View().Nodes()); len(got) != 2 || got[1] != n {
		t.Errorf("nodes are %+v", got)
	}
	r.ok(1, command.RemoveNode{ID: "n1"})
	r.ok(1, command.RemoveNode{ID: "n1"})
	if _, ok := r.View().Node("n1"); ok {
		t.Error("the node is still there")
	}
}

func TestMinVersionIsOnlyRaised(t *testing.T) {
	r := newReplica(t)
	r.ok(1, command.SetMinVersion{Version: 3})
	r.ok(1, command.SetMinVersion{Version: 3})
	if got := r.do(1, command.SetMinVersion{Version: 2})[0]; got.Code != command.CodeConflict || got.Rev != 3 {
		t.Errorf("lowering it: %+v", got)
	}
	if got := r.View().MinVersion(); got != 3 {
		t.Errorf("it is %d", got)
	}
}
