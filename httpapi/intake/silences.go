package intake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protowire"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// KnownSilences are the silences as this node's state has them.
type KnownSilences interface {
	Silence(id string) (*model.Silence, bool)
}

// SilenceWriter changes the silences of the cluster. It returns once this node's own state
// has the change (I14). Its errors are a *model.Error, or wrap one of refusal's
// sentinels.
type SilenceWriter interface {
	// WriteSilence carries out a plan. Where Put has no ID there is nothing to
	// put, only something to expire.
	WriteSilence(context.Context, silence.Change) error
}

// Silences takes changes of silences in, from Alertmanager's API and from the pages. It owns
// the limit on a silence's size, and tries again where somebody else changes the same one.
// It is safe for concurrent use.
type Silences struct {
	Known  KnownSilences
	Writer SilenceWriter
	// CatchUp waits until Known includes every acknowledged write, or returns a *model.Error.
	CatchUp func(context.Context) error
	// MaxBytes bounds a silence's size; 0 or less: no bound.
	MaxBytes int
	Now      func() time.Time
}

// ErrTooLarge says that a silence is larger than the operator allows.
var ErrTooLarge = errors.New("silence exceeded maximum size")

// Current returns a silence that the caller is about to change. Without a quorum it returns
// this node's copy, which allows an emergency change; if there is no copy, the error is that
// of CatchUp. Otherwise the error is silence.ErrNotFound.
func (s *Silences) Current(ctx context.Context, id string) (*model.Silence, error) {
	stale := s.CatchUp(ctx)
	if known, ok := s.Known.Silence(id); ok {
		return known, nil
	}
	return nil, cmp.Or(stale, silence.ErrNotFound)
}

// Put makes the silence want, or changes the one of its ID, and returns its ID. oneSet: who
// asks knows of one matcher set only, and does not mean to remove others.
func (s *Silences) Put(ctx context.Context, want model.Silence, oneSet bool) (id string, err error) {
	err = s.retry(func() (err error) {
		want := want
		var existing *model.Silence
		if want.ID != "" {
			if existing, err = s.Current(ctx, want.ID); err != nil {
				return err
			}
		}
		if oneSet && existing != nil && len(existing.MatcherSets) > 1 && slices.Equal(existing.MatcherSets[0], want.MatcherSets[0]) {
			want.MatcherSets = existing.MatcherSets
		}
		if err := narrow(ctx, existing, &want); err != nil {
			return err
		}
		if n := size(&want); s.MaxBytes > 0 && n > s.MaxBytes {
			return fmt.Errorf("%w: %d bytes (limit: %d bytes)", ErrTooLarge, n, s.MaxBytes)
		}
		plan, err := silence.PlanChange(existing, want, s.Now(), uuid.NewString)
		if err != nil {
			return err
		}
		id = plan.ID
		return s.Writer.WriteSilence(ctx, plan)
	})
	return id, err
}

// Expire ends a silence; one that has expired stays as it is. ErrNotFound: there is none.
// Without a quorum it can end only a silence that this node knows to be in effect.
func (s *Silences) Expire(ctx context.Context, id string) error {
	return s.retry(func() error {
		stale := s.CatchUp(ctx)
		known, ok := s.Known.Silence(id)
		if !ok {
			return cmp.Or(stale, silence.ErrNotFound)
		}
		if err := ownSilence(ctx, known); err != nil {
			return err
		}
		now := model.Millis(s.Now().UnixMilli())
		if known.Over(now) {
			return stale // the cluster may have extended it
		}
		return s.Writer.WriteSilence(ctx, silence.Change{ID: id, Expire: id, At: now})
	})
}

// tries is how often a change is planned again when somebody else changes the same silence
// in between.
const tries = 4

func (s *Silences) retry(do func() error) error {
	var err error
	for range tries {
		if err = do(); !errors.Is(err, model.ErrConflict) {
			return err
		}
	}
	return err
}

// size is about the number of bytes that Alertmanager would keep for the silence, for the
// limit that its flag sets: its fields as protocol buffers, the first matcher set twice as
// Alertmanager writes it for older readers.
func size(s *model.Silence) int {
	const (
		timestamp = 14 // seconds and nanoseconds, with their tags
		times     = 4  // start, end, update, expiry
		newID     = 36
	)
	size := times*timestamp + field(max(len(s.ID), newID)) + field(len(s.CreatedBy)) + field(len(s.Comment))
	for _, p := range s.Annotations {
		size += field(field(len(p.Name)) + field(len(p.Value)))
	}
	for i, set := range s.MatcherSets {
		n := 0
		for _, m := range set {
			n += field(2 + field(len(m.Name)) + field(len(m.Value)))
		}
		size += field(n)
		if i == 0 {
			size += n
		}
	}
	return field(size)
}

// field is the size of a field of n bytes with its tag.
func field(n int) int { return 1 + protowire.SizeBytes(n) }
