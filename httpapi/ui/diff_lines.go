package ui

import (
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"tocsin/dispatcher/text/wording"
)

// diffLine is a line of a diff or a file. Class is "add", "del", "gap" or empty. Text is never truncated,
// because a change can be at its end.
type diffLine struct{ Class, Text string }

func newDiffLine(class, text string) diffLine {
	return diffLine{class, wording.StripControls(strings.TrimSuffix(text, "\n"))}
}

// hunkPattern matches the header of a hunk, with its numbers of old and new lines.
var hunkPattern = regexp.MustCompile(`^@@ -\d+,(\d+) \+\d+,(\d+) @@`)

// parseDiff splits a unified diff into lines. It counts the lines of each hunk, because a changed line can
// look like a header.
func parseDiff(text string) (lines []diffLine) {
	remaining := 0 // an unchanged line counts twice
	for line := range strings.Lines(text) {
		switch {
		case remaining == 0 || line[0] == '\\':
			if m := hunkPattern.FindStringSubmatch(line); m != nil {
				removed, _ := strconv.Atoi(m[1])
				added, _ := strconv.Atoi(m[2])
				remaining = removed + added
			}
			if line != "--- /dev/null\n" && line != "+++ /dev/null\n" {
				lines = append(lines, newDiffLine("gap", line))
			}
		case line[0] == '+':
			lines = append(lines, newDiffLine("add", line[1:]))
			remaining--
		case line[0] == '-':
			lines = append(lines, newDiffLine("del", line[1:]))
			remaining--
		default:
			lines = append(lines, newDiffLine("", line[1:]))
			remaining -= 2
		}
	}
	return lines
}

// fileLines returns the lines of the files, each file after its name.
func fileLines(files map[string]string) (lines []diffLine) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		lines = append(lines, newDiffLine("gap", name))
		for line := range strings.Lines(files[name]) {
			lines = append(lines, newDiffLine("", line))
		}
	}
	return lines
}
