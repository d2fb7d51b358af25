package silences

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/google/uuid"
	"google.golang.org/protobuf/encoding/protowire"

	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// Storage reads and writes silences. *Store implements it.
type Storage interface {
	Silence(id string) (*model.Silence, bool)
	Silences() iter.Seq[*model.Silence]
	// WriteSilence applies changes, and returns once they are visible on this node (I14).
	WriteSilence(ctx context.Context, actor model.Actor, changes ...silence.Change) error
	// CheckSilence returns the error with which WriteSilence would refuse changes, with or without a quorum.
	CheckSilence(actor model.Actor, hasQuorum bool, changes ...silence.Change) error
}

// Service creates, changes and expires silences. It is safe for concurrent use.
type Service struct {
	// Limits returns the limits of the running configuration. Replace it only before the first call.
	Limits func() silence.Limits

	store    Storage
	catchUp  func(context.Context) error
	maxBytes int
	now      func() time.Time
}

// New returns a Service that rejects silences larger than maxBytes. If maxBytes is 0 or
// less, only the log's limit applies. catchUp waits until this node's state includes every acknowledged write.
func New(store Storage, catchUp func(context.Context) error, maxBytes int, now func() time.Time) *Service {
	return &Service{Limits: func() silence.Limits { return silence.Limits{} }, store: store, catchUp: catchUp, maxBytes: maxBytes, now: now}
}

// ErrTooLarge is returned for a silence that exceeds the size limit. The text is Alertmanager's.
var ErrTooLarge = errors.New("silence exceeded maximum size")

// Silence returns this node's copy of the silence with the given ID.
func (s *Service) Silence(id string) (*model.Silence, bool) { return s.store.Silence(id) }

// Silences returns all silences that this node knows.
func (s *Service) Silences() iter.Seq[*model.Silence] { return s.store.Silences() }

// Current returns the latest version of a silence that the caller is about to change, or
// silence.ErrNotFound. Without a quorum it returns this node's copy, so that an offline change is
// possible. If this node has no copy either, the silence may still exist, so Current returns the
// error from the failed attempt to catch up.
func (s *Service) Current(ctx context.Context, id string) (*model.Silence, error) {
	staleErr := s.catchUp(ctx)
	if known, ok := s.store.Silence(id); ok {
		return known, nil
	}
	return nil, cmp.Or(staleErr, silence.ErrNotFound)
}

// Put creates a silence, or changes an existing one if the request has its ID or its key. It returns
// the ID of the resulting silence.
//
// singleSet indicates a client that supports only one matcher set per silence. If such a client
// leaves the first set unchanged, Put keeps the other sets, so that the client does not remove them
// by accident.
func (s *Service) Put(ctx context.Context, caller authz.Caller, requested model.Silence, singleSet bool) (id string, err error) {
	return s.put(ctx, caller, requested, singleSet, nil, uuid.NewString)
}

// ErrChanged is returned by Update if the caller has not seen the latest version.
var ErrChanged = errors.New("the silence has changed since it was read")

// Update is like Put for the existing silence requested.ID. seen is the UpdatedAt of the version
// that the caller edited. If the silence has changed since, Update returns ErrChanged.
func (s *Service) Update(ctx context.Context, caller authz.Caller, requested model.Silence, seen model.Millis) (id string, err error) {
	return s.put(ctx, caller, requested, false, &seen, uuid.NewString)
}

// Create is like Put, but gives a new silence without a key the ID id. With a quorum, it returns
// model.ErrConflict if that ID is taken.
func (s *Service) Create(ctx context.Context, caller authz.Caller, id string, requested model.Silence) error {
	_, err := s.put(ctx, caller, requested, false, nil, func() string { return id })
	return err
}

func (s *Service) put(
	ctx context.Context, caller authz.Caller, requested model.Silence, singleSet bool, seen *model.Millis, newID func() string,
) (id string, err error) {
	err = retryOnConflict(maxAttempts, func() (err error) {
		requested := requested
		var existing *model.Silence
		if requested.ID != "" {
			if existing, err = s.Current(ctx, requested.ID); err != nil {
				return err
			}
		} else if requested.Key() != "" {
			_ = s.catchUp(ctx) // without a quorum, this node's copy must do
		}
		hasSeveralSets := existing != nil && len(existing.MatcherSets) > 1
		if singleSet && hasSeveralSets && slices.Equal(existing.MatcherSets[0], requested.MatcherSets[0]) {
			requested.MatcherSets = existing.MatcherSets
		}
		if seen != nil && (existing == nil || existing.UpdatedAt != *seen) {
			return cmp.Or(caller.AuthorizeSilence(existing), ErrChanged)
		}
		change, old, err := s.plan(caller, existing, requested, newID)
		if err != nil {
			return err
		}
		silence.RememberEnd(existing, &change.Put)
		id = change.ID
		return s.store.WriteSilence(ctx, caller.ActorFor(caller.TeamsOf(existing, old, &change.Put)), change)
	})
	return id, err
}

