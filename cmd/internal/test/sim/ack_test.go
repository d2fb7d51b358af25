package sim_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"tocsin/cmd/internal/app"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// doAck fires an alert and acknowledges it before or after its notification. No alert in the
// simulation fires long enough to be repeated, so the acknowledgement must have no effect: both the
// firing and the resolved notification are sent (I1).
func (sim *simulation) doAck(x step, a, _ *member, s *source) {
	s.setFiring(true)
	s.acked.Store(true)
	sim.tasks.Go(func() {
		time.Sleep(time.Duration(x.N) * groupWait / 2)
		sim.goOnNode(a, func(node *app.Node) {
			resp := a.request(node, http.MethodPost, "/api/tocsin/v1/acks", fmt.Sprintf(`{"by":"sim","matchers":["alertname=%s"]}`, s.name))
			var created struct{ ID string }
			_ = json.Unmarshal(resp.Body.Bytes(), &created)
			sim.logf("%s acknowledges %s: %d %s", a.name, s.name, resp.Code, created.ID)
			if resp.Code == http.StatusCreated {
				sim.checker.recordAck(node.Machine().View(), created.ID)
			}
		})
	})
}

// doUnack ends all acknowledgements.
func (sim *simulation) doUnack(_ step, a, _ *member, _ *source) {
	sim.goOnNode(a, func(node *app.Node) {
		for _, k := range sim.checker.takeAcks() {
			resp := callAPI(node, http.MethodDelete, "/api/tocsin/v1/acks/"+k.id, "")
			sim.logf("%s ends the acknowledgement %s: %d", a.name, k.id, resp.Code)
		}
	})
}

// ackRecord is an acknowledgement that the API confirmed. emergency is set if it was created without
// a quorum.
type ackRecord struct {
	id        string
	emergency bool
}

func (c *checker) recordAck(v *fsm.View, id string) {
	_, committed := v.Record(model.RecordAck, id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acks = append(c.acks, ackRecord{id, !committed})
}

func (c *checker) takeAcks() []ackRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.acks
	c.acks = nil
	slices.SortFunc(all, func(a, b ackRecord) int { return strings.Compare(a.id, b.id) })
	return all
}

// checkAcksSurvived checks that confirmed acknowledgements survive the loss of a minority (I14).
// Acknowledgements created without a quorum may be lost with a disk.
func (sim *simulation) checkAcksSurvived(v *fsm.View) {
	sim.checker.mu.Lock()
	lost := sim.checker.overlaysLost
	sim.checker.mu.Unlock()
	for _, a := range sim.checker.takeAcks() {
		if _, ok := v.Record(model.RecordAck, a.id); !ok && !(a.emergency && lost) {
			sim.violate("I14", "the acknowledgement %s was confirmed but is lost", a.id)
		}
	}
}
