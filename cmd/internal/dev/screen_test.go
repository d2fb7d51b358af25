package dev

import (
	"io"
	"strings"
	"testing"
)

func TestFooterStaysBelowTheOutput(t *testing.T) {
	var terminal strings.Builder
	s := &screen{out: &terminal, terminal: &terminal}
	s.setFooter("keys")
	s.print("notification\n")
	if _, err := io.WriteString(&logWriter{s, &terminal}, "log\n"); err != nil {
		t.Fatal(err)
	}
	s.setFooter("")
	s.print("stopping\n")
	const footer = beginFooter + "keys" + endFooter + eraseLine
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
	d := &demo{opts: Options{Program: "./bin/tocsin"}, screen: &screen{out: &out}, nodes: nodes, config: dir + "/alertmanager.yml"}
	d.screen.print("Three Tocsin nodes formed a cluster.\n" + d.helpText())
	d.startIncident()
	rows := 1 // the footer
	for line := range strings.Lines(out.String()) {
		rows += (len(line) + 79) / 80
	}
	if rows > 24 || len(keysHelp) > 80 {
		t.Errorf("the screen has %d rows and a footer of %d columns:\n%s", rows, len(keysHelp), &out)
	}
}
