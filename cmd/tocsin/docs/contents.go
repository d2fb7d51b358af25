package docs

import (
	"fmt"
	"slices"
	"strings"
)

// contents is the table of contents: the title of each section, and its topics in reading order.
var contents = []struct{ title, names string }{
	{"Start", "tutorial install kubernetes migrating"},
	{"Operate", "operate config git access sso teams nodes security-nodes backup upgrade capacity monitoring sites forwarding"},
	{"Respond", "on-call web-ui silences rotations buttons phones heartbeats templates"},
	{"Troubleshoot", "doctor runbooks why reload-failed recover failures"},
	{"Reference", "tocsin-yml compatibility flags limits metrics api measured glossary changelog"},
	{"For developers", "architecture invariants style"},
}

// aliases maps other names that readers try to the names of topics.
var aliases = map[string]string{
	"tocsin.yml":       "tocsin-yml",
	"alertmanager.yml": "config",
	"configuration":    "config",
	"secret":           "config",
	"ui":               "web-ui",
	"silence":          "silences",
	"join":             "nodes",
	"restore":          "backup",
	"helm":             "kubernetes",
	"deploy":           "install",
	"compose":          "install",
	"ansible":          "install",
}

// Section is a part of the table of contents.
type Section struct {
	Title  string
	Topics []Topic
}

// Sections returns all topics in reading order.
func Sections() ([]Section, error) {
	topics, err := Topics()
	if err != nil {
		return nil, err
	}
	var sections []Section
	for _, entry := range contents {
		section := Section{Title: entry.title}
		for name := range strings.FieldsSeq(entry.names) {
			i := slices.IndexFunc(topics, func(t Topic) bool { return t.Name == name })
			if i < 0 {
				return nil, fmt.Errorf("table of contents: %q: %w", name, ErrNoTopic)
			}
			section.Topics = append(section.Topics, topics[i])
		}
		sections = append(sections, section)
	}
	return sections, nil
}
