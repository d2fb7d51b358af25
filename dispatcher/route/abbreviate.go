package route

import (
	"fmt"

	"tocsin/dispatcher/alert"
)

const (
	// maxGroupBytes is the size above which a group's labels are abbreviated. They are part of
	// the group's key, which every delivery repeats and which has to fit into a claim.
	maxGroupBytes = 32 << 10
	// An abbreviation keeps at most keptLabels labels, of at most keptBytes each.
	keptLabels, keptBytes = 32, 256
	// digestLabel has the hash of all labels of an abbreviated group.
	digestLabel = "tocsin_group"
)

// abbreviate returns the labels of a group, or if they are too large, the first short ones and
// a digest. Different labels have different abbreviations.
func abbreviate(group alert.Labels) alert.Labels {
	if group.Size() <= maxGroupBytes {
		return group
	}
	kept := make(map[string]string)
	for name, value := range group.All() {
		if len(kept) < keptLabels && len(name)+len(value) <= keptBytes {
			kept[name] = value
		}
	}
	kept[digestLabel] = fmt.Sprintf("%016x", uint64(group.Hash()))
	return alert.NewLabels(kept)
}
