package cli

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/charmbracelet/x/ansi"

	"tocsin/dispatcher/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

// fakeTop is a node that answers what the test says.
type fakeTop struct {
	groups []client.AlertGroup
	err    error
	put    client.Silence
	acks   []apitypes.Ack
	asked  []string
}

func (f *fakeTop) Acks(context.Context) ([]apitypes.Ack, error) { return f.acks, f.err }

func (f *fakeTop) AddAck(_ context.Context, n apitypes.CreateAckRequest) (apitypes.Ack, error) {
	a := apitypes.Ack{By: "ann", Firing: 1, Until: model.At(topNow.Add(time.Hour)), Alerts: []apitypes.AckedAlert{{Fingerprint: "Slow"}}}
	f.asked, f.acks = n.Matchers, []apitypes.Ack{a}
	return a, f.err
}

func (f *fakeTop) Why(_ context.Context, filter []string) (timeline.Answer, error) {
	f.asked = filter
	return timeline.Answer{Nothing: []string{"one", "two", "three", "four", "five", "six", "seven", "eight"}}, f.err
}

func (f *fakeTop) Groups(context.Context, string, []string) ([]client.AlertGroup, error) {
	return f.groups, f.err
}

func (f *fakeTop) PutSilence(_ context.Context, s client.Silence) (string, error) {
	f.put = s
	return "id", f.err
}

func (f *fakeTop) Address() string { return "http://node1:9093" }

var topNow = time.Date(2026, 11, 21, 2, 0, 0, 0, time.UTC)

func topGroup(name, severity, state string, age time.Duration) client.AlertGroup {
	labels := map[string]string{"alertname": name, "severity": severity}
	return client.AlertGroup{
		Labels: map[string]string{"alertname": name}, Receiver: client.Receiver{Name: "shop"},
		Alerts: []client.Alert{{
			Labels: labels, Fingerprint: name, Annotations: map[string]string{"summary": name + " is\x1b[2J wrong"},
			StartsAt: topNow.Add(-age), Status: client.AlertStatus{State: state, SilencedBy: []string{"s"}},
		}},
	}
}

// screen drives the list as Bubble Tea does, and has what it shows without colours.
type screen struct {
	t    *testing.T
	list *topModel
}

func newScreen(t *testing.T, node topClient) *screen {
	t.Helper()
	r := &remote{con: &console{now: func() time.Time { return topNow }}}
	r.con.width = 100
	s := &screen{t, newTopModel(t.Context(), node, r)}
	s.list.height = 8
	s.do(s.list.Init())
	return s
}

// do runs what the list asks for, but waits for no tick.
func (s *screen) do(cmd tea.Cmd) {
	if cmd == nil {
		return
	}
	if msg := cmd(); msg != nil {
		s.list.Update(msg)
	}
}

func (s *screen) keys(keys ...string) {
	for _, k := range keys {
		key := tea.KeyPressMsg{Text: k}
		switch k {
		case "enter":
			key = tea.KeyPressMsg{Code: tea.KeyEnter}
		case "esc":
			key = tea.KeyPressMsg{Code: tea.KeyEscape}
		case "backspace":
			key = tea.KeyPressMsg{Code: tea.KeyBackspace}
		default:
			key.Code = []rune(k)[0]
		}
		_, cmd := s.list.Update(key)
		s.do(cmd)
	}
}

func (s *screen) lines() []string {
	s.t.Helper()
	lines := strings.Split(s.list.View().Content, "\n")
	if len(lines) != s.list.height {
		s.t.Errorf("%d lines on a screen of %d", len(lines), s.list.height)
	}
	for i := range lines {
		lines[i] = strings.TrimRight(ansi.Strip(lines[i]), " ")
		if ansi.StringWidth(lines[i]) > s.list.width {
			s.t.Errorf("a line is too long: %s", lines[i])
		}
	}
	return lines
}

func (s *screen) shows(line int, part string) {
	s.t.Helper()
	if got := s.lines()[line]; !strings.Contains(got, part) {
		s.t.Errorf("line %d is %q, want %q in it", line, got, part)
	}
}

func someGroups() []client.AlertGroup {
	return []client.AlertGroup{
		topGroup("Slow", "warning", "active", 3*time.Minute),
		topGroup("Quiet", "critical", stateSuppressed, time.Minute),
		topGroup("DiskFull", "critical", "active", 2*time.Hour),
	}
}

