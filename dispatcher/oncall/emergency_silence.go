package oncall

import (
	"context"
	"strings"
	"time"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// maxEmergencyTTL limits the duration of an emergency silence, which is one written without a
// quorum. It is short because unreachable nodes do not learn of the silence, and because its author
// sees only one side of the partition.
const maxEmergencyTTL = time.Hour

// emergencyNote is appended to the comment of an emergency silence, because every client shows the
// comment.
const emergencyNote = "(emergency silence: made without a quorum, so it lasts an hour at most, and nodes that were not reached did not know of it)"

// IsEmergencyComment reports whether a comment is that of a silence written without a quorum.
func IsEmergencyComment(comment string) bool { return strings.HasSuffix(comment, emergencyNote) }

// writeEmergency applies a change on the reachable nodes, and returns the change as it was applied.
func (s *Store) writeEmergency(ctx context.Context, actor model.Actor, change silence.Change) (silence.Change, error) {
	if change.Put.ID != "" {
		if err := s.putEmergency(ctx, actor, &change); err != nil {
			return change, err // skip the expiry, so that the old silence stays in effect
		}
	}
	old, ok := s.Silence(change.Expire)
	if !ok {
		return change, nil
	}
	expired := *old
	expired.StartsAt, expired.EndsAt, expired.UpdatedAt = min(old.StartsAt, change.At), change.At, change.At
	return change, s.putOffline(ctx, actor, expired, "silence.expire")
}

func (s *Store) putEmergency(ctx context.Context, actor model.Actor, change *silence.Change) error {
	if change.Put.Repeats() {
		return model.Errorf(model.ErrUnavailable, "without a quorum a silence that repeats can only be expired; add an ordinary silence for now")
	}
	action := "silence.change"
	if change.BaseRev == 0 {
		action = "silence.create"
		if s.isFull() {
			return model.Errorf(model.ErrLimit, "there are too many silences")
		}
	}
	latest := model.MillisOf(s.opts.Now().Add(maxEmergencyTTL))
	if old, ok := s.Silence(change.Expire); ok && min(old.EndsAt, change.Put.EndsAt) > latest {
		return model.Errorf(model.ErrUnavailable, "without a quorum this change would replace the silence with one that lasts an hour at most; nothing was written")
	}
	if err := s.limitDuration(&change.Put, latest); err != nil {
		return err
	}
	return s.putOffline(ctx, actor, change.Put, action)
}

// isFull reports whether the cluster would reject another silence.
func (s *Store) isFull() bool {
	count := uint32(0)
	for range s.Silences() {
		count++
	}
	return s.opts.MaxSilences > 0 && count >= s.opts.MaxSilences
}

// limitDuration shortens the silence so that it ends by latest. An existing silence
// that already ends later keeps its end time, but cannot be extended.
func (s *Store) limitDuration(put *model.Silence, latest model.Millis) error {
	if old, ok := s.Silence(put.ID); ok && old.EndsAt > latest {
		if put.EndsAt > old.EndsAt {
			return model.Errorf(model.ErrUnavailable, "without a quorum a silence can be extended to an hour from now at most, and this one ends later already; nothing was written")
		}
		return nil // the cluster has agreed to this end, so emergencyNote would be false
	}
	if put.StartsAt >= latest {
		return model.Errorf(model.ErrUnavailable, "without a quorum a silence lasts an hour at most, and this one would begin later; nothing was written")
	}
	put.EndsAt = min(put.EndsAt, latest)
	if !IsEmergencyComment(put.Comment) {
		put.Comment = strings.TrimSpace(put.Comment + " " + emergencyNote)
	}
	return nil
}

func (s *Store) putOffline(ctx context.Context, actor model.Actor, put model.Silence, action string) error {
	put.Rev = 0
	if old, ok := s.Silence(put.ID); ok {
		put.UpdatedAt = max(put.UpdatedAt, old.UpdatedAt+1) // the later change wins
	}
	c := command.As(command.PutSilence{Silence: put, MaxSilences: s.opts.MaxSilences}, action, put.ID, DescribeSilence(&put))
	return s.opts.Proposer.ProposeOffline(ctx, actor, c)
}
