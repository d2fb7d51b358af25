package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/why"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newTop(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use:   "top",
		Short: "Watch what fires, the worst first, and silence it",
		Long: "Watch the groups of alerts live in the terminal, in the order of the pages: the\n" +
			"worst first, then the newest. Of several addresses the next one is asked when a\n" +
			"node dies.\n\n" + topKeys,
		Example: "  tocsin top --address node1:9093,node2:9093,node3:9093",
		Args:    nothing,
	}, s)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.Width == 0 {
			return errors.New("top needs a terminal: `tocsin alert query` prints the list")
		}
		c, err := r.client(cmd)
		if err != nil {
			return err
		}
		program := tea.NewProgram(newTopList(cmd.Context(), c, r), tea.WithContext(cmd.Context()), tea.WithInput(r.In), tea.WithOutput(terminal(r.Out)))
		if _, err := program.Run(); err != nil && cmd.Context().Err() == nil && !errors.Is(err, tea.ErrInterrupted) {
			return fmt.Errorf("show the list: %w", err)
		}
		return nil
	}
	return cmd
}

const topKeys = `Keys: j and k or the arrows move, / filters by words, s silences the group (it asks
for how long and why), a says that you are on it, w shows why somebody was notified
or why no one was, q quits.`

// terminal is the output below visible: the list takes control characters out by itself.
func terminal(w io.Writer) io.Writer {
	if v, ok := w.(visible); ok {
		return v.Writer
	}
	return w
}

// topEvery is how often the list is read, topWithin how long that may take.
const (
	topEvery  = 2 * time.Second
	topWithin = 10 * time.Second
)

// topNode is what the list needs of a node.
type topNode interface {
	Groups(ctx context.Context, receiver string, filter []string) ([]client.AlertGroup, error)
	PutSilence(context.Context, client.Silence) (string, error)
	Acks(context.Context) ([]admin.Ack, error)
	AddAck(context.Context, admin.NewAck) (admin.Ack, error)
	Why(ctx context.Context, filter []string) (why.Answer, error)
	Address() string
}

// topList is the live list. Bubble Tea calls its methods one at a time.
type topList struct {
	ctx  context.Context
	node topNode
	r    *remote

	width, height int
	// rows are all groups, shown those that the filter takes, and at is the place of the
	// chosen one among them.
	rows, shown []topRow
	at          int
	filter      string
	counts      string
	// acked says who works on an alert, by its fingerprint.
	acked map[string][]string
	// story is what is shown instead of the list; nil: the list is.
	story *story
	// question is what is being typed; nil: nothing.
	question *question
	// note is the outcome of the last action.
	note string
	// read is when the list was read; lost is why it could not be read since.
	read time.Time
	lost error
}

func newTopList(ctx context.Context, node topNode, r *remote) *topList {
	return &topList{ctx: ctx, node: node, r: r, width: r.Width, height: 24}
}

// The messages of the list to itself.
type (
	topRead struct {
		groups []client.AlertGroup
		acks   []admin.Ack
		err    error
	}
	topDue   struct{}
	topDone  struct{ note string }
	topStory struct{ lines []string }
)

// Init reads the list for the first time.
func (t *topList) Init() tea.Cmd { return t.load }

func (t *topList) load() tea.Msg {
	ctx, cancel := context.WithTimeout(t.ctx, topWithin)
	defer cancel()
	groups, err := t.node.Groups(ctx, "", nil)
	if err != nil {
		return topRead{err: err}
	}
	acks, err := t.node.Acks(ctx)
	if client.IsNotFound(err) { // a node of the release before knows of none
		err = nil
	}
	return topRead{groups, acks, err}
}

// Update takes a key, an answer of the node, or a new size.
func (t *topList) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case tea.WindowSizeMsg:
		t.width, t.height = msg.Width, msg.Height
	case topRead:
		t.take(msg)
		return t, tea.Tick(topEvery, func(time.Time) tea.Msg { return topDue{} })
	case topDue:
		return t, t.load
	case topDone:
		t.note = msg.note
	case topStory:
		t.note, t.story = "", &story{lines: msg.lines}
	case tea.PasteMsg:
		if t.question != nil {
			t.type1(msg.Content)
		}
	case tea.KeyPressMsg:
		if t.question != nil {
			return t, t.answer(msg)
		}
		if t.story != nil {
			return t, t.leaf(msg.String())
		}
		return t, t.press(msg.String())
	}
	return t, nil
}

