package app

import (
	"context"
	"strings"
	"time"

	"tocsin/dispatcher/mute"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/answer"
)

// maxEmergency bounds a silence that is made without a quorum. Nodes that this one does not
// reach do not know of it, and its own side may be wrong about what goes on.
const maxEmergency = time.Hour

// emergencyNote is added to the comment of such a silence, where all clients show it.
const emergencyNote = "(emergency silence: made without a quorum, so it lasts an hour at most, and nodes that were not reached did not know of it)"

// writeWithoutQuorum carries out a plan on this node and those that it hears, and returns what
// it made of it. The cluster gets it when the quorum is back.
func (s *silences) writeWithoutQuorum(ctx context.Context, p mute.SilenceChange) (mute.SilenceChange, error) {
	if p.Put.ID != "" {
		if err := s.putWithoutQuorum(ctx, &p); err != nil {
			return p, err // what it replaces still counts
		}
	}
	old, ok := s.view().Silence(p.Expire)
	if !ok {
		return p, nil
	}
	ended := *old
	ended.StartsAt, ended.EndsAt, ended.UpdatedAt = min(old.StartsAt, p.At), p.At, p.At
	return p, s.keep(ctx, ended, "silence.expire")
}

func (s *silences) putWithoutQuorum(ctx context.Context, p *mute.SilenceChange) error {
	if p.Put.Repeats() {
		return &answer.Refusal{Why: "without a quorum a silence that repeats can only be expired; add an ordinary silence for now"}
	}
	action := "silence.change"
	if p.BaseRev == 0 {
		action = "silence.create"
		if s.full() {
			return detailed(answer.ErrLimit, "there are too many silences")
		}
	}
	if err := s.shorten(&p.Put, model.Millis(s.now().UnixMilli())); err != nil {
		return err
	}
	return s.keep(ctx, p.Put, action)
}

// full reports whether the cluster would not take another silence.
func (s *silences) full() bool {
	count := uint32(0)
	for range s.view().Silences() {
		count++
	}
	return s.max > 0 && count >= s.max
}

// shorten lets a silence last maxEmergency from now, or as long as the cluster has agreed to
// before, if that is later.
func (s *silences) shorten(put *model.Silence, now model.Millis) error {
	latest := now + model.Millis(maxEmergency.Milliseconds())
	if old, ok := s.view().Silence(put.ID); ok {
		latest = max(latest, old.EndsAt)
	}
	if put.StartsAt >= latest {
		return &answer.Refusal{Why: "without a quorum a silence lasts an hour at most, and this one would begin later; nothing was written"}
	}
	put.EndsAt = min(put.EndsAt, latest)
	if !strings.HasSuffix(put.Comment, emergencyNote) {
		put.Comment = strings.TrimSpace(put.Comment + " " + emergencyNote)
	}
	return nil
}

func (s *silences) keep(ctx context.Context, silence model.Silence, action string) error {
	silence.Rev = 0
	if old, ok := s.view().Silence(silence.ID); ok {
		silence.UpdatedAt = max(silence.UpdatedAt, old.UpdatedAt+1) // the later change counts
	}
	put := command.PutSilence{Silence: silence, MaxSilences: s.max}
	c := command.As(put, action, silence.ID, silenceText(&silence))
	return s.alone(ctx, c)
}

// proposeLater has a change count on this node and on those it hears now, and in the cluster
// once there is a quorum.
func (n *Node) proposeLater(ctx context.Context, c command.Signed) error {
	signed := command.SignedBy(access.Actor(ctx), n.cluster.ID(), newToken(), c)
	return n.cluster.Writes().Put(ctx, signed, model.Millis(n.cluster.Now().UnixMilli()))
}
