//go:build system

package acceptance_test

import (
	"net/http"
	"testing"
	"time"

	"tocsin/cmd/internal/test/testkit"
)

func TestAddSilence(t *testing.T) {
	t.Parallel()
	n := testkit.StartNode(t, testkit.NodeOptions{Config: config(testkit.NewSink(t, "hook"), routing{})})
	yes := true
	want := testkit.NewSilence("alertname", "x", time.Hour)
	want.Matchers = append(want.Matchers, testkit.APIMatcher{Name: "host", Value: "a.*", IsRegex: true, IsEqual: &yes})
	before := time.Now().Add(-time.Millisecond)
	id := n.MustSilence(t, want)

	got, err := n.Silence(id)
	if err != nil {
		t.Fatal(err)
	}
	switch {
	case got.ID != id, got.Comment != want.Comment, got.CreatedBy != want.CreatedBy:
		t.Errorf("the silence reads back as %+v, want %+v", got, want)
	case got.Status == nil || got.Status.State != "active":
		t.Errorf("status = %+v, want active", got.Status)
	case got.EndsAt.Sub(want.EndsAt).Abs() > time.Millisecond:
		t.Errorf("endsAt = %v, want %v", got.EndsAt, want.EndsAt)
	case got.StartsAt.Before(before) || got.StartsAt.After(time.Now()):
		t.Errorf("startsAt = %v, want the time of creation", got.StartsAt)
	case len(got.Matchers) != 2 || !got.Matchers[1].IsRegex && !got.Matchers[0].IsRegex:
		t.Errorf("matchers = %+v, want two, including a regular expression", got.Matchers)
	}
	// Changing the end or the comment keeps the ID. Changing the matchers expires the silence and
	// creates a new one.
	got.EndsAt, got.Comment = got.EndsAt.Add(time.Hour), "longer"
	if updatedID := n.MustSilence(t, got); updatedID != id {
		t.Errorf("ID after changing the end and comment = %s, want %s", updatedID, id)
	}
	got.Matchers = got.Matchers[:1]
	newID := n.MustSilence(t, got)
	if newID == id {
		t.Error("changing the matchers kept the ID, want a new ID")
	}
	states := map[string]string{}
	list, err := n.Silences()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range list {
		states[s.ID] = s.Status.State
	}
	if len(states) != 2 || states[id] != "expired" || states[newID] != "active" {
		t.Errorf("the silences are %v, want %s expired and %s active", states, id, newID)
	}
	if r := n.DeleteSilence(newID); r.Code != http.StatusOK {
		t.Errorf("DELETE: %v", r)
	}
	if r := n.DeleteSilence(newID); r.Code != http.StatusOK {
		t.Errorf("DELETE of an expired silence: %v, want 200", r)
	}
}

func TestSilencing(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{repeat: "1500ms"}))
	a, b := testkit.A("alertname", "x", "host", "a").From(1), testkit.A("alertname", "x", "host", "b").From(1)
	g := group("alertname", "x")

	s.Post(1, a, b)
	s.Want(hook, 2, 2+slack, testkit.Notification{Firing: []testkit.Alert{a, b}, Group: g})
	s.At(2.9, "silence host a until 5.3 s", func() {
		s.Cluster.Nodes[0].MustSilence(t, testkit.NewSilence("host", "a", time.Until(s.T0().Add(testkit.Seconds(5.3)))))
	})
	s.Want(hook, 4, 4+slack, testkit.Notification{Firing: []testkit.Alert{b}, Group: g, Reason: reason(t, "repeat interval elapsed")})
	s.Want(hook, 6, 6+slack, testkit.Notification{Firing: []testkit.Alert{a, b}, Group: g, Reason: reason(t, "new alerts added")})
	s.Run(7.7)
}

func TestSilenceDelete(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{}))
	a := testkit.A("alertname", "x").From(1)
	var id string
	s.At(0.5, "silence alertname=x", func() { id = s.Cluster.Nodes[0].MustSilence(t, testkit.NewSilence("alertname", "x", time.Hour)) })
	s.Post(1, a)
	s.At(3.4, "end the silence", func() {
		if r := s.Cluster.Nodes[0].DeleteSilence(id); r.Code != http.StatusOK {
			t.Errorf("DELETE: %v", r)
		}
	})
	s.Want(hook, 4, 4+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "x"), Reason: reason(t, "first notification")})
	s.Run(6.5)
}

func TestPendingSilence(t *testing.T) {
	t.Parallel()
	hook := testkit.NewSink(t, "hook")
	s := singleNode(t, config(hook, routing{}))
	n := s.Cluster.Nodes[0]
	a := testkit.A("alertname", "x").From(1)
	// A pending silence becomes active at its start time.
	s.At(0, "silence from 1.5 s to 2.5 s", func() {
		mute := testkit.NewSilence("alertname", "x", 0)
		mute.StartsAt, mute.EndsAt = s.T0().Add(testkit.Seconds(1.5)), s.T0().Add(testkit.Seconds(2.5))
		id := n.MustSilence(t, mute)
		if state, err := silenceState(n, id); state != "pending" {
			t.Errorf("the silence is %q (%v), want pending", state, err)
		}
	})
	s.Post(1, a)
	s.Want(hook, 3, 3+slack, testkit.Notification{Firing: []testkit.Alert{a}, Group: group("alertname", "x")})
	s.Run(5)
}
