package model

import (
	"slices"
	"strings"
)

// TeamSet names the teams that a change was restricted to, separated by commas. The empty set stands
// for the whole cluster. It is a string, so that the types that contain it stay comparable.
type TeamSet string

// MaxTeamSetBytes limits [Actor.Teams]. It is enough for all teams that a configuration can have.
const MaxTeamSetBytes = 16 << 10

// With returns the set with a team added. The empty name adds nothing.
func (s TeamSet) With(team string) TeamSet {
	switch {
	case s == "":
		return TeamSet(team)
	case team == "" || slices.Contains(strings.Split(string(s), ","), team):
		return s
	}
	return s + "," + TeamSet(team)
}

// Every reports whether f is true for all teams in the set. For the empty set, it returns f("").
func (s TeamSet) Every(f func(team string) bool) bool {
	for team := range strings.SplitSeq(string(s), ",") {
		if !f(team) {
			return false
		}
	}
	return true
}