// plan checks a request against the caller's teams and all limits. Every silence that a user creates or
// edits passes through it. existing is the silence with the request's ID, or nil. plan returns the change,
// and the silence that it overwrites or replaces, if any.
func (s *Service) plan(
	caller authz.Caller, existing *model.Silence, requested model.Silence, newID func() string,
) (change silence.Change, old *model.Silence, err error) {
	if err := cmp.Or(caller.RestrictSilence(&requested), caller.AuthorizeSilence(existing)); err != nil {
		return change, nil, err
	}
	if n := encodedSize(&requested); s.maxBytes > 0 && n > s.maxBytes {
		return change, nil, fmt.Errorf("%w: %d bytes (limit: %d bytes)", ErrTooLarge, n, s.maxBytes)
	}
	key, err := keyOf(caller, existing, &requested)
	if err != nil {
		return change, nil, err
	}
	old, now := existing, s.now()
	if key == "" {
		change, err = silence.PlanChange(existing, requested, now, func() string { return s.replacementID(existing, newID) })
	} else {
		holder, _ := s.store.Silence(silence.KeyID(key))
		if holder != nil && !holder.IsOver(model.MillisOf(now)) {
			if err := caller.AuthorizeSilence(holder); err != nil {
				return change, nil, err
			}
			old = holder
		}
		change, err = silence.PlanKeyed(key, holder, existing, requested, now)
	}
	if err != nil {
		return change, nil, err
	}
	if n := len(wire.Encode(&change.Put)); n > command.MaxSilenceBytes {
		return change, nil, fmt.Errorf("%w: %d bytes (limit: %d bytes)", ErrTooLarge, n, command.MaxSilenceBytes)
	}
	if !caller.IsAdmin {
		err = s.Limits().Check(old, &change.Put, now)
	}
	return change, old, err
}

// replacementID returns the ID for a new silence that takes the place of existing, which may be nil. A silence has
// only one successor, although each request with the ID of an expired silence creates one more.
func (s *Service) replacementID(existing *model.Silence, newID func() string) string {
	if existing == nil {
		return newID()
	}
	id := silence.SuccessorID(existing.ID)
	if _, isTaken := s.store.Silence(id); isTaken {
		return newID()
	}
	return id
}

// CheckCreate returns the error with which Create would refuse a silence, as far as this node knows.
func (s *Service) CheckCreate(caller authz.Caller, requested model.Silence, hasQuorum bool) error {
	requested.ID = ""
	change, _, err := s.plan(caller, nil, requested, uuid.NewString)
	if err != nil {
		return err
	}
	return s.store.CheckSilence(caller.Actor, hasQuorum, change)
}

// keyOf returns the key that a request gives its silence, or "". An edit keeps the key of the existing
// silence, which may be nil, because the client may not know about annotations.
func keyOf(caller authz.Caller, existing, requested *model.Silence) (string, error) {
	key := requested.Key()
	if existing != nil && existing.ID == silence.KeyID(cmp.Or(key, existing.Key())) {
		return existing.Key(), nil
	}
	if key == "" {
		return "", nil
	}
	return qualifyKey(caller, key)
}

// qualifyKey returns the full form of a key that the caller has given.
func qualifyKey(caller authz.Caller, key string) (string, error) {
	if err := silence.ValidateKey(key); err != nil {
		return "", err
	}
	return caller.QualifyKey(key)
}

// Expire ends a silence, or returns silence.ErrNotFound. It does nothing if the silence has already
// expired. Without a quorum it can only end a silence that this node knows to be in effect.
func (s *Service) Expire(ctx context.Context, caller authz.Caller, id string) error {
	return retryOnConflict(maxAttempts, func() error {
		staleErr := s.catchUp(ctx)
		known, ok := s.store.Silence(id)
		if !ok {
			return cmp.Or(staleErr, silence.ErrNotFound)
		}
		if err := caller.AuthorizeSilence(known); err != nil {
			return err
		}
		now := model.MillisOf(s.now())
		if known.IsOver(now) {
			return staleErr // if this copy is stale, the silence may have been extended
		}
		return s.store.WriteSilence(ctx, caller.ActorFor(caller.TeamsOf(known)), silence.Change{ID: id, Expire: id, At: now})
	})
}

// maxAttempts limits how often a change is attempted while other clients are changing the same
// silence.
const maxAttempts = 4

func retryOnConflict(attempts int, attempt func() error) error {
	var err error
	for range attempts {
		if err = attempt(); !errors.Is(err, model.ErrConflict) {
			return err
		}
	}
	return err
}

// encodedSize estimates the size of s in Alertmanager's protocol buffer encoding, which is what
// --silences.max-silence-size-bytes limits. Alertmanager writes the first matcher set twice, for
// older readers.
func encodedSize(s *model.Silence) int {
	const (
		timestampSize = 14 // seconds and nanoseconds, with their tags
		timestamps    = 4  // start, end, update, expiry
		uuidSize      = 36
	)
	size := timestamps*timestampSize + fieldSize(max(len(s.ID), uuidSize)) + fieldSize(len(s.CreatedBy)) + fieldSize(len(s.Comment))
	for _, p := range s.Annotations {
		size += fieldSize(fieldSize(len(p.Name)) + fieldSize(len(p.Value)))
	}
	for i, set := range s.MatcherSets {
		n := 0
		for _, m := range set {
			n += fieldSize(2 + fieldSize(len(m.Name)) + fieldSize(len(m.Value)))
		}
		size += fieldSize(n)
		if i == 0 {
			size += n
		}
	}
	return fieldSize(size)
}

// fieldSize returns the encoded size of a field of n bytes, including its tag.
func fieldSize(n int) int { return 1 + protowire.SizeBytes(n) }
