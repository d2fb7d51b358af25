package gossip

import (
	"fmt"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/clustertest"
	"tocsin/fsm/model"
)

// A scrape can hold a metric vector's lock for a long time, while its gauges wait for g.mu. A
// joining node must therefore not use a vector with g.mu held.
func TestScrapeWhileNodesJoin(t *testing.T) {
	reg := prometheus.NewRegistry()
	others := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "others"}, []string{"n"})
	reg.MustRegister(others)
	for i := range 3000 {
		others.WithLabelValues(fmt.Sprint(i))
	}
	host := clustertest.New(1).Host("10.0.0.1")
	streams, packets, err := host.Bind(9094)
	if err != nil {
		t.Fatal(err)
	}
	g, err := Open(Options{
		Meta: Meta{ID: "n"}, Sockets: Sockets{streams, packets, host.Dial}, Keys: [][]byte{make([]byte, 32)}, Resolve: host.Resolve, Registerer: reg,
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() {
		for i := range 5 {
			if err := addNodesDuring(g, i, reg.Gather); err != nil {
				done <- err
				return
			}
		}
		done <- g.Close()
	}()
	select {
	case err := <-done:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(time.Minute):
		t.Error("deadlock between a scrape and a joining node")
	}
}

// addNodesDuring adds nodes, up to a thousand per round, until scrape returns.
func addNodesDuring[T any](g *Gossip, round int, scrape func() (T, error)) error {
	scrapeDone := make(chan error, 1)
	go func() { _, err := scrape(); scrapeDone <- err }()
	for i := 0; ; i++ {
		select {
		case err := <-scrapeDone:
			return err
		default:
		}
		id := fmt.Sprintf("n%d-%d", round, i%1000)
		meta, err := Meta{ID: model.NodeID(id)}.Encode()
		if err != nil {
			return err
		}
		g.markAlive(&memberlist.Node{Name: id, Addr: net.IPv4(10, 0, 1, 1), Meta: meta})
	}
}
