package docs

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// topicName matches names that are easy to type.
var topicName = regexp.MustCompile(`^[a-z][a-z0-9-]*$`)

// TestTopics checks that every Markdown file but the index is a well-formed topic that Find returns.
func TestTopics(t *testing.T) {
	files, err := filepath.Glob("*.md")
	if err != nil {
		t.Fatal(err)
	}
	files = slices.DeleteFunc(files, func(file string) bool { return file == indexFile })
	topics, err := Topics()
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 || len(topics) != len(files) {
		t.Errorf("got %d topics for %d files", len(topics), len(files))
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := strings.TrimSuffix(file, ".md")
		topic, err := Find(name)
		if err != nil || topic.Text != string(text) || topic.Name != name {
			t.Errorf("%s is not found as %q: %v", file, name, err)
		}
		if !topicName.MatchString(name) {
			t.Errorf("%s: the name must be lowercase letters, digits and dashes", file)
		}
		if len(topic.Title) < 3 || len(topic.Title) > 72 {
			t.Errorf("%s: the title %q must have 3 to 72 characters", file, topic.Title)
		}
		if strings.ContainsAny(topic.Text, "\r\t") {
			t.Errorf("%s has tabs or carriage returns, which terminals render inconsistently", file)
		}
	}
}

func TestFind(t *testing.T) {
	for _, name := range []string{"OPERATE", "operate.md", "operate"} {
		if topic, err := Find(name); err != nil || topic.Name != "operate" {
			t.Errorf("%s: %q, %v; want the topic operate", name, topic.Name, err)
		}
	}
	for alias, want := range aliases {
		if topic, err := Find(alias); err != nil || topic.Name != want {
			t.Errorf("the alias %s: %q, %v; want the topic %s", alias, topic.Name, err, want)
		}
	}
	for _, name := range []string{"", "nothing", "../doc", "docs.go", indexFile} {
		if _, err := Find(name); !errors.Is(err, ErrNoTopic) {
			t.Errorf("%q: %v, want ErrNoTopic", name, err)
		}
	}
}

func TestTopicWithoutTitle(t *testing.T) {
	for _, text := range []string{"", "no title\n", "#\n", "#title\n", "\n# late\n"} {
		files := fstest.MapFS{"a.md": {Data: []byte(text)}}
		if _, err := readTopics(files); !errors.Is(err, errNoTitle) {
			t.Errorf("%q: %v, want errNoTitle", text, err)
		}
	}
}

func TestContentsListEveryTopicOnce(t *testing.T) {
	topics, err := Topics()
	if err != nil {
		t.Fatal(err)
	}
	sections, err := Sections()
	if err != nil {
		t.Fatal(err)
	}
	listed := make(map[string]int)
	for _, s := range sections {
		for _, topic := range s.Topics {
			listed[topic.Name]++
		}
	}
	for _, topic := range topics {
		if n := listed[topic.Name]; n != 1 {
			t.Errorf("contents.go lists %s %d times, want once", topic.Name, n)
		}
	}
}
