package autorecover_test

import (
	"testing"

	"tocsin/cluster/autorecover"
)

func TestReturnAfterRemoval(t *testing.T) {
	const address = "10.0.0.4:9094"
	three, four := []string{"am-0.svc:9094"}, []string{"am-0.svc:9094", "am-3.svc:9094"}
	for name, c := range map[string]struct {
		member  autorecover.Report
		started bool
		want    autorecover.Action
	}{
		"not listed yet":            {autorecover.Report{Cluster: "c", Quorum: true, Peers: three}, true, autorecover.Rejoin},
		"listed":                    {autorecover.Report{Cluster: "c", Quorum: true, Peers: four, PeerAddresses: []string{address}}, true, autorecover.Rejoin},
		"listed at another address": {autorecover.Report{Cluster: "c", Quorum: true, Peers: four}, true, autorecover.Wait},
		"no quorum":                 {autorecover.Report{Cluster: "c", Peers: three}, true, autorecover.Wait},
		"another cluster":           {autorecover.Report{Cluster: "d", Quorum: true, Peers: three}, true, autorecover.Wait},
		"removed while running":     {autorecover.Report{Cluster: "c", Quorum: true, Peers: three}, false, autorecover.Wait},
	} {
		v := autorecover.View{
			Self: autorecover.Report{Name: "am-3", Cluster: "c"}, Address: address,
			StartedRemoved: c.started, Others: []autorecover.Report{c.member},
		}
		if got := v.Next().Action; got != c.want {
			t.Errorf("%s: got action %d, want %d", name, got, c.want)
		}
	}
}
