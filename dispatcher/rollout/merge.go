package rollout

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// maxListedLosses limits how many removed settings the error for an outdated file names.
const maxListedLosses = 8

// merge returns the active version with this node's edits, or the same pointer if there are none.
// The active version may be nil. An outdated or diverged file is used only if the members agree on
// it. Otherwise merge returns model.ErrConflict, with errUndecided as its cause if that depends on
// members that did not respond.
func (m *Manager) merge(ctx context.Context, active, onDisk *model.ConfigVersion) (*model.ConfigVersion, error) {
	if active == nil {
		return onDisk, nil
	}
	next := active
	for _, f := range split(m.opts.Files, active, onDisk) {
		switch state := m.files.observe(active, f); state {
		case current:
			continue
		case outdated, diverged:
			if agreed, decided := m.isAgreed(ctx, f, state); !agreed {
				return nil, m.refusal(active, f, state, decided)
			}
		case edited:
		}
		next = f.content.Over(next)
	}
	return next, nil
}

// refusal returns the error for a reload of an outdated or diverged file. The hint is part of the
// message, because the log and the plain-text response of /-/reload show nothing else.
func (m *Manager) refusal(active *model.ConfigVersion, f localFile, state fileState, decided bool) error {
	undone := active
	if v, ok, _ := m.Version(f.upstream.Rev); ok { // otherwise the active version is a good enough reference
		undone = v
	}
	problem, repeat := "it is outdated", ""
	if state == diverged {
		problem, repeat = "it was outdated when it was edited", ", and then repeat the edit"
	}
	text := fmt.Sprintf("%s was not applied: %s, and would undo version %d (made %s by %s)",
		f.path, problem, undone.Rev, undone.Stamp.Time().Format(time.DateTime+" UTC"), cmp.Or(undone.Author, "an unknown author"))

	removed, _ := config.Removed(active, f.content.Over(active)) // a file that is not valid YAML has no list
	if len(removed) > maxListedLosses {
		removed = append(removed[:maxListedLosses], "and more")
	}
	if len(removed) > 0 {
		text += "\nIt would remove:\n  " + strings.Join(removed, "\n  ")
	}
	text += fmt.Sprintf("\nHint: run `tocsin config export %s` on this node to fetch the current files%s. A new file that you copy to all nodes is accepted.",
		filepath.Dir(m.opts.Files.Main), repeat)

	err := &model.Error{Kind: model.ErrConflict, Message: text}
	if !decided {
		err.Cause = errUndecided
	}
	return err
}
