package docs

import (
	"fmt"
	"slices"
	"strings"
)

// contents is the table of contents: the title of each section, and its topics in reading order.
var contents = []struct{ title, names string }{
	{"Everyday", "tutorial operate on-call silences why doctor"},
	{"Migrate and deploy", "shadow migrating kubernetes compose-ansible two-sites three-sites forwarding federation"},
	{"Notify and respond", "rotations escalation buttons phones templates heartbeats maintenance web-ui"},
	{"Administer", "monitoring git config config-tests secrets teams access sso nodes security-nodes"},
	{"Troubleshoot", "not-notified notified-twice reload-failed cannot-join recover divergence"},
	{"Reference", "tocsin-yml flags limits api metrics failures rare-failures compatibility glossary changelog"},
	{"For developers", "architecture invariants measured style"},
}

// aliases maps other names that readers try to the names of topics.
var aliases = map[string]string{
	"tocsin.yml":       "tocsin-yml",
	"alertmanager.yml": "operate",
	"configuration":    "operate",
	"ui":               "web-ui",
	"silence":          "silences",
	"join":             "nodes",
	"install":          "operate",
	"deploy":           "operate",
	"upgrade":          "operate",
	"backup":           "operate",
	"restore":          "operate",
	"secret":           "secrets",
	"capacity":         "operate",
	"helm":             "kubernetes",
	"compose":          "compose-ansible",
	"ansible":          "compose-ansible",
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
