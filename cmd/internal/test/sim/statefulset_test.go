package sim_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"time"

	"tocsin/cluster/lifecycle"
	"tocsin/cmd/internal/app"
	"tocsin/fsm/model"
)

// statefulSet runs a site as Kubernetes would. A new pod has the name of its predecessor, but a new
// address and, unless there are volumes, an empty disk.
type statefulSet struct {
	*site
	replicas int
	// newNames makes it a Deployment instead: each pod has a new name, and one DNS name lists all pods.
	newNames bool
	listed   []string
	// noAutoRecover makes the pods behave like machines outside Kubernetes.
	noAutoRecover bool
	// volumes holds the last pod of each name, whose disk the next one gets. It is nil without volumes.
	volumes map[int]*pod
	// pods holds the current pod of each name. The site's machines also include deleted pods.
	pods []*pod
	all  []*pod
	// recoveredAt is when a node first started in a recovered cluster.
	recoveredAt time.Time
}

type pod struct {
	*machine
	name string
	// peers is the number of replicas in the pod's arguments.
	peers int
}

func newStatefulSet(sim *multiSite, replicas int) *statefulSet {
	return (&statefulSet{replicas: replicas}).deploy(sim)
}

// deploy creates all pods, and waits until they are one cluster.
func (s *statefulSet) deploy(sim *multiSite) *statefulSet {
	s.site = sim.newSite("pods", 0)
	s.pods = make([]*pod, s.replicas)
	s.writeFile("alertmanager.yml", hookConfig)
	sim.everySecond = s.serveRestarts
	for i := range s.replicas {
		s.create(i)
	}
	if s.replicas == 1 {
		sim.advance(lifecycle.AloneDelay)
	}
	s.awaitWhole("I19", time.Minute)
	return s
}

// deploymentName is the DNS name of all pods, if they have newNames.
const deploymentName = "am.svc"

// create starts a new pod with the given ordinal, whether or not its predecessor still runs.
func (s *statefulSet) create(i int) *pod {
	ip := fmt.Sprintf("10.1.0.%d", len(s.all)+1)
	p := &pod{machine: &machine{site: s.site, host: host{network: s.sim.net, ip: ip, root: filepath.Join(s.dir, ip)}}, name: fmt.Sprint("am-", i), peers: s.replicas}
	if s.newNames {
		p.name = fmt.Sprintf("am-7d9c5-x%04d", len(s.all)+1)
		s.listed = append(s.listed, ip)
		s.sim.net.Name(deploymentName, slices.Clone(s.listed)...)
	} else {
		p.host.noClusterPort = s.replicas == 1 // as the Prometheus operator does
	}
	if previous := s.volumes[i]; previous != nil {
		p.host.root, p.host.boot = previous.host.root, previous.host.boot
	}
	if s.volumes != nil {
		s.volumes[i] = p
	}
	s.pods[i], s.all, s.machines = p, append(s.all, p), append(s.machines, p.machine)
	s.sim.logf("create %s at %s", p.name, ip)
	s.sim.net.Name(p.name+".svc", ip)
	s.start(p)
	return p
}

// nextIPs returns the addresses of the next n pods.
func (s *statefulSet) nextIPs(n int) (ips []string) {
	for i := range n {
		ips = append(ips, fmt.Sprintf("10.1.0.%d", len(s.all)+1+i))
	}
	return ips
}

func (s *statefulSet) start(p *pod) {
	o := app.Options{Settings: app.DefaultSettings()}
	o.Settings.ConfigFile, o.Settings.Cluster.PeerName, o.Settings.Raft.AutoRecover = filepath.Join(s.dir, "alertmanager.yml"), p.name, !s.noAutoRecover
	for i := 0; i < p.peers && !p.host.noClusterPort; i++ {
		o.Settings.Cluster.Peers = append(o.Settings.Cluster.Peers, fmt.Sprintf("am-%d.svc:%d", i, clusterPort))
	}
	if s.newNames {
		o.Settings.Cluster.Peers = []string{fmt.Sprint(deploymentName, ":", clusterPort)}
	}
	if *simLog {
		o.Logger = slog.New(slog.NewTextHandler(s.sim.t.Output(), nil)).With("pod", p.name, "ip", p.host.ip)
	}
	var err error
	p.node, err = p.host.open(o)
	s.sim.must(err)
	if s.recoveredAt.IsZero() && p.status().Cluster.Origin != nil {
		s.recoveredAt = time.Now()
	}
}

// stop shuts a pod's process down gracefully.
func (s *statefulSet) stop(p *pod) {
	s.sim.must(p.node.Close(context.Background()))
	s.sim.net.Kill(p.host.ip)
	p.node = nil
}

// delete stops or kills a pod. Its address then drops packets, and its name no longer resolves.
func (s *statefulSet) delete(p *pod, graceful bool) {
	s.sim.logf("delete %s at %s, graceful: %v", p.name, p.host.ip, graceful)
	s.sim.net.Name(p.name + ".svc")
	s.listed = slices.DeleteFunc(s.listed, func(ip string) bool { return ip == p.host.ip })
	s.sim.net.Name(deploymentName, slices.Clone(s.listed)...)
	if graceful {
		s.stop(p)
	} else {
		p.kill()
	}
	s.sim.net.Freeze(p.host.ip)
}

// serveRestarts restarts the nodes that request it, as app.Serve does.
func (s *statefulSet) serveRestarts() {
	for _, p := range s.all {
		if p.node == nil {
			continue
		}
		select {
		case <-p.node.Restart():
			s.sim.logf("%s at %s restarts itself", p.name, p.host.ip)
			s.stop(p)
			s.start(p)
		default:
		}
	}
}

func (p *pod) status() model.Status { return p.node.Cluster().Status() }

func ipsOf(pods []*pod) (ips []string) {
	for _, p := range pods {
		ips = append(ips, p.host.ip)
	}
	return ips
}

// isWhole reports whether the current pods, and no other nodes, are the members of one cluster with
// a quorum, and all of them vote.
func (s *statefulSet) isWhole() bool {
	var want []model.NodeID
	for _, p := range s.pods {
		want = append(want, p.node.Cluster().ID())
	}
	slices.Sort(want)
	return !slices.ContainsFunc(s.pods, func(p *pod) bool {
		raft := p.node.Cluster().Raft
		cfg, _ := raft.Configuration()
		return !raft.HasQuorum() || len(cfg.Servers) != len(want) || p.node.Machine().View().Config() == nil || !slices.Equal(slices.Sorted(slices.Values(raft.Voters())), want)
	})
}

func (s *statefulSet) awaitWhole(rule string, limit time.Duration) {
	s.sim.t.Helper()
	for began := time.Now(); !s.isWhole(); s.sim.advance(time.Second) {
		if time.Since(began) > limit {
			s.sim.violate("%s: the pods are not the voters of one cluster after %v", rule, limit)
		}
	}
	s.sim.logf("the cluster is whole")
}
