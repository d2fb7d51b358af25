package route

import (
	"fmt"

	"tocsin/dispatcher/alert"
)

const (
	// maxGroupBytes is the size above which a group's labels are abbreviated. The labels are part
	// of the group key. Every delivery repeats that key, and it must fit in a claim.
	maxGroupBytes = 32 << 10
	// An abbreviation keeps at most maxKeptLabels labels, of at most maxKeptBytes each.
	maxKeptLabels, maxKeptBytes = 32, 256
	// digestLabel holds the hash of all labels of an abbreviated group.
	digestLabel = "tocsin_group"
)

// abbreviate shortens group labels that exceed maxGroupBytes, and returns others unchanged. It
// keeps the first few short labels and adds a hash of all of them, so that different groups remain
// distinct.
func abbreviate(group alert.Labels) alert.Labels {
	if group.Size() <= maxGroupBytes {
		return group
	}
	kept := make(map[string]string)
	for name, value := range group.All() {
		if len(kept) < maxKeptLabels && len(name)+len(value) <= maxKeptBytes {
			kept[name] = value
		}
	}
	kept[digestLabel] = fmt.Sprintf("%016x", uint64(group.Hash()))
	return alert.NewLabels(kept)
}
