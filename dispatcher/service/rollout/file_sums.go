package rollout

import (
	"fmt"

	lru "github.com/hashicorp/golang-lru/v2"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// ReportFiles describes the files on this node's disk, so that other members can compare theirs. The checksums ignore
// comments and layout. It returns the zero value if the files cannot be read.
func ReportFiles(files config.Paths, marks MarkStore) model.MemberFiles {
	onDisk, err := files.Bundle()
	if err != nil {
		return model.MemberFiles{}
	}
	report := model.MemberFiles{ConfigFileSums: settingsSums(onDisk)}
	for _, name := range []string{config.MainFile, config.ExtensionsFile} {
		if mark, err := marks.ConfigFileMark(name); err == nil && mark.Matched { // observe logs the error
			report.LastMatched = append(report.LastMatched, mark.Upstream)
		}
	}
	return report
}

// sumsOf returns separate checksums for the main file and the tocsin.yml of v.
func sumsOf(v *model.ConfigVersion) model.ConfigFileSums {
	sums := model.ConfigFileSums{Main: (&model.ConfigVersion{YAML: v.YAML, Templates: v.Templates}).Sum()}
	if v.Tocsin != nil {
		sums.Tocsin = (&model.ConfigVersion{Tocsin: v.Tocsin}).Sum()
	}
	return sums
}

// maxSettingsSums leaves room for the active version, the files on disk, and their predecessors.
const maxSettingsSums = 16

// knownSettingsSums caches settingsSums by the result of sumsOf, so that unchanged files are not parsed again.
var knownSettingsSums, _ = lru.New[model.ConfigFileSums, model.ConfigFileSums](maxSettingsSums) // fails only for a size below 1

// settingsSums is like sumsOf, but ignores comments and layout, because configuration management often writes the host
// name or the time into a comment.
func settingsSums(v *model.ConfigVersion) model.ConfigFileSums {
	exact := sumsOf(v)
	sums, ok := knownSettingsSums.Get(exact)
	if !ok {
		sums = sumsOf(&model.ConfigVersion{YAML: settingsOf(v.YAML), Templates: v.Templates, Tocsin: settingsOf(v.Tocsin)})
		knownSettingsSums.Add(exact, sums)
	}
	return sums
}

// settingsOf returns text without comments and layout, text itself if it is not YAML, or nil for an empty document.
func settingsOf(text []byte) []byte {
	var root yaml.Node
	if yaml.Unmarshal(text, &root) != nil {
		return text
	}
	return appendNodes(nil, root.Content)
}

// appendNodes appends a line for each of the nodes and their descendants. Aliases are not expanded.
func appendNodes(out []byte, nodes []*yaml.Node) []byte {
	for _, n := range nodes {
		out = fmt.Appendf(out, "%s %q %q %d\n", n.ShortTag(), n.Anchor, n.Value, len(n.Content))
		out = appendNodes(out, n.Content)
	}
	return out
}
