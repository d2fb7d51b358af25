package silences_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// withJob returns s with other matchers.
func withJob(s model.Silence, job string) model.Silence {
	s.MatcherSets = newSilence("job", job, time.Hour).MatcherSets
	return s
}

func TestReplacedSilenceLeadsToItsSuccessor(t *testing.T) {
	n := newNode(t)
	first := n.mustPut(t, ann, newSilence("job", "a", time.Hour))
	second := n.mustPut(t, ann, withJob(first, "b"))
	imported, err := n.silences.Apply(t.Context(), ann, silences.Batch{Put: []silences.Entry{{Silence: withJob(second, "c")}}})
	if err != nil {
		t.Fatal(err)
	}
	last := imported[0].Silence
	// As in Alertmanager, an expired ID creates a silence each time.
	if other := n.mustPut(t, ann, withJob(first, "d")); slices.Contains([]string{first.ID, second.ID, last.ID}, other.ID) {
		t.Errorf("a second edit of %s has overwritten %s", first.ID, other.ID)
	}
	_, err = n.silences.Apply(t.Context(), ann, silences.Batch{ExpireIDs: []string{first.ID}})
	if e, ok := errors.AsType[*silence.ReplacedError](err); !ok || e.Successor.ID != last.ID {
		t.Errorf("expiring the first silence: err = %v, want it to name %s", err, last.ID)
	}
	if got, err := n.silences.Apply(t.Context(), ann, silences.Batch{ExpireIDs: []string{first.ID, last.ID}}); err != nil || len(got) != 1 {
		t.Errorf("expiring both = %v, %v; want one outcome", got, err)
	}
}

func TestConcurrentReplacementsAreBothKept(t *testing.T) {
	n := newNode(t)
	s := n.mustPut(t, ann, newSilence("job", "a", time.Hour))
	theirs := withJob(s, "theirs")
	theirs.ID = silence.SuccessorID(s.ID)
	n.Log.BeforeNext(func() { n.Log.MustApply(command.PutSilence{Silence: theirs}) })
	got, err := n.silences.Apply(t.Context(), ann, silences.Batch{Put: []silences.Entry{{Silence: withJob(s, "mine")}}})
	if err != nil || got[0].Silence.MatcherText() != `job="mine"` || len(slices.Collect(n.silences.Silences())) != 3 {
		t.Errorf("Apply() = %+v, %v; want a third silence with my matchers", got, err)
	}
}
