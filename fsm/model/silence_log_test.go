package model_test

import (
	"slices"
	"testing"

	"tocsin/fsm/model"
)

func TestSilenceLog(t *testing.T) {
	a1, a2, b := &model.Silence{ID: "a", Rev: 1}, &model.Silence{ID: "a", Rev: 3}, &model.Silence{ID: "b", Rev: 2}
	empty := new(model.SilenceLog)
	l := empty.Append(a1).Append(b).Append(a2)
	if got, ok := l.Since(empty); !ok || !slices.Equal(got, []*model.Silence{a2, b}) {
		t.Errorf("Since(empty) = %v, %v; want the newest versions of a and b", got, ok)
	}
	for _, other := range []*model.SilenceLog{nil, new(model.SilenceLog), empty.Append(a1), l.Append(b)} {
		if _, ok := l.Since(other); ok {
			t.Errorf("Since(%v) succeeded, want false for a log that is not a predecessor", other)
		}
	}
	for range 2000 {
		l = l.Append(b)
	}
	if _, ok := l.Since(empty); ok {
		t.Error("the log grows without a limit")
	}
}
