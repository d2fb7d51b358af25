package docs

import (
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"strings"
)

// topicFiles holds the topics, whose names are lowercase. That leaves out README.md.
//
//go:embed [a-z]*.md
var topicFiles embed.FS

// ErrNoTopic is returned by Find for an unknown name. It wraps fs.ErrNotExist.
var ErrNoTopic = fmt.Errorf("no such topic: %w", fs.ErrNotExist)

var errNoTitle = errors.New(`a topic must begin with "# " and its title`)

// Topic is a help topic.
type Topic struct {
	// Name is the file name without ".md".
	Name string
	// Title is the first line without "# ".
	Title string
	// Text is the whole file, in Markdown.
	Text string
}

// Topics returns all topics, sorted by name.
func Topics() ([]Topic, error) { return readTopics(topicFiles) }

// Find returns the topic with the given name or alias, or with the runbook of that alerting rule. It
// ignores case and a ".md" suffix. The error wraps ErrNoTopic if there is none.
func Find(name string) (Topic, error) {
	topics, err := Topics()
	if err != nil {
		return Topic{}, err
	}
	wanted := strings.TrimSuffix(strings.ToLower(name), ".md")
	for _, candidate := range []string{wanted, aliases[wanted]} {
		for _, t := range topics {
			if t.Name == candidate {
				return t, nil
			}
		}
	}
	// Somebody who is paged by one of Tocsin's rules has only its name.
	for _, t := range topics {
		if t.Name == "runbooks" && strings.Contains(strings.ToLower(t.Text), "`"+wanted+"`") {
			return t, nil
		}
	}
	return Topic{}, fmt.Errorf("%q: %w", name, ErrNoTopic)
}

func readTopics(files fs.FS) ([]Topic, error) {
	names, err := fs.Glob(files, "*.md")
	if err != nil {
		return nil, fmt.Errorf("list help topics: %w", err)
	}
	var topics []Topic
	for _, name := range names {
		text, err := fs.ReadFile(files, name)
		if err != nil {
			return nil, fmt.Errorf("read help topic: %w", err)
		}
		first, _, _ := strings.Cut(string(text), "\n")
		title, ok := strings.CutPrefix(strings.TrimSpace(first), "# ")
		if !ok || title == "" {
			return nil, fmt.Errorf("%s: %w", name, errNoTitle)
		}
		topics = append(topics, Topic{Name: strings.TrimSuffix(name, ".md"), Title: title, Text: string(text)})
	}
	return topics, nil
}
