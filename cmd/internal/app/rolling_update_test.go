package app_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/model"
)

// statefulSet simulates a Kubernetes StatefulSet without volumes: a replaced pod keeps its name,
// but gets an empty directory and a new address.
type statefulSet struct{ *testCluster }

func (p statefulSet) start(i int, n *testNode) {
	n.opts.Settings.Raft.BootstrapExpect, n.opts.Settings.Cluster.Peers = 0, nil
	for pod := range 3 {
		n.opts.Settings.Cluster.Peers = append(n.opts.Settings.Cluster.Peers, fmt.Sprintf("am-%d:%d", pod, clusterPort))
	}
	n.opts.Settings.Cluster.PeerName = fmt.Sprintf("am-%d", i)
	p.net.Name(n.opts.Settings.Cluster.PeerName, n.ip)
	p.nodes[i] = n
	p.testCluster.start(n)
}

// replace stops a pod and starts it again, as a rolling update does, and waits until it is
// ready.
func (p statefulSet) replace(i int) {
	p.t.Helper()
	old := p.nodes[i]
	if err := old.Close(context.Background()); err != nil {
		p.t.Fatal(err)
	}
	successor := p.newNode(i+10, 3, old.opts.Settings.ConfigFile)
	successor.opts.Settings.Raft.AutoRecover = old.opts.Settings.Raft.AutoRecover
	p.start(i, successor)
	p.awaitReady(p.nodes[i])
}

func (p statefulSet) awaitReady(n *testNode) {
	p.t.Helper()
	waitFor(p.t, 75*time.Second, "a pod is ready", func() bool { return n.do(http.MethodGet, "/-/ready", "").Code == http.StatusOK })
}

// awaitCluster waits until the first pods are ready and run the cluster's configuration.
func (p statefulSet) awaitCluster() {
	p.t.Helper()
	for _, n := range p.nodes {
		p.awaitReady(n)
	}
	p.awaitFirstVersion()
}

// The cluster has three voters after each pod is replaced, keeps its state, and repeats no
// notification.
func TestRollingUpdateWithoutVolumes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := statefulSet{newPartitionedCluster(t, 3)}
		p.net.Heal()
		for i, n := range p.nodes {
			p.start(i, n)
		}
		p.awaitCluster()
		silence := fmt.Sprintf(`{"matchers":[{"name":"alertname","value":"Quiet","isRegex":false}],"startsAt":%q,"endsAt":%q,"createdBy":"ann","comment":"known"}`,
			time.Now().Format(time.RFC3339), time.Now().Add(time.Hour).Format(time.RFC3339))
		if w := p.nodes[0].do(http.MethodPost, "/api/v2/silences", silence); w.Code != http.StatusOK {
			t.Fatalf("POST silences = %d %s, want 200", w.Code, w.Body)
		}
		ends := time.Now().Add(time.Hour)
		post := func() {
			p.post(`{"alertname":"Fires"}`, ends)
			p.post(`{"alertname":"Quiet"}`, ends)
		}
		post()
		time.Sleep(10 * time.Second)
		for i := 2; i >= 0; i-- {
			p.replace(i)
			// Ask Raft, because the counts of Peers.Quorum may be a millisecond older than the promotion.
			c := p.nodes[i].Cluster()
			voters := c.Raft.Voters()
			if len(voters) != 3 || !c.Raft.HasQuorum() || slices.ContainsFunc(voters, func(id model.NodeID) bool { return !c.Peers.IsAlive(id) }) {
				t.Fatalf("am-%d is ready with the voters %v and quorum %+v, want 3 reachable voters (HasQuorum: %t)", i, voters, c.Peers.Quorum(), c.Raft.HasQuorum())
			}
			post()
		}
		time.Sleep(time.Minute)
		if fires, quiet := p.receiver.notificationsFor("Fires", "firing"), p.receiver.notificationsFor("Quiet", "firing"); len(fires) != 1 || len(quiet) != 0 {
			t.Errorf("notified %d times for the firing alert and %d times for the silenced one; want 1 and 0", len(fires), len(quiet))
		}
		if c := p.nodes[0].Machine().View().Config(); c == nil || c.Rev != 1 {
			t.Errorf("the configuration is %+v, want the first version", c)
		}
	})
}

// A pod that the members refuse leaves notifications to them for two minutes, and says so. It then
// sends the alert that has reached only itself (I28).
func TestRefusedPodLeavesNotificationsToMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := statefulSet{newPartitionedCluster(t, 3)}
		p.net.Heal()
		for i, n := range p.nodes {
			p.start(i, n)
		}
		p.awaitCluster()
		if _, err := p.nodes[0].Cluster().Enrollment.Require(t.Context(), model.Actor{Name: "ann"}, model.RequireToken); err != nil {
			t.Fatal(err)
		}
		if err := p.nodes[2].Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		refused := p.newNode(10, 3, p.nodes[2].opts.Settings.ConfigFile)
		p.start(2, refused)
		began := time.Now()
		p.post(`{"alertname":"Everywhere"}`, began.Add(time.Hour))
		p.postTo(refused, "OnlyThere", began, began.Add(time.Hour))

		time.Sleep(115 * time.Second)
		if got := p.receiver.notifications(); len(got) != 1 {
			t.Errorf("notifications = %+v, want only that of the members", got)
		}
		status := refused.do(http.MethodGet, "/api/tocsin/v1/status", "").Body.String()
		for _, want := range []string{"This node is not admitted yet", "until then leaves notifications to a member"} {
			if !strings.Contains(status, want) {
				t.Errorf("the status lacks %q: %s", want, status)
			}
		}
		time.Sleep(6 * time.Second)
		if got := p.receiver.notificationsFor("OnlyThere", "firing"); len(got) != 1 {
			t.Errorf("after two minutes, the refused pod has notified %d times, want once", len(got))
		}
	})
}
