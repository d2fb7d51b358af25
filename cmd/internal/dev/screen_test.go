package dev

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"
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

func TestFirstMinuteFitsTheScreen(t *testing.T) {
	const dir = "/tmp/tocsin-dev-1234567890"
	nodes, err := newNodes(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	d := &demo{opts: Options{Program: "./bin/tocsin", Keys: strings.NewReader("")}, screen: &screen{out: &out}, nodes: nodes, config: dir + "/alertmanager.yml"}
	d.screen.print("Three Tocsin nodes formed a cluster.\n" + d.introduction())
	d.startIncident()
	checkSize(t, out.String()+d.footer(), 24)

	// The alerts of a rule that start together share a notification. One more is for the escalation.
	began := time.Now()
	notifications := map[string]bool{"escalation": true}
	for _, a := range incidentAlerts(began, began.Add(time.Minute)) {
		notifications[a.Labels["alertname"]+a.StartsAt.String()] = true
	}
	m := webhookMessage{Where: "db1"}
	checkSize(t, out.String()+strings.Repeat(m.format(began, "node1"), len(notifications))+d.footer(), 50)
}

func TestAdviceAfterKillFitsOneLine(t *testing.T) {
	for _, running := range [][]string{nil, {"node2"}, {"node2", "node3"}} {
		checkSize(t, "Killed node1. "+whatToWatch(running), 1)
	}
}

func checkSize(t *testing.T, text string, rows int) {
	t.Helper()
	lines := strings.Split(text, "\n")
	if len(lines) > rows || slices.ContainsFunc(lines, func(line string) bool { return len(line) > screenWidth }) {
		t.Errorf("the text has more than %d rows or %d columns:\n%s", rows, screenWidth, text)
	}
}
