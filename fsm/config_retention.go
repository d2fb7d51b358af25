package fsm

import (
	"crypto/sha256"
	"math"

	"tocsin/fsm/model"
)

// MaxConfigVersions is the number of configuration versions that are retained. The 20 newest
// versions are always among them. The other slots go to the versions just before and after the
// latest changes of each file. A team that changes its own file all day therefore cannot push the
// last changes of other files out of the history.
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

// expendableConfig returns the index of the version that is least useful for a rollback. The slice
// must be sorted oldest first, and be longer than recentConfigVersions.
//
// A version is useful if it directly precedes or follows a change of some file. Its age is the
// number of times that the file has changed since then; if several files qualify, the lowest age
// counts. The version with the highest age is chosen, and ties go to the oldest version. The result
// depends only on the retained versions, so a node that starts from a snapshot makes the same
// choice as all other nodes.
func expendableConfig(versions []configRef) int {
	age := make([]int, len(versions))
	for i := range age {
		age[i] = math.MaxInt
	}
	laterChanges := make(map[string]int)
	for i := len(versions) - 1; i > 0; i-- {
		changed := func(name string) {
			age[i], age[i-1] = min(age[i], laterChanges[name]), min(age[i-1], laterChanges[name])
			laterChanges[name]++
		}
		for name, sum := range versions[i].files {
			if versions[i-1].files[name] != sum {
				changed(name)
			}
		}
		for name := range versions[i-1].files {
			if _, exists := versions[i].files[name]; !exists {
				changed(name)
			}
		}
	}
	oldest := 0
	for i := range len(versions) - recentConfigVersions {
		if age[i] > age[oldest] {
			oldest = i
		}
	}
	return oldest
}
