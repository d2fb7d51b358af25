package gossip_test

import (
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/gossip"
	"tocsin/fsm/model"
)

func asN3(o *gossip.Options) { o.Meta.ID = "n3" }

func TestCopyOfAMemberIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		nodes := openThree(t, n)
		time.Sleep(10 * time.Second)
		twin := open(t, n, 4, []string{"10.0.0.1:9094"}, asN3)
		time.Sleep(time.Minute)
		got := nodes[0].Duplicates()
		if len(got) != 1 || got[0] != (model.DuplicateNode{ID: "n3", Name: got[0].Name, Address: "10.0.0.3:9094", OtherAddress: "10.0.0.4:9094"}) {
			t.Errorf("duplicates are %+v, want n3 with both addresses", got)
		}
		n.Split([]string{"10.0.0.4"}, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"})
		time.Sleep(7 * time.Minute)
		if got := nodes[0].Duplicates(); len(got) != 0 {
			t.Errorf("Duplicates() = %+v after the copy has gone, want none", got)
		}
		for _, node := range append(nodes, twin) {
			node.stop()
		}
		clustertest.Drain()
	})
}

func TestMovedMemberIsNoDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := clustertest.New(1)
		nodes := openThree(t, n)
		time.Sleep(10 * time.Second)
		n.Split([]string{"10.0.0.3"}, []string{"10.0.0.1", "10.0.0.2", "10.0.0.4"})
		moved := open(t, n, 4, []string{"10.0.0.1:9094"}, asN3)
		for range 120 {
			time.Sleep(time.Second)
			if got := nodes[0].Duplicates(); len(got) != 0 {
				t.Fatalf("Duplicates() = %+v, want none", got)
			}
		}
		for _, node := range append(nodes, moved) {
			node.stop()
		}
		clustertest.Drain()
	})
}
