package sim_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
	"tocsin/fsm/model"
)

// TestRandomScaling scales, updates, wipes, stalls and restarts the pods of a StatefulSet or a
// Deployment whose controller honors their readiness. The pods must end in one cluster, without dead
// members. A rolling update must not lose a silence, and any other fault only if it wipes every disk that
// held it.
//
// Pods with new names do not recover from the loss of a majority, so a Deployment never suffers one.
func TestRandomScaling(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds of CPU time")
	}
	runInParallel(t)
	forEachSeed(t, func(sim *multiSite) {
		c := newController(sim)
		c.awaitSettled()
		for range 2 + sim.rng.IntN(3) {
			c.addSilence()
			oneOf(sim, []func(){c.scale, c.scale, c.update, c.wipe, c.wipe, c.stall, c.crash})()
			if sim.rng.IntN(4) == 0 {
				c.awaitSettled()
			} else {
				sim.advance(sim.randomDuration(30 * time.Second))
			}
		}
		c.awaitSettled()
		for id, disks := range c.holders {
			if len(disks) > 0 {
				c.wantSilence(id)
			}
		}
	})
}

// controller imitates the controller of a StatefulSet or a Deployment. Its pods slice has a nil entry for
// a missing pod.
type controller struct {
	*statefulSet
	// ordered is the pod management policy OrderedReady, rather than Parallel.
	ordered bool
	// surge makes a rolling update start each new pod first. retiring is the pod that it then deletes.
	surge    bool
	retiring *pod
	// outdated holds the pods that a rolling update has yet to replace.
	outdated     map[*pod]bool
	stalledUntil map[*pod]time.Time
	// holders maps each silence to the disks that have held it, by their root directory.
	holders map[string]map[string]bool
}

const maxReplicas = 5

func newController(sim *multiSite) *controller {
	c := &controller{
		statefulSet: &statefulSet{site: sim.newSite("pods", 0), replicas: oneOf(sim, []int{1, 2, 3, 3, 3, 4, 5})},
		ordered:     sim.rng.IntN(2) == 0, outdated: map[*pod]bool{}, stalledUntil: map[*pod]time.Time{}, holders: map[string]map[string]bool{},
	}
	switch sim.rng.IntN(3) {
	case 0:
		c.volumes = map[int]*pod{}
	case 1:
		c.newNames = true
		c.ordered = false
		c.surge = sim.rng.IntN(2) == 0
	}
	sim.logf("%d replicas; ordered: %v; volumes: %v; new names: %v; surge: %v", c.replicas, c.ordered, c.volumes != nil, c.newNames, c.surge)
	c.writeFile("alertmanager.yml", hookConfig)
	sim.everySecond = c.reconcile
	return c
}

// reconcile makes at most one change. As in Kubernetes, scaling comes before updating.
func (c *controller) reconcile() {
	c.serveRestarts()
	c.recordHolders()
	for p, until := range c.stalledUntil {
		if time.Now().After(until) {
			c.sim.logf("%s resumes", p.name)
			c.sim.net.Thaw(p.host.ip)
			delete(c.stalledUntil, p)
		}
	}
	for len(c.pods) < c.replicas {
		c.pods = append(c.pods, nil)
	}
	allReady := true
	for i, p := range c.pods[:c.replicas] {
		if p == nil && (allReady || !c.ordered) {
			c.create(i)
			return
		}
		allReady = allReady && p != nil && c.stalledUntil[p].IsZero() && p.isReady()
	}
	if c.retiring != nil {
		if allReady {
			c.retire(c.retiring)
			c.retiring = nil
		}
		return
	}
	if last := len(c.pods) - 1; last >= c.replicas {
		if allReady || !c.ordered {
			c.forget(last)
			c.remove(last, true)
			c.pods = c.pods[:last]
		}
		return
	}
	for i := c.replicas - 1; i >= 0 && allReady; i-- {
		if c.outdated[c.pods[i]] {
			c.replace(i)
			return
		}
	}
}

// replace begins the rolling update of one pod.
func (c *controller) replace(i int) {
	p := c.pods[i]
	delete(c.outdated, p)
	if c.surge || c.newNames && c.replicas == 1 {
		c.retiring = p
		c.create(i)
		return
	}
	c.pods[i] = nil
	c.retire(p)
}

// retire deletes a pod for a rolling update.
func (c *controller) retire(p *pod) {
	c.delete(p, true)
	if c.volumes != nil {
		return
	}
	c.recordHolders()
	for id, disks := range c.holders {
		// A single pod has no cluster port, so it cannot hand anything over.
		if len(disks) == 1 && disks[p.host.root] && (c.replicas > 1 || c.newNames) && !p.host.noClusterPort {
			c.sim.violate("I25: the rolling update has deleted %s, the only pod with silence %s", p.name, id)
		}
		delete(disks, p.host.root)
	}
}

