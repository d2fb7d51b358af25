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

// doAck fires an alert and acknowledges it before or after its notification. No alert here fires
// long enough to be repeated, so the acknowledgment must have no effect: both firing and resolution
// are notified (I1).
func (w *simulation) doAck(x step, a, _ *member, s *source) {
	s.set(true)
	w.tasks.Go(func() {
		time.Sleep(time.Duration(x.N) * groupWait / 2)
		w.goOnNode(a, func(node *app.Node) {
			resp := a.request(node, http.MethodPost, "/api/tocsin/v1/acks", fmt.Sprintf(`{"by":"sim","matchers":["alertname=%s"]}`, s.name))
			var made struct{ ID string }
			_ = json.Unmarshal(resp.Body.Bytes(), &made)
			w.logf("%s acknowledges %s: %d %s", a.name, s.name, resp.Code, made.ID)
			if resp.Code == http.StatusCreated {
				w.checker.recordAck(node.Machine().View(), made.ID)
			}
		})
	})
}

// doUnack ends all acknowledgments.
func (w *simulation) doUnack(_ step, a, _ *member, _ *source) {
	w.goOnNode(a, func(node *app.Node) {
		for _, k := range w.checker.takeAcks() {
			resp := callAPI(node, http.MethodDelete, "/api/tocsin/v1/acks/"+k.id, "")
			w.logf("%s ends the acknowledgement %s: %d", a.name, k.id, resp.Code)
		}
	})
}

// ackRecord is an acknowledgment that the API confirmed. emergency is set if it was created without
// a quorum.
type ackRecord struct {
	id        string
	emergency bool
}

func (c *checker) recordAck(v *fsm.View, id string) {
	_, agreed := v.Record(model.RecordAck, id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.acks = append(c.acks, ackRecord{id, !agreed})
}

func (c *checker) takeAcks() []ackRecord {
	c.mu.Lock()
	defer c.mu.Unlock()
	all := c.acks
	c.acks = nil
	slices.SortFunc(all, func(a, b ackRecord) int { return strings.Compare(a.id, b.id) })
	return all
}

// checkAcksEnd checks that confirmed acknowledgments survive the loss of a minority (I14). Those
// created without a quorum may be lost with a disk.
func (w *simulation) checkAcksEnd(v *fsm.View) {
	w.checker.mu.Lock()
	lost := w.checker.overlaysLost
	w.checker.mu.Unlock()
	for _, a := range w.checker.takeAcks() {
		if _, ok := v.Record(model.RecordAck, a.id); !ok && !(a.emergency && lost) {
			w.violate("I14", "the acknowledgement %s was confirmed but is lost", a.id)
		}
	}
}
