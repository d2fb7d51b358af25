package dev

import (
	"io"
	"slices"
	"strings"
	"testing"
)

func TestFooterStaysBelowTheOutput(t *testing.T) {
	var terminal strings.Builder
	s := &screen{out: &terminal, terminal: &terminal}
	s.setFooter("commands\nkeys")
	s.print("notification\n")
	if _, err := io.WriteString(&logWriter{s, &terminal}, "log\n"); err != nil {
		t.Fatal(err)
	}
	s.setFooter("")
	s.print("stopping\n")
	const footer = beginFooter + "commands\nkeys" + endFooter + eraseLine + cursorUp + eraseLine
	if want := footer + "notification\n" + footer + "log\n" + footer + "stopping\n"; terminal.String() != want {
		t.Errorf("printed %q, want %q", terminal.String(), want)
	}
}

func TestFirstScreenFits80By24(t *testing.T) {
	const dir = "/tmp/tocsin-dev-1234567890"
	nodes, err := newNodes(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	d := &demo{opts: Options{Program: "./bin/tocsin", Keys: strings.NewReader("")}, screen: &screen{out: &out}, nodes: nodes, config: dir + "/alertmanager.yml"}
	d.screen.print("Three Tocsin nodes formed a cluster.\n" + d.introduction())
	d.startIncident()
	out.WriteString(d.footer())
	lines := strings.Split(out.String(), "\n")
	if len(lines) > 24 || slices.ContainsFunc(lines, func(line string) bool { return len(line) > screenWidth }) {
		t.Errorf("the screen has more than 24 rows or 80 columns:\n%s", &out)
	}
}
