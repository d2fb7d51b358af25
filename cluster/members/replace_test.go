package members

import (
	"testing"

	"tocsin/cluster/consensus"
	"tocsin/fsm/model"
)

func TestReplaced(t *testing.T) {
	voter := func(id model.NodeID, is presence) namesake {
		return namesake{consensus.Server{ID: id, Voter: true}, is}
	}
	other := func(id model.NodeID, is presence) namesake {
		return namesake{consensus.Server{ID: id}, is}
	}
	for name, test := range map[string]struct {
		same []namesake
		want model.NodeID
		wait bool
	}{
		"nobody has its name":               {nil, "", false},
		"it was there before":               {[]namesake{voter("a", gone)}, "a", false},
		"it may still be there":             {[]namesake{voter("a", silent)}, "", true},
		"two machines have one name":        {[]namesake{voter("a", here)}, "", false},
		"three have, and one is down":       {[]namesake{voter("a", gone), voter("b", here)}, "", false},
		"three have, and one may be down":   {[]namesake{voter("a", silent), voter("b", here)}, "", false},
		"one is down, another may be":       {[]namesake{voter("a", gone), voter("b", silent)}, "", true},
		"it was, and came back in vain":     {[]namesake{other("b", gone), voter("a", gone)}, "b", false},
		"which of two it was, nobody knows": {[]namesake{voter("a", gone), voter("b", gone)}, "", false},
	} {
		next, wait := replaced(test.same)
		var got model.NodeID
		if next != nil {
			got = next.ID
		}
		if got != test.want || wait != test.wait {
			t.Errorf("%s: it replaces %q, waits: %v; want %q, %v", name, got, wait, test.want, test.wait)
		}
	}
}