// remove deletes the pod with the given ordinal, if it exists.
func (c *controller) remove(i int, graceful bool) {
	if p := c.pods[i]; p != nil {
		c.delete(p, graceful && c.stalledUntil[p].IsZero())
		delete(c.stalledUntil, p)
		delete(c.outdated, p)
		c.pods[i] = nil
	}
}

// forget stops expecting anything of the disk of the given ordinal, which is wiped or scaled away.
func (c *controller) forget(i int) {
	if p := cmp.Or(c.pods[i], c.volumes[i]); p != nil {
		for _, disks := range c.holders {
			delete(disks, p.host.root)
		}
	}
}

func (c *controller) recordHolders() {
	for id, disks := range c.holders {
		for _, p := range c.pods {
			if p == nil {
				continue
			}
			if _, ok := p.node.Machine().View().Silence(id); ok {
				disks[p.host.root] = true
			}
		}
	}
}

// randomPod returns the ordinal of a running pod that is not stalled, or -1.
func (c *controller) randomPod() int {
	for _, i := range c.sim.rng.Perm(len(c.pods)) {
		if p := c.pods[i]; p != nil && c.stalledUntil[p].IsZero() {
			return i
		}
	}
	return -1
}

// addSilence creates a silence, if a random pod accepts it, and lets it replicate.
func (c *controller) addSilence() {
	i := c.randomPod()
	if i < 0 || !c.pods[i].status().Cluster.Quorum.Held {
		return
	}
	body, err := json.Marshal(testkit.NewSilence("alertname", fmt.Sprint("a", len(c.holders)), 24*time.Hour))
	c.sim.must(err)
	var created struct{ SilenceID string }
	if w := callAPI(c.pods[i].node, "POST", "/api/v2/silences", string(body)); json.Unmarshal(w.Body.Bytes(), &created) == nil && created.SilenceID != "" {
		c.sim.logf("%s creates silence %s", c.pods[i].name, created.SilenceID)
		c.holders[created.SilenceID] = map[string]bool{c.pods[i].host.root: true}
	}
	c.sim.advance(time.Second)
}

// scale changes the replicas, and with them the arguments of a StatefulSet's pods.
func (c *controller) scale() {
	replicas := 1 + (c.replicas+c.sim.rng.IntN(maxReplicas-1))%maxReplicas
	if c.newNames {
		c.scaleDeployment(replicas)
		return
	}
	c.scaleStatefulSet(replicas)
}

func (c *controller) scaleStatefulSet(replicas int) {
	c.replicas = replicas
	c.sim.logf("scale to %d", c.replicas)
	c.update()
}

// scaleDeployment scales as the help advises: down by less than half, and with no other change meanwhile.
func (c *controller) scaleDeployment(replicas int) {
	c.awaitSettled()
	c.replicas = max(replicas, c.replicas-c.spareVoters())
	c.sim.logf("scale to %d", c.replicas)
	c.awaitSettled()
}

// spareVoters returns how many pods a settled cluster can lose at once.
func (c *controller) spareVoters() int { return (c.replicas - 1) / 2 }

func (c *controller) update() {
	c.sim.logf("start a rolling update")
	for _, p := range c.pods {
		if p != nil {
			c.outdated[p] = true
		}
	}
}

// wipe deletes one or two pods with their disks.
func (c *controller) wipe() {
	count := 1 + c.sim.rng.IntN(2)
	if c.newNames {
		c.awaitSettled()
		count = min(count, c.spareVoters())
	}
	for range count {
		if i := c.randomPod(); i >= 0 {
			c.sim.logf("wipe %s", c.pods[i].name)
			c.forget(i)
			c.remove(i, c.sim.rng.IntN(2) == 0)
			delete(c.volumes, i)
		}
	}
}

func (c *controller) stall() {
	if i := c.randomPod(); i >= 0 {
		p := c.pods[i]
		c.stalledUntil[p] = time.Now().Add(5*time.Second + c.sim.randomDuration(90*time.Second))
		c.sim.logf("%s stalls for %v", p.name, time.Until(c.stalledUntil[p]))
		c.sim.net.Freeze(p.host.ip)
	}
}

func (c *controller) crash() {
	if i := c.randomPod(); i >= 0 {
		c.sim.logf("%s crashes", c.pods[i].name)
		c.pods[i].kill()
		c.start(c.pods[i])
	}
}