func TestTopShowsTheWorstFirst(t *testing.T) {
	s := newScreen(t, &fakeTop{groups: someGroups()})
	s.shows(0, "1 critical · 1 warning · 1 silenced · http://node1:9093")
	s.shows(1, "critical   2h  DiskFull is [2J wrong → shop  alertname=DiskFull")
	s.shows(2, "warning    3m  Slow")
	s.shows(3, "Quiet is [2J wrong [silenced]")
	s.shows(7, "q quit")
}

func TestTopFilters(t *testing.T) {
	s := newScreen(t, &fakeTop{groups: someGroups()})
	s.keys("/", "s", "L", "o", "x")
	s.shows(1, "")
	s.keys("backspace", "enter")
	s.shows(0, `1 of 3 groups match "sLo"`)
	s.shows(1, "Slow")
	s.keys("esc")
	s.shows(1, "DiskFull")
	if s.list.shown[s.list.selected].lead.Labels["alertname"] != "Slow" {
		t.Error("the chosen group is another one after the filter")
	}
}

func TestTopSilences(t *testing.T) {
	node := &fakeTop{groups: someGroups()}
	s := newScreen(t, node)
	s.keys("j", "s")
	s.shows(7, "Silence alertname=Slow for: 2h")
	s.keys("backspace", "backspace", "3", "0", "m", "enter")
	s.shows(7, "for 30m. Reason:")
	s.keys("o", "k", "enter")
	s.shows(7, "Silenced alertname=Slow until 02:30 UTC")
	if got := formatMatchers(node.put.Matchers); got != `alertname="Slow"` || node.put.Comment != "ok" || node.put.EndsAt.Sub(node.put.StartsAt) != 30*time.Minute {
		t.Errorf("sent %+v", node.put)
	}
	node.put = client.Silence{}
	s.keys("s", "enter", "enter")
	s.shows(7, "a reason is needed")
	s.keys("s", "x", "enter")
	s.shows(7, "not a duration")
	s.keys("s", "esc")
	s.shows(7, "q quit")
	if node.put.Comment != "" {
		t.Errorf("a silence without a reason was sent: %+v", node.put)
	}
}

func TestTopAcknowledges(t *testing.T) {
	node := &fakeTop{groups: someGroups()}
	s := newScreen(t, node)
	s.keys("j", "a")
	s.shows(7, "ann is on it: 1 alert not repeated until 03:00 UTC")
	s.do(s.list.refresh)
	s.shows(2, "[ann is on it]")
	if len(node.asked) != 1 || node.asked[0] != `alertname="Slow"` {
		t.Errorf("acknowledged %v", node.asked)
	}
}

func TestTopTellsWhy(t *testing.T) {
	node := &fakeTop{groups: someGroups()}
	s := newScreen(t, node)
	s.keys("w")
	s.shows(0, "one")
	s.shows(7, "back to the list")
	s.keys("j", "j", "j")
	s.shows(0, "two")
	s.shows(6, "eight")
	s.keys("q")
	s.shows(1, "DiskFull")
	if len(node.asked) != 1 || node.asked[0] != `alertname="DiskFull"` {
		t.Errorf("asked why of %v", node.asked)
	}
}

// TestTopKeepsTheLastList while no node answers.
func TestTopKeepsTheLastList(t *testing.T) {
	node := &fakeTop{groups: someGroups()}
	s := newScreen(t, node)
	node.err = errors.New("no node answers")
	s.do(s.list.refresh)
	s.shows(0, "As it was 0s ago: no node answers")
	s.shows(1, "DiskFull")
	node.err, node.groups = nil, nil
	s.do(s.list.refresh)
	s.shows(0, "nothing fires")
}

// TestTopRuns as a program, without a terminal.
func TestTopRuns(t *testing.T) {
	r := &remote{con: &console{now: time.Now}}
	r.con.width = 80
	var out bytes.Buffer
	program := tea.NewProgram(newTopModel(t.Context(), &fakeTop{groups: someGroups()}, r),
		tea.WithContext(t.Context()), tea.WithInput(strings.NewReader("q")), tea.WithOutput(&out), tea.WithWindowSize(80, 10), tea.WithoutSignalHandler())
	if _, err := program.Run(); err != nil {
		t.Fatal(err)
	}
}
