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
		"closed":                 {model.JoinPolicy{Require: model.RequireConfiguration}, nil},
		"open":                   {model.JoinPolicy{Require: model.RequireNothing}, []string{"gets all secrets"}},
		"new cluster":            {model.JoinPolicy{Require: model.RequireConfiguration, OpenUntil: now.Add(time.Hour)}, []string{"until 16:00 UTC"}},
		"recent unproven member": {model.JoinPolicy{Require: model.RequireConfiguration, Unproven: []model.Unproven{{Node: "x", Address: "10.0.0.9:1", At: now}}}, []string{"node x joined from 10.0.0.9:1"}},
		"old unproven member":    {model.JoinPolicy{Require: model.RequireConfiguration, Unproven: []model.Unproven{{Node: "x", At: now.Add(-25 * time.Hour)}}}, nil},
	} {
		got := joinWarnings(c.policy, now)
		if len(got) != len(c.want) || len(got) > 0 && !strings.Contains(got[0], c.want[0]) {
			t.Errorf("%s: joinWarnings = %q, want %q", name, got, c.want)
		}
	}
}