// take shows a new list, and stays at the group that was chosen. Without one the last list
// stays.
func (t *topList) take(m topRead) {
	t.lost = m.err
	if m.err != nil {
		return
	}
	chosen := t.chosen()
	t.read = t.r.now()
	t.rows, t.counts = topRows(m.groups)
	t.acked = ackedBy(m.acks)
	t.choose(chosen)
}

func (t *topList) press(key string) tea.Cmd {
	t.note = ""
	switch key {
	case "q", "ctrl+c":
		return tea.Quit
	case "j", "down":
		t.at = min(t.at+1, max(0, len(t.shown)-1))
	case "k", "up":
		t.at = max(0, t.at-1)
	case "g", "home":
		t.at = 0
	case "G", "end":
		t.at = max(0, len(t.shown)-1)
	case "/":
		t.question = &question{label: "Filter: ", text: t.filter, typed: t.search}
	case "esc":
		t.search("")
	case "s":
		t.askSilence()
	case "a":
		return t.ack()
	case "w":
		return t.askWhy()
	}
	return nil
}

func (t *topList) search(text string) {
	chosen := t.chosen()
	t.filter = text
	t.choose(chosen)
}

// question is a line that is being typed below the list.
type question struct {
	label, text string
	// typed is called with the text at each change; nil: nobody looks at it.
	typed func(string)
	// done is called with the whole text; nil: nothing is left to do. It may ask the next
	// question.
	done func(string) tea.Cmd
}

// answer takes a key into the question. Escape takes it back.
func (t *topList) answer(key tea.KeyPressMsg) tea.Cmd {
	q := t.question
	switch key.String() {
	case "esc", "ctrl+c":
		t.question = nil
		if q.typed != nil {
			q.typed("")
		}
	case "enter":
		t.question = nil
		if q.done != nil {
			return q.done(strings.TrimSpace(q.text))
		}
	case "backspace":
		if chars := []rune(q.text); len(chars) > 0 {
			t.retype(string(chars[:len(chars)-1]))
		}
	case "ctrl+u":
		t.retype("")
	default:
		t.type1(key.Text)
	}
	return nil
}

// type1 adds text that was typed or pasted.
func (t *topList) type1(text string) { t.retype(t.question.text + strings.Map(oneLine, text)) }

func (t *topList) retype(text string) {
	t.question.text = text
	if t.question.typed != nil {
		t.question.typed(text)
	}
}

// askSilence asks for how long and why, and makes a silence of the chosen group then.
func (t *topList) askSilence() {
	if t.at >= len(t.shown) {
		return
	}
	of := t.shown[t.at].silenced()
	what := "Silence " + labelWords(of)
	t.question = &question{label: what + " for: ", text: "2h", done: func(text string) tea.Cmd {
		d, err := model.ParseDuration(text)
		if err != nil || d <= 0 {
			t.note = "Not silenced: " + text + " is not a duration such as 30m or 2h"
			return nil
		}
		t.question = &question{label: what + " for " + text + ". Reason: ", done: func(reason string) tea.Cmd {
			if reason == "" {
				t.note = "Not silenced: a reason is needed"
				return nil
			}
			return t.silence(of, time.Duration(d), reason)
		}}
		return nil
	}}
}

func (t *topList) silence(of map[string]string, lasts time.Duration, reason string) tea.Cmd {
	s := client.Silence{CreatedBy: username(), Comment: reason, StartsAt: t.r.now().UTC()}
	s.EndsAt = s.StartsAt.Add(lasts)
	s.Matchers = silenceMatchers(matchersOf(of))
	t.note = "Silencing…"
	return func() tea.Msg {
		ctx, cancel := context.WithTimeout(t.ctx, topWithin)
		defer cancel()
		if _, err := t.node.PutSilence(ctx, s); err != nil {
			return topDone{"Not silenced: " + err.Error()}
		}
		return topDone{"Silenced " + labelWords(of) + " until " + s.EndsAt.Format("15:04") + " UTC"}
	}
}

// matchersOf match what has all the labels.
func matchersOf(of map[string]string) []*labels.Matcher {
	var out []*labels.Matcher
	for _, name := range slices.Sorted(maps.Keys(of)) {
		out = append(out, &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: of[name]})
	}
	return out
}
