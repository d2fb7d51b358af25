package fsm

import (
	"bytes"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// setSilence creates or updates a silence. If the stored silence already has the requested content,
// it succeeds regardless of BaseRev, so that a proposal is safe to retry.
func (s *stage) setSilence(c command.PutSilence) command.Result {
	old, exists := s.v.Silence(c.Silence.ID)
	switch {
	case exists && SameSilence(old, &c.Silence):
		return command.Result{Code: command.CodeOK, Rev: old.Rev}
	case exists && c.BaseRev != old.Rev:
		return command.Result{Code: command.CodeConflict, Rev: old.Rev, Detail: "the silence has changed"}
	case !exists && c.BaseRev != 0:
		return command.Result{Code: command.CodeNotFound, Detail: "there is no such silence"}
	case !exists && c.MaxSilences > 0 && s.v.SilenceCount() >= int(c.MaxSilences):
		return command.Result{Code: command.CodeLimit, Detail: "there are too many silences"}
	}
	s.putSilence(c.Silence)
	return command.Result{Code: command.CodeOK, Rev: s.index}
}

// expireSilence ends a silence at c.At. A pending silence then never starts, and a recurring
// silence stops recurring.
func (s *stage) expireSilence(c command.ExpireSilence) command.Result {
	old, exists := s.v.Silence(c.ID)
	if !exists {
		return command.Result{Code: command.CodeNotFound, Detail: "there is no such silence"}
	}
	if old.IsOver(c.At) {
		return command.Result{Code: command.CodeOK, Rev: old.Rev}
	}
	ended := *old
	// Do not use State, which treats a silence as expired at exactly EndsAt. All releases must
	// write the same silence, so these comparisons must not change.
	if c.At < old.StartsAt || c.At > old.EndsAt {
		ended.StartsAt = c.At
	}
	ended.EndsAt = c.At
	if SameSilence(old, &ended) && !old.Repeats() {
		return command.Result{Code: command.CodeOK, Rev: old.Rev}
	}
	ended.UpdatedAt = c.At
	s.putSilence(ended)
	return command.Result{Code: command.CodeOK, Rev: s.index}
}

// SameSilence reports whether a and b are equal apart from Rev and UpdatedAt.
func SameSilence(a, b *model.Silence) bool {
	x, y := *a, *b
	x.Rev, y.Rev = 0, 0
	x.UpdatedAt, y.UpdatedAt = 0, 0
	return bytes.Equal(wire.Encode(&x), wire.Encode(&y))
}

func (s *stage) putSilence(sil model.Silence) {
	sil.Rev = s.index
	s.addValueToHash('s', &sil)
	s.recordErr(s.tx.PutSilence(&sil))
	s.v.silences.Set(&sil)
	s.v.silenceLog = s.v.silenceLog.Append(&sil)
	s.v.silenceRev = s.index
}

func (s *stage) deleteSilence(sil *model.Silence) {
	s.addToHash('S', []byte(sil.ID))
	s.recordErr(s.tx.DeleteSilence(sil.ID))
	s.v.silences.Delete(sil)
	s.v.silenceLog = new(model.SilenceLog)
	s.v.silenceRev = s.index
}
