//go:build linux

package chaos

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"
)

// Record merges results into a file, replacing older results of the same scenario and system. This
// lets a table combine separate runs. It returns all results in the file, in the same order as the
// scenarios in [All].
func Record(path string, newResults []Result) ([]Result, error) {
	var all []Result
	old, err := os.ReadFile(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, err
	default:
		if err := json.Unmarshal(old, &all); err != nil {
			return nil, err
		}
	}
	for _, r := range newResults {
		if r.Err != nil {
			continue // the run has no result
		}
		all = slices.DeleteFunc(all, func(o Result) bool { return o.System == r.System && o.Scenario == r.Scenario })
		all = append(all, r)
	}
	order := map[string]int{}
	for i, sc := range All() {
		order[sc.Name] = i
	}
	all = slices.DeleteFunc(all, func(o Result) bool { _, known := order[o.Scenario]; return !known })
	slices.SortStableFunc(all, func(a, b Result) int { return order[a.Scenario] - order[b.Scenario] })
	data, err := json.MarshalIndent(all, "", " ")
	if err != nil {
		return nil, err
	}
	return all, os.WriteFile(path, data, 0o600)
}
