package members

import (
	"testing"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

func TestChooseReplaced(t *testing.T) {
	voter := func(id model.NodeID, p presence) sameNameMember {
		return sameNameMember{consensus.Server{ID: id, Voter: true}, p}
	}
	nonVoter := func(id model.NodeID, p presence) sameNameMember {
		return sameNameMember{consensus.Server{ID: id}, p}
	}
	for name, test := range map[string]struct {
		same []sameNameMember
		want model.NodeID
		wait bool
	}{
		"no member has the same name":        {nil, "", false},
		"one dead voter":                     {[]sameNameMember{voter("a", presenceDead)}, "a", false},
		"one unreachable voter":              {[]sameNameMember{voter("a", presenceUnreachable)}, "", true},
		"one live voter":                     {[]sameNameMember{voter("a", presenceAlive)}, "", false},
		"one dead and one live voter":        {[]sameNameMember{voter("a", presenceDead), voter("b", presenceAlive)}, "", false},
		"one unreachable and one live voter": {[]sameNameMember{voter("a", presenceUnreachable), voter("b", presenceAlive)}, "", false},
		"one dead and one unreachable voter": {[]sameNameMember{voter("a", presenceDead), voter("b", presenceUnreachable)}, "", true},
		"a dead non-voter is replaced first": {[]sameNameMember{nonVoter("b", presenceDead), voter("a", presenceDead)}, "b", false},
		"two dead voters are ambiguous":      {[]sameNameMember{voter("a", presenceDead), voter("b", presenceDead)}, "", false},
	} {
		next, wait := chooseReplaced(test.same)
		var got model.NodeID
		if next != nil {
			got = next.ID
		}
		if got != test.want || wait != test.wait {
			t.Errorf("%s: got %q, wait %v; want %q, %v", name, got, wait, test.want, test.wait)
		}
	}
}
