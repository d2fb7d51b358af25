package cli

import (
	"strings"

	tea "charm.land/bubbletea/v2"
)

// prompt is an input line below the list.
type prompt struct {
	label, text string
	// onChange, if not nil, is called after each edit.
	onChange func(string)
	// onSubmit, if not nil, is called when the user presses Enter. It may open another prompt.
	onSubmit func(string) tea.Cmd
}

// handlePromptKey edits, submits or cancels the prompt.
func (t *topModel) handlePromptKey(key tea.KeyPressMsg) tea.Cmd {
	q := t.prompt
	switch key.String() {
	case "esc", "ctrl+c":
		t.prompt = nil
		if q.onChange != nil {
			q.onChange("")
		}
	case "enter":
		t.prompt = nil
		if q.onSubmit != nil {
			return q.onSubmit(strings.TrimSpace(q.text))
		}
	case "backspace":
		if chars := []rune(q.text); len(chars) > 0 {
			t.setInput(string(chars[:len(chars)-1]))
		}
	case "ctrl+u":
		t.setInput("")
	default:
		t.appendInput(key.Text)
	}
	return nil
}

// appendInput appends typed or pasted text to the prompt.
func (t *topModel) appendInput(text string) {
	t.setInput(t.prompt.text + strings.Map(flattenRune, text))
}

func (t *topModel) setInput(text string) {
	t.prompt.text = text
	if t.prompt.onChange != nil {
		t.prompt.onChange(text)
	}
}
