package offline

import (
	"fmt"
	"slices"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// write is a change that a person made, as the log takes it, with its row of the audit. Its
// target is the ID of a silence or of an acknowledgement.
type write struct {
	command.Signed
	// made is when, by the cluster's clock: of two changes of a target the later counts.
	made model.Millis
	own  bool
	// at is when this node heard of it.
	at time.Time
	// raw is the write as encode gave it.
	raw []byte
}

// encode is the write as an entry of the log, so that nothing is kept that the log would not
// take.
func (w write) encode() ([]byte, error) {
	return command.Encode(command.Envelope{Stamp: w.made, Commands: []command.Command{w.Signed}})
}

func decodeWrite(b []byte) (write, error) {
	e, err := command.Decode(b, command.Version)
	if err != nil {
		return write{}, err
	}
	if len(e.Commands) == 1 {
		if c, ok := e.Commands[0].(command.Signed); ok && mayWait(c) {
			return write{Signed: c, made: e.Stamp, raw: slices.Clone(b)}, nil
		}
	}
	return write{}, fmt.Errorf("%w: it is no change of a silence or an acknowledgement", ErrRejected)
}

// mayWait reports whether a change can be made without a quorum.
func mayWait(c command.Signed) bool {
	switch c := c.Command.(type) {
	case command.PutSilence:
		return true
	case command.PutRecord:
		return c.Record == model.RecordAck
	case command.DropRecord:
		return c.Record == model.RecordAck
	default:
		return false
	}
}

// rebase is the change for the state as it is now, and whether the state lacks it. What the
// state once took is not made again, though it may have been undone since.
func (w write) rebase(v *fsm.View) (command.Signed, bool) {
	next := w.Signed
	if v.HasDone(w.Token) {
		return next, false
	}
	switch c := w.Command.(type) {
	case command.PutSilence:
		c.BaseRev = 0
		if have, ok := v.Silence(w.Target); ok {
			if have.UpdatedAt >= c.Silence.UpdatedAt {
				return next, false
			}
			c.BaseRev = have.Rev
		}
		next.Command = c
		return next, true
	case command.PutRecord:
		_, has := v.Record(c.Record, c.Name)
		return next, !has
	case command.DropRecord:
		return next, true // also if the state has no such record: another node may still bring it
	default:
		panic("BUG: kept a change that cannot wait")
	}
}

// revBase sets the revisions of these silences apart from those of the state.
const revBase = 1 << 62

// changesOf are those of all writes, after those of old.
func changesOf(all map[string]write, old *model.OfflineChanges) *model.OfflineChanges {
	next := &model.OfflineChanges{Silences: make(map[string]*model.Silence), Acks: make(map[string]model.Record), Rev: old.Rev + 1}
	for id, w := range all {
		switch c := w.Command.(type) {
		case command.PutSilence:
			s := c.Silence
			s.Rev = revBase | next.Rev
			if was := old.Silences[id]; was != nil && was.UpdatedAt == s.UpdatedAt {
				s.Rev = was.Rev
			}
			next.Silences[id] = &s
		case command.PutRecord:
			next.Acks[id] = model.Record{Kind: c.Record, Name: c.Name, Body: c.Body}
		case command.DropRecord:
			next.Acks[id] = model.Record{Kind: c.Record, Name: c.Name}
		}
	}
	return next
}
