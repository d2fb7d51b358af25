package fsm

import (
	"crypto/sha256"
	"math"

	"tocsin/fsm/model"
)

// MaxConfigVersions is the number of configuration versions that are retained: the newest
// recentConfigVersions, plus those around the latest changes of each file. A team that applies its
// file all day therefore cannot push the other files' versions out of the history.
const MaxConfigVersions = 100

const recentConfigVersions = 20

// configRef is the part of a retained version that is kept in memory.
type configRef struct {
	rev   uint64
	token model.Token
	// files holds the checksum of each of the version's files.
	files map[string][32]byte
}

func newConfigRef(v *model.ConfigVersion) configRef {
	main := model.ConfigVersion{YAML: v.YAML, Templates: v.Templates}
	files := map[string][32]byte{"main": main.Sum(), "tocsin": sha256.Sum256(v.Tocsin)}
	for _, f := range v.Teams {
		files["teams/"+f.Name] = sha256.Sum256(f.Text)
	}
	return configRef{v.Rev, v.Token, files}
}

// expendableConfig returns the index of the version to delete from kept, which is sorted oldest
// first and is longer than recentConfigVersions.
//
// A version is useful for a rollback if it directly precedes or follows a change of some file. The
// version's age is the number of later changes of that file. The version with the highest age is
// deleted; in a tie, the oldest version is. The result depends only on kept, so a node that starts
// from a snapshot makes the same choice as all other nodes.
func expendableConfig(kept []configRef) int {
	age := make([]int, len(kept))
	for i := range age {
		age[i] = math.MaxInt
	}
	laterChanges := make(map[string]int)
	for i := len(kept) - 1; i > 0; i-- {
		changed := func(name string) {
			age[i], age[i-1] = min(age[i], laterChanges[name]), min(age[i-1], laterChanges[name])
			laterChanges[name]++
		}
		for name, sum := range kept[i].files {
			if kept[i-1].files[name] != sum {
				changed(name)
			}
		}
		for name := range kept[i-1].files {
			if _, exists := kept[i].files[name]; !exists {
				changed(name)
			}
		}
	}
	oldest := 0
	for i := range len(kept) - recentConfigVersions {
		if age[i] > age[oldest] {
			oldest = i
		}
	}
	return oldest
}
