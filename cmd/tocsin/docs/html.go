package docs

import (
	"fmt"
	"html/template"
	"regexp"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// HTML renders the topic called name, or the table of contents if name is empty. Its links expect
// the table of contents at docs, and topics at docs/NAME. The error wraps ErrNoTopic if there is no
// such topic.
func HTML(name string) (title string, body template.HTML, err error) {
	var topic Topic
	if name == "" {
		topic, err = contentsTopic("docs/")
	} else {
		topic, err = Find(name)
	}
	if err != nil {
		return "", "", err
	}
	body, err = renderHTML([]byte(topic.Text))
	return topic.Title, body, err
}

// contentsTopic returns the table of contents. dir is the prefix of its links to the topics.
func contentsTopic(dir string) (Topic, error) {
	sections, err := Sections()
	var b strings.Builder
	b.WriteString("# Documentation\n\nTo read a topic in a terminal, run `tocsin help TOPIC`.\n")
	for _, s := range sections {
		fmt.Fprintf(&b, "\n## %s\n\n", s.Title)
		for _, t := range s.Topics {
			fmt.Fprintf(&b, "- [%s](%s%s.md) `%s`\n", t.Title, dir, t.Name, t.Name)
		}
	}
	return Topic{Title: "Documentation", Text: b.String()}, err
}

var (
	helpCommand = regexp.MustCompile(`^tocsin help ([a-z][a-z0-9-]*)$`)
	notInAnchor = regexp.MustCompile(`[^\pL\pN _-]`)
)

// headingAnchor follows GitHub's rules, so that the same links work in the repository.
func headingAnchor(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

func renderHTML(source []byte) (template.HTML, error) {
	doc, anchors := parse(source), map[string]int{}
	for _, n := range descendants(doc) {
		switch n := n.(type) {
		case *ast.Heading:
			id := headingAnchor(plainText(n, source))
			anchors[id]++
			if anchors[id] > 1 {
				id = fmt.Sprintf("%s-%d", id, anchors[id]-1)
			}
			n.SetAttributeString("id", []byte(id))
			link := newLink("#" + id)
			for n.HasChildren() {
				link.AppendChild(link, n.FirstChild())
			}
			n.AppendChild(n, link)
		case *ast.Link:
			n.Destination = topicLink.ReplaceAll(n.Destination, []byte("$1$2"))
		case *ast.CodeSpan:
			if m := helpCommand.FindStringSubmatch(plainText(n, source)); m != nil && n.Parent().Kind() != ast.KindLink {
				link := newLink(m[1])
				n.Parent().ReplaceChild(n.Parent(), n, link)
				link.AppendChild(link, n)
			}
		}
	}
	var b strings.Builder
	if err := newMarkdown().Renderer().Render(&b, source, doc); err != nil {
		return "", fmt.Errorf("render help topic: %w", err)
	}
	// Wide blocks scroll, and need the focus to do so by keyboard. Text is escaped, so only tags match.
	scrollable := strings.NewReplacer("<pre>", `<pre tabindex="0">`,
		"<table>", `<div class="scroll" tabindex="0"><table>`, "</table>", "</table></div>")
	return template.HTML(scrollable.Replace(b.String())), nil
}

func newLink(destination string) *ast.Link {
	link := ast.NewLink()
	link.Destination = []byte(destination)
	return link
}