// convergeTime allows for a stall, a recovery, a move and a rolling update, one after another.
const convergeTime = 8 * time.Minute

// awaitSettled waits until the pods have settled. If they don't, it makes each repair that `tocsin help
// recover` prescribes for their state, once.
func (c *controller) awaitSettled() {
	settled := c.settles()
	if !settled && c.deleteEmptyPods() {
		settled = c.settles()
	}
	if wanted := c.replicas; !settled && c.scaleBack() && c.settles() {
		c.scaleStatefulSet(wanted)
		settled = c.settles()
	}
	if !settled {
		c.sim.violate("I26: the pods are not one cluster after %v", convergeTime)
	}
	c.sim.logf("settled")
}

// settles waits up to convergeTime for isSettled. If that fails, it logs the state of each pod.
func (c *controller) settles() bool {
	for began := time.Now(); !c.isSettled(); c.sim.advance(time.Second) {
		if time.Since(began) <= convergeTime {
			continue
		}
		for _, p := range c.running() {
			s := p.status()
			c.sim.logf("%s with %d peers is %s in %.8s, ready: %v, voters: %d, step: %s %s%s", p.name, p.peers, s.Node.State, s.Cluster.ID, p.isReady(),
				s.Cluster.Quorum.Voters, s.Node.Step, s.Node.Waiting, s.Node.Blocked)
		}
		return false
	}
	return true
}

// isSettled reports whether the controller has nothing left to do, and the pods are one cluster.
func (c *controller) isSettled() bool {
	scaled := len(c.pods) == c.replicas && !slices.Contains(c.pods, nil)
	idle := len(c.outdated)+len(c.stalledUntil) == 0 && c.retiring == nil
	return scaled && idle && c.isWhole() && !slices.ContainsFunc(c.pods, func(p *pod) bool { return !p.isReady() })
}

func (c *controller) running() []*pod {
	return slices.DeleteFunc(slices.Clone(c.pods), func(p *pod) bool { return p == nil })
}

// deleteEmptyPods deletes the empty pods that block a recovery, and reports whether there were any. It
// does not forget their disks, because the repair must not lose a silence.
func (c *controller) deleteEmptyPods() bool {
	empty := c.blockingPods((*pod).isEmpty)
	for _, p := range empty {
		c.sim.logf("repair: %s is empty, and has the old arguments", p.name)
		c.remove(slices.Index(c.pods, p), true)
	}
	return len(empty) > 0
}

// scaleBack undoes the scaling if an unfinished replacement blocks a recovery, and reports whether it
// did. Such a pod cannot be deleted, because it may have the only copy of the data.
func (c *controller) scaleBack() bool {
	previous := c.replicas
	for _, p := range c.blockingPods((*pod).isReplacingVoter) {
		c.sim.logf("repair: %s has data but no vote, and has the old arguments", p.name)
		previous = max(previous, p.peers)
	}
	if previous == c.replicas {
		return false
	}
	c.scaleStatefulSet(previous)
	return true
}

// blockingPods returns the new pods that still have the old arguments, if a StatefulSet has no quorum.
// If there are any, a survivor's status must lead the operator to the repair.
func (c *controller) blockingPods(isNew func(*pod) bool) []*pod {
	hasQuorum := slices.ContainsFunc(c.running(), func(p *pod) bool { return p.status().Cluster.Quorum.Held })
	if c.newNames || hasQuorum {
		return nil
	}
	blocking := slices.DeleteFunc(c.running(), func(p *pod) bool { return p.peers == c.replicas || !isNew(p) })
	if len(blocking) > 0 && !slices.ContainsFunc(c.running(), c.asksForRepair) {
		c.sim.violate("I26: the pods do not recover, and no status asks for the repair")
	}
	return blocking
}

// asksForRepair reports whether p's status names a pod that was scaled away, and refers to the help.
func (c *controller) asksForRepair(p *pod) bool {
	s := p.status().Node
	for i := c.replicas; i < maxReplicas; i++ {
		if strings.Contains(s.Blocked, fmt.Sprintf("am-%d does not respond, and no node has replaced it", i)) {
			return strings.Contains(s.Next, "tocsin help recover")
		}
	}
	return false
}

func (p *pod) isEmpty() bool {
	s := p.status().Node
	return s.State == model.StateWaiting && s.LastIndex == 0
}

// isReplacingVoter reports whether p has joined a cluster in which its predecessor still has the vote.
func (p *pod) isReplacingVoter() bool {
	voters := p.node.Cluster().Raft.Voters()
	for _, peer := range p.status().Peers {
		if peer.Name == p.name && !peer.Self && slices.Contains(voters, peer.ID) {
			return true
		}
	}
	return false
}
