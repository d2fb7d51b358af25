package dispatcher_test

import (
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// idlePartner is a partner cluster that is always reachable, and never sends.
type idlePartner struct{}

func (idlePartner) LastContact() (time.Time, bool)   { return time.Now(), true }
func (idlePartner) IsFailing(model.DeliveryKey) bool { return false }

// A message that waits for the partner's turn is not overdue, so it must not trigger the alert on
// tocsin_deliveries_pending, and the outlook must name the partner as its sender.
func TestMessageLeftToPartnerIsNotPending(t *testing.T) {
	yaml := simpleConfig("10s", "1m", "1h") + tocsinSeparator + `partner: {name: us, to: ["http://us.example"], home: [job=home], after: 5m}`
	withCluster(t, 1, yaml, func(tc *testCluster) {
		n := tc.nodes[0]
		n.fire("a job=away")
		tc.sleepUntil(2*minute + 500*time.Millisecond)
		tc.expect()
		if got := n.Pending(); got != 0 {
			t.Errorf("%d deliveries are pending, want 0", got)
		}
		if got := n.Outlook(&n.Groups(allGroups)[0])[0].Partner; !got.SendsNext || !got.Due {
			t.Errorf("partner outlook is %+v, want SendsNext and Due", got)
		}
		tc.sleepUntil(10 * minute)
		tc.expect("5m10s hook firing a")
	}, func(o *dispatcher.Options) { o.Partner = idlePartner{} })
}
