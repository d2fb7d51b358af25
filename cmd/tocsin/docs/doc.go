// Package docs embeds the material that Tocsin ships for operators.
//
// Each Markdown file in this directory is a topic of `tocsin help`. The file name is the topic's
// name, and the first line is its title. Adding a file needs no code change.
//
// The alerting rules and the dashboard are embedded too, so that they always match the metrics of
// the binary.
package docs
