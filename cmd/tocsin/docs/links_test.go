package docs

import (
	"bytes"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/yuin/goldmark/ast"
)

const topicsDir = "cmd/tocsin/docs"

var repository = os.DirFS("../../..")

// walkTextFiles calls visit for every text file of the repository.
func walkTextFiles(t *testing.T, visit func(file string, text []byte)) {
	t.Helper()
	err := fs.WalkDir(repository, ".", func(file string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && slices.Contains([]string{".git", "bin", "dist"}, file) {
			return fs.SkipDir
		}
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := fs.ReadFile(repository, file)
		if err == nil && !bytes.Contains(text, []byte{0}) {
			visit(file, text)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

func isTopicFile(file string) bool {
	matches, _ := path.Match(topicsDir+"/[a-z]*.md", file)
	return matches
}

func hasAnchor(markdown []byte, anchor string) bool {
	page, _ := renderHTML(markdown)
	return strings.Contains(string(page), ` id="`+anchor+`"`)
}

// TestLinks checks the links of every Markdown file in the repository, apart from test data.
func TestLinks(t *testing.T) {
	walkTextFiles(t, func(file string, source []byte) {
		if path.Ext(file) != ".md" || strings.Contains(file, "testdata/") {
			return
		}
		for _, n := range descendants(parse(source)) {
			switch n := n.(type) {
			case *ast.Link:
				checkLink(t, file, string(n.Destination))
			case *ast.Image:
				checkLink(t, file, string(n.Destination))
			case *ast.RawHTML, *ast.HTMLBlock:
				if isTopicFile(file) {
					t.Errorf("%s: the web UI omits the HTML in %q; use a code span", file, plainText(n.Parent(), source))
				}
			}
		}
	})
}

func checkLink(t *testing.T, file, link string) {
	t.Helper()
	if strings.Contains(link, "://") {
		return
	}
	name, anchor, _ := strings.Cut(link, "#")
	target := file
	if name != "" {
		target = path.Join(path.Dir(file), name)
	}
	if _, err := fs.Stat(repository, target); err != nil || isTopicFile(file) && !isTopicFile(target) {
		t.Errorf("%s: the link %s leads to no file, or from a topic to something else", file, link)
	} else if text, _ := fs.ReadFile(repository, target); anchor != "" && !hasAnchor(text, anchor) {
		t.Errorf("%s: the link %s leads to no heading", file, link)
	}
}

// citations are the ways to cite a topic other than by a Markdown link. Each pattern captures the
// topic's name, and may capture a heading or its anchor.
var citations = []struct {
	kind    string
	pattern *regexp.Regexp
	// notInTests is set if tests cite missing topics on purpose.
	notInTests bool
}{
	{"command", regexp.MustCompile(`(?:"(?P<heading>[A-Z][^"\\]+)\\?" in .?)?tocsin help (?P<name>[a-z][a-z0-9-]*)`), false},
	{"path", regexp.MustCompile(`(?:"(?P<heading>[A-Z][^"]+)" in cmd/)?tocsin/docs/(?P<name>[a-z][a-z0-9-]*)\.md`), false},
	{"web UI link", regexp.MustCompile("[\"'`}][./]*docs/(?P<name>[a-z][a-z0-9-]*)(?:#(?P<anchor>[^\"'`]+))?[\"'`]"), true},
}

// lineBreak matches the break in a wrapped sentence, comment or Go string.
var lineBreak = regexp.MustCompile(`(?: ?" ?\+\n\s*" ?|\n[ \t]*(?://|#)? *)`)

// TestCitedTopics checks that every topic and heading that the repository cites exists: in messages,
// comments, alert rules, deployment files and the web UI. Package doctor tests its own table of topics.
func TestCitedTopics(t *testing.T) {
	found := map[string]bool{}
	walkTextFiles(t, func(file string, source []byte) {
		if !bytes.Contains(source, []byte("help")) && !bytes.Contains(source, []byte("docs/")) {
			return
		}
		text := lineBreak.ReplaceAllString(string(source), " ")
		for _, c := range citations {
			if c.notInTests && strings.HasSuffix(file, "_test.go") {
				continue
			}
			for _, m := range c.pattern.FindAllStringSubmatch(text, -1) {
				found[c.kind] = true
				parts := map[string]string{}
				for i, name := range c.pattern.SubexpNames() {
					parts[name] = m[i]
				}
				anchor := parts["anchor"] + headingAnchor(parts["heading"])
				if topic, err := Find(parts["name"]); err != nil {
					t.Errorf("%s: %s: %v", file, c.kind, err)
				} else if anchor != "" && !hasAnchor([]byte(topic.Text), anchor) {
					t.Errorf("%s: %s: the topic %s has no heading #%s", file, c.kind, topic.Name, anchor)
				}
			}
		}
	})
	for _, c := range citations {
		if !found[c.kind] {
			t.Errorf("no file cites a topic by a %s; is the pattern out of date?", c.kind)
		}
	}
}
