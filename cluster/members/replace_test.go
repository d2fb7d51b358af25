package members

import (
	"testing"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

func TestReplaced(t *testing.T) {
	voter := func(id model.NodeID, is presence) sameNameMember {
		return sameNameMember{consensus.Server{ID: id, Voter: true}, is}
	}
	other := func(id model.NodeID, is presence) sameNameMember {
		return sameNameMember{consensus.Server{ID: id}, is}
	}
	for name, test := range map[string]struct {
		same []sameNameMember
		want model.NodeID
		wait bool
	}{
		"nobody has its name":               {nil, "", false},
		"it was there before":               {[]sameNameMember{voter("a", presenceDead)}, "a", false},
		"it may still be there":             {[]sameNameMember{voter("a", presenceUnreachable)}, "", true},
		"two machines have one name":        {[]sameNameMember{voter("a", presenceAlive)}, "", false},
		"three have, and one is down":       {[]sameNameMember{voter("a", presenceDead), voter("b", presenceAlive)}, "", false},
		"three have, and one may be down":   {[]sameNameMember{voter("a", presenceUnreachable), voter("b", presenceAlive)}, "", false},
		"one is down, another may be":       {[]sameNameMember{voter("a", presenceDead), voter("b", presenceUnreachable)}, "", true},
		"it was, and came back in vain":     {[]sameNameMember{other("b", presenceDead), voter("a", presenceDead)}, "b", false},
		"which of two it was, nobody knows": {[]sameNameMember{voter("a", presenceDead), voter("b", presenceDead)}, "", false},
	} {
		next, wait := chooseReplaced(test.same)
		var got model.NodeID
		if next != nil {
			got = next.ID
		}
		if got != test.want || wait != test.wait {
			t.Errorf("%s: it replaces %q, waits: %v; want %q, %v", name, got, wait, test.want, test.wait)
		}
	}
}
