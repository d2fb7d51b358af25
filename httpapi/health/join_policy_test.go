package health

import (
	"strings"
	"testing"
	"time"

	"tocsin/fsm/model"
)

func TestJoinWarnings(t *testing.T) {
	now := time.Date(2026, 1, 2, 15, 0, 0, 0, time.UTC)
	for name, c := range map[string]struct {
		policy model.JoinPolicy
		want   []string
	}{
		"closed":      {model.JoinPolicy{Require: model.RequireConfiguration}, nil},
		"new cluster": {model.JoinPolicy{Require: model.RequireConfiguration, OpenUntil: now.Add(time.Hour)}, []string{"until 16:00 UTC"}},
	} {
		got := joinWarnings(c.policy, mentionedTimes{})
		if len(got) != len(c.want) || len(got) > 0 && !strings.Contains(got[0], c.want[0]) {
			t.Errorf("%s: joinWarnings = %q, want %q", name, got, c.want)
		}
	}
}
