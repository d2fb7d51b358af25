package migrate

import (
	"fmt"
	"slices"
)

// Level is the severity of a finding.
type Level int

// Levels, in increasing severity.
const (
	// Same means that Tocsin behaves like Alertmanager.
	Same Level = iota
	// Changes means that Tocsin behaves differently, but no action is needed.
	Changes
	// Todo means that the operator must act before migrating.
	Todo
	// Blocker means that Tocsin would fail to start or to notify.
	Blocker
)

// String returns the level's name.
func (l Level) String() string {
	return [...]string{"same", "changes", "to do", "blocker"}[l]
}

// MarshalText implements encoding.TextMarshaler.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Finding is one result of Check.
type Finding struct {
	Level Level `json:"level"`
	// Topic is a short category, such as flags, config or cluster.
	Topic string `json:"topic"`
	Text  string `json:"text"`
	// Fix is the suggested action, if any.
	Fix string `json:"fix,omitempty"`
}

type findings []Finding

func (r *findings) add(l Level, topic, fix, format string, args ...any) {
	*r = append(*r, Finding{Level: l, Topic: topic, Text: fmt.Sprintf(format, args...), Fix: fix})
}

// ranked returns the findings, most severe first. Those with an accepted topic need no action.
func (r *findings) ranked(accepted []string) []Finding {
	list := slices.Clone(*r)
	for i, f := range list {
		if slices.Contains(accepted, f.Topic) {
			list[i].Level = min(f.Level, Changes)
		}
	}
	slices.SortStableFunc(list, func(a, b Finding) int { return int(b.Level) - int(a.Level) })
	return list
}

// MaxLevel returns the highest level in list, or Same if list is empty.
func MaxLevel(list []Finding) Level {
	worst := Same
	for _, f := range list {
		worst = max(worst, f.Level)
	}
	return worst
}
