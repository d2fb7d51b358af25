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
		Short: "Watch, silence and acknowledge alerts interactively",
		Long: "Show a live list of alert groups, ordered by severity and then newest first. If\n" +
			"--address lists several nodes, it fails over between them.\n\n" + topKeys,
		Example: "  tocsin top --address node1:9093,node2:9093,node3:9093",
		Args:    nothing,
	}, s)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if r.Width == 0 {
			return errors.New("top requires a terminal\nHint: use `tocsin alert query` in scripts")
		}
		c, err := r.client(cmd)
		if err != nil {
			return err
		}
		program := tea.NewProgram(newTopList(cmd.Context(), c, r), tea.WithContext(cmd.Context()), tea.WithInput(r.In), tea.WithOutput(terminal(r.Out)))
		if _, err := program.Run(); err != nil && cmd.Context().Err() == nil && !errors.Is(err, tea.ErrInterrupted) {
			return fmt.Errorf("run terminal UI: %w", err)
		}
		return nil
	}
	return cmd
}

const topKeys = `Keys: j and k or the arrow keys move, / filters, s silences the selected group,
a acknowledges it, w explains why it was or was not notified, q quits.`

// unescaped returns the writer underneath an escapingWriter. The terminal UI must write escape
// sequences, and sanitizes untrusted text itself.
func terminal(w io.Writer) io.Writer {
	if v, ok := w.(visible); ok {
		return v.Writer
	}
	return w
}

const (
	topEvery  = 2 * time.Second
	topWithin = 10 * time.Second
)

// topClient is the part of the API client that top uses.
type topNode interface {
	Groups(ctx context.Context, receiver string, filter []string) ([]client.AlertGroup, error)
	PutSilence(context.Context, client.Silence) (string, error)
	Acks(context.Context) ([]admin.Ack, error)
	AddAck(context.Context, admin.NewAck) (admin.Ack, error)
	Why(ctx context.Context, filter []string) (why.Answer, error)
	Address() string
}

// topModel is the Bubble Tea model of top. Bubble Tea calls Update and View sequentially.
type topList struct {
	ctx  context.Context
	node topNode
	r    *remote

	width, height int
	rows          []topRow // all groups
	shown         []topRow // the groups that match filter
	at            int      // index into shown
	filter        string
	counts        string
	// acked holds the authors of acknowledgements by alert fingerprint.
	acked map[string][]string
	// timeline, if not nil, is shown instead of the list.
	story *story
	// prompt, if not nil, is the input line being edited.
	question *question
	// notice is the outcome of the last action.
	note string
	// refreshedAt is the time of the last successful refresh.
	read time.Time
	// refreshErr is set if the latest refresh failed.
	lost error
}

func newTopList(ctx context.Context, node topNode, r *remote) *topList {
	return &topList{ctx: ctx, node: node, r: r, width: r.Width, height: 24}
}

// Messages that commands send to Update.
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

// Init implements tea.Model. It starts the first refresh.
func (t *topList) Init() tea.Cmd { return t.load }

func (t *topList) load() tea.Msg {
	ctx, cancel := context.WithTimeout(t.ctx, topWithin)
	defer cancel()
	groups, err := t.node.Groups(ctx, "", nil)
	if err != nil {
		return topRead{err: err}
	}
	acks, err := t.node.Acks(ctx)
	return topRead{groups, acks, err}
}

// Update implements tea.Model.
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

// applyRefresh replaces the list and keeps the selection. If the refresh failed, it keeps the
// previous list.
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

// prompt is an input line below the list.
type question struct {
	label, text string
	// onChange, if not nil, is called after each edit.
	typed func(string)
	// onSubmit, if not nil, is called when the user presses Enter. It may open another prompt.
	done func(string) tea.Cmd
}

// handlePromptKey edits, submits or cancels the prompt.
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

// appendInput appends typed or pasted text to the prompt.
func (t *topList) type1(text string) { t.retype(t.question.text + strings.Map(oneLine, text)) }

func (t *topList) retype(text string) {
	t.question.text = text
	if t.question.typed != nil {
		t.question.typed(text)
	}
}

// promptSilence asks for a duration and a reason, then silences the selected group.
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
				t.note = "Not silenced: a reason is required"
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

// equalityMatchers returns an equality matcher for each label, sorted by name.
func matchersOf(of map[string]string) []*labels.Matcher {
	var out []*labels.Matcher
	for _, name := range slices.Sorted(maps.Keys(of)) {
		out = append(out, &labels.Matcher{Type: labels.MatchEqual, Name: name, Value: of[name]})
	}
	return out
}
