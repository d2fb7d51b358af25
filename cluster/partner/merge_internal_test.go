package partner

import (
	"slices"
	"testing"

	"tocsin/fsm/command"
	"tocsin/fsm/fsmtest"
	"tocsin/fsm/model"
)

// A partner's acknowledgements and overrides are copied and ended by the same rule. No other kind of
// record is accepted.
func TestMergeTimedRecords(t *testing.T) {
	log := fsmtest.NewLog(t)
	log.Bootstrap("test")
	merge := func(want []string, records ...model.Record) {
		t.Helper()
		var actions []string
		for _, c := range newRecords(log.Machine.View(), &bucket{Records: records}, 10) {
			actions = append(actions, c[0].(command.Signed).Action)
			if _, err := log.ProposeAs(t.Context(), model.Actor{Name: "partner"}, c...); err != nil {
				t.Fatal(err)
			}
		}
		if !slices.Equal(actions, want) {
			t.Errorf("merged %v, want %v", actions, want)
		}
	}
	ack, override := (&model.Ack{ID: "a", Until: 99}).Record(), (&model.Override{ID: "o", Until: 99}).Record()
	merge([]string{"ack.create", "override.create"}, ack, override,
		(&model.Override{ID: "over", Until: 5}).Record(),
		model.Record{Kind: model.RecordAPIToken, Name: "a", Body: ack.Body},
		model.Record{Kind: model.RecordOverride, Name: "misnamed", Body: override.Body})
	merge([]string{"override.end"}, ack, (&model.Override{ID: "o", Until: 8, EndedBy: "ann"}).Record())
	merge(nil, override, (&model.Override{ID: "o", Until: 9, EndedBy: "bob"}).Record())

	s := stateOf(log.Machine.View(), nil)
	if !slices.ContainsFunc(s.bucketOf("o").Records, func(r model.Record) bool { return r.Kind == model.RecordOverride }) {
		t.Error("the report lacks the override")
	}
}

func TestInvalidSilencesAreNotMerged(t *testing.T) {
	const id = "22222222-2222-4222-8222-222222222222"
	log := fsmtest.NewLog(t)
	log.Bootstrap("test")
	selective := model.Matcher{Type: model.MatchEqual, Name: "a", Value: "b"}
	for name, c := range map[string]struct {
		id      string
		matcher model.Matcher
		want    int
	}{
		"valid":              {id, selective, 1},
		"malformed ID":       {"no-uuid", selective, 0},
		"ID within slashes":  {"/" + id + "/", selective, 0},
		"matches everything": {id, model.Matcher{Type: model.MatchRegexp, Name: "a", Value: ".*"}, 0},
		"invalid expression": {id, model.Matcher{Type: model.MatchRegexp, Name: "a", Value: "("}, 0},
	} {
		s := model.Silence{ID: c.id, MatcherSets: [][]model.Matcher{{c.matcher}}, StartsAt: 1, EndsAt: 99, UpdatedAt: 1}
		if got := newSilences(log.Machine.View(), &bucket{Silences: []model.Silence{s}}, 10); len(got) != c.want {
			t.Errorf("%s: got %d changes, want %d", name, len(got), c.want)
		}
	}
}
