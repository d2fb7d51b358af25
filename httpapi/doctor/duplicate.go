package doctor

import (
	"cmp"
	"fmt"

	"tocsin/fsm/model"
)

// DescribeDuplicate returns the finding and the fix for two processes that use the same node ID.
func Duplicate(d model.DuplicateNode) (finding, fix string) {
	return fmt.Sprintf("node %s runs at %s, and a process at %s has used the same node ID in the last five minutes",
			cmp.Or(d.Name, string(d.ID)), d.Address, d.OtherAddress),
		"stop the node whose data directory is a copy, and start it with an empty one"
}

func duplicates(f *found, n *Facts) {
	for _, d := range n.DuplicateNodes {
		finding, fix := Duplicate(d)
		f.fail(CheckMember, n.label(), finding, fix)
	}
}
