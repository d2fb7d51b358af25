package rollout

import (
	"slices"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// LastChanges returns, for each of the named files, the latest version up to v that changed it. It omits a file whose
// last change is older than the history. With an error, it returns what it has found so far.
func LastChanges(versions Versions, v *model.ConfigVersion, files []string) (map[string]*model.ConfigVersion, error) {
	last := make(map[string]*model.ConfigVersion)
	for v.Rev > 0 && len(last) < len(files) {
		previous := new(model.ConfigVersion)
		if v.Rev > 1 {
			stored, retained, err := versions.Version(v.Rev - 1)
			if err != nil || !retained {
				return last, err
			}
			previous = stored
		}
		for _, name := range config.ChangedFiles(previous, v) {
			if last[name] == nil && slices.Contains(files, name) {
				last[name] = v
			}
		}
		v = previous
	}
	return last, nil
}
