package offline

import (
	"fmt"
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// write is a user's change to a silence or a timed record (see model.TimedKinds), as an audited
// command. The command's Target is the ID of the silence or record.
type write struct {
	cmd command.Signed
	// madeAt is when the change was made, by the cluster's clock. The later of two changes to a
	// target wins.
	madeAt model.Millis
	isOwn  bool
	// storedAt is when this node stored the write.
	storedAt time.Time
	// raw is the output of encode.
	raw []byte
}

// encode encodes w as a log entry, which also checks that the log would accept it.
func (w write) encode() ([]byte, error) {
	return command.Encode(command.Envelope{Stamp: w.madeAt, Commands: []command.Command{w.cmd}})
}

func decodeWrite(b []byte) (write, error) {
	e, err := command.Decode(b, command.Version)
	if err != nil {
		return write{}, err
	}
	if len(e.Commands) == 1 {
		if c, ok := e.Commands[0].(command.Signed); ok && isAllowedOffline(c) {
			return write{cmd: c, madeAt: e.Stamp, raw: slices.Clone(b)}, nil
		}
	}
	return write{}, fmt.Errorf("%w: not a change to a silence, an acknowledgement or an override", ErrRejected)
}

// isAllowedOffline reports whether c can be accepted without a quorum.
func isAllowedOffline(c command.Signed) bool {
	switch c := c.Command.(type) {
	case command.PutSilence:
		return true
	case command.PutRecord:
		return c.Record.IsTimed()
	default:
		return false
	}
}

// rebase adapts the command to the state v, and reports whether it still needs to be applied. A
// command is applied at most once, even if a later change has undone its effect.
func (w write) rebase(v *fsm.View) (command.Signed, bool) {
	next := w.cmd
	if v.HasApplied(w.cmd.Token) {
		return next, false
	}
	switch c := w.cmd.Command.(type) {
	case command.PutSilence:
		c.BaseRev = 0
		if current, ok := v.Silence(w.cmd.Target); ok {
			if current.UpdatedAt >= c.Silence.UpdatedAt {
				return next, false
			}
			c.BaseRev = current.Rev
		}
		next.Command = c
		return next, true
	case command.PutRecord:
		current, has := v.Record(c.Record, c.Name)
		return next, !has || model.EndsSooner(model.Record{Kind: c.Record, Body: c.Body}, current)
	default:
		panic("BUG: stored a command that is not allowed offline")
	}
}

// revBase is added to the revisions of offline silences, to keep them apart from revisions in the
// replicated state.
const revBase = 1 << 62

// changesOf returns the combined effect of the given writes. The result succeeds the previous
// changes, and has the next revision number.
func changesOf(writes map[string]write, prevChanges *model.OfflineChanges) *model.OfflineChanges {
	next := &model.OfflineChanges{
		Silences: make(map[string]*model.Silence), Details: make(map[string]string),
		Records: make(map[string]model.Record), Rev: prevChanges.Rev + 1,
	}
	for id, w := range writes {
		next.Bytes += len(w.raw)
		switch c := w.cmd.Command.(type) {
		case command.PutSilence:
			s := c.Silence
			s.Rev = revBase | next.Rev
			if previous := prevChanges.Silences[id]; previous != nil && previous.UpdatedAt == s.UpdatedAt {
				s.Rev = previous.Rev
			}
			next.Silences[id], next.Details[id] = &s, w.cmd.Detail
		case command.PutRecord:
			next.Records[id] = model.Record{Kind: c.Record, Name: c.Name, Body: c.Body}
		}
	}
	return next
}
