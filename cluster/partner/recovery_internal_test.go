package partner

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// testCluster is a single-node cluster with a Link. It serves reports as an http.RoundTripper.
type testCluster struct {
	*fsmtest.Log
	link *Link
	sent uint64
}

func newTestCluster(t *testing.T, id model.ClusterID) *testCluster {
	c := &testCluster{}
	c.reset(t, id)
	c.link = New(Options{
		Self: "n1", Raft: c, Quorum: func() model.Quorum { return model.Quorum{Held: true} }, Now: time.Now,
		View:   func() *fsm.View { return c.Machine.View() },
		Shared: func(model.DeliveryKey) bool { return true }, Logger: slog.New(slog.DiscardHandler),
	})
	return c
}

// reset gives the cluster an empty state and another ID.
func (c *testCluster) reset(t *testing.T, id model.ClusterID) {
	c.Log = fsmtest.NewLog(t)
	c.Bootstrap(id)
}

func (*testCluster) IsLeader() bool { return true }

func (c *testCluster) RoundTrip(r *http.Request) (*http.Response, error) {
	sums, _ := base64.RawURLEncoding.DecodeString(r.URL.Query().Get("sums"))
	report, err := c.link.Report(sums)
	if err != nil {
		return nil, err
	}
	w := httptest.NewRecorder()
	err = json.NewEncoder(w).Encode(report)
	return w.Result(), err
}

func newPartners(t *testing.T) (a, b *testCluster) {
	a, b = newTestCluster(t, "a"), newTestCluster(t, "b")
	for c, partner := range map[*testCluster]*testCluster{a: b, b: a} {
		c.link.SetConfig(&Config{Name: "partner", URLs: []string{"http://partner/"}, Client: &http.Client{Transport: partner}})
	}
	return a, b
}

// poll fetches and merges reports until there is no more to fetch.
func (c *testCluster) poll(t *testing.T) {
	for more := true; more; {
		s := c.link.current.Load()
		more = c.link.exchange(t.Context(), s)
		c.link.merge(t.Context(), s)
	}
}

var testKey = model.DeliveryKey{Group: "g", Receiver: "r", Integration: "webhook"}

func (c *testCluster) entry() *model.Entry {
	e, _ := c.Machine.View().Entry(testKey)
	return cmp.Or(e, &model.Entry{})
}

// send records a notification of the given firing alerts.
func (c *testCluster) send(alerts ...model.AlertHash) {
	c.sent++
	c.MustApply(command.MergeOverlay{Overlay: model.Overlay{
		Key: testKey, Origin: "n1", Seq: c.sent, BaseRev: c.entry().Rev, BaseGen: c.entry().Gen, Must: model.NewAlertSet(alerts...),
	}})
}

func (c *testCluster) expect(t *testing.T, when string, must, maybe model.AlertSet) {
	t.Helper()
	if e := c.entry(); !slices.Equal(e.Must, must) || !slices.Equal(e.Maybe, maybe) {
		t.Errorf("%s: got the sent alerts %v and the uncertain ones %v, want %v and %v", when, e.Must, e.Maybe, must, maybe)
	}
}

// A recovered partner has a new ID, and reuses the revisions of the writes that it has lost (I24).
func TestPartnerIsRecovered(t *testing.T) {
	a, b := newPartners(t)
	b.send(1)
	a.poll(t)
	for range 5 { // the recovery loses these
		b.send(1)
		a.poll(t)
	}
	a.expect(t, "before the recovery", model.NewAlertSet(1), nil)

	b.reset(t, "b2")
	b.send(1)
	cmds, _ := backup.ForNewCluster(b.Machine.View())
	b.MustApply(cmds...)
	a.poll(t)
	a.expect(t, "after the recovery", nil, model.NewAlertSet(1))

	b.send(1, 2)
	a.poll(t)
	a.expect(t, "after the partner's next notification", model.NewAlertSet(1, 2), nil)
	a.send(2, 3)
	b.poll(t)
	b.expect(t, "after this cluster's next notification", model.NewAlertSet(2, 3), nil)

	a.poll(t)
	before := [2]uint64{a.Machine.View().Index(), b.Machine.View().Index()}
	b.poll(t)
	a.poll(t)
	if after := [2]uint64{a.Machine.View().Index(), b.Machine.View().Index()}; after != before {
		t.Errorf("the logs grew from %v to %v, want no echo", before, after)
	}
	a.expect(t, "at the end", model.NewAlertSet(2, 3), nil)
}

// The first report under a new ID omits the buckets that have the old checksum. They must be fetched
// anyway, and the partner must not look unreachable meanwhile.
func TestNewClusterIDKeepsContact(t *testing.T) {
	a, b := newPartners(t)
	b.send(1)
	a.poll(t)
	b.reset(t, "b2")
	b.send(2) // same revision, so same checksum

	began := time.Now()
	if more := a.link.exchange(t.Context(), a.link.current.Load()); !more {
		t.Error("exchange() = false, want another exchange at once")
	}
	if at, ok := a.link.LastContact(); !ok || at.Before(began) {
		t.Errorf("LastContact() = %v, %t; want the time of the report", at, ok)
	}
	if o, ok := a.link.Overlay(testKey); ok {
		t.Errorf("the old cluster's entry counts as the new one's: %+v", o)
	}
	a.poll(t)
	a.expect(t, "after the next exchange", model.NewAlertSet(2), nil)
}
