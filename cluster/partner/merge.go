package partner

import (
	"context"
	"crypto/rand"
	"iter"
	"slices"
	"time"

	"github.com/google/uuid"

	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// replica is this node's copy of the partner's state. It is immutable once published.
type replica struct {
	state   state
	cluster model.ClusterID
	terms   Terms
	// lastContact is when the last report arrived, with a monotonic reading.
	lastContact time.Time
	// clockAhead is how far the partner's clock is ahead. Offsets within fetchTimeout are recorded
	// as 0, because they could be due to the report's time in transit.
	clockAhead time.Duration
	// complete is set once all buckets have been fetched.
	complete bool
}

// overlay converts the partner's entry to an overlay for v. It reports false if there is nothing to
// merge.
func (r *replica) overlay(v *fsm.View, s *reportedEntry) (model.Overlay, bool) {
	e, ok := v.Entry(s.Key)
	if !ok {
		e = &model.Entry{}
	}
	o := model.Overlay{
		Key: s.Key, Origin: model.PartnerOrigin(r.cluster), Epoch: s.Epoch, Seq: s.Seq,
		Must: s.Must, Maybe: s.Maybe, Resolved: s.Resolved, Doubt: s.Doubt, Data: s.Data,
	}
	if o.Seq == 0 || o.IsCoveredBy(e.Merged) {
		return o, false
	}
	if s.Stamp > 0 {
		o.Stamp = s.Stamp - model.Millis(r.clockAhead.Milliseconds())
	}
	if own := (model.Overlay{Origin: selfOf(v), Seq: e.OwnRev}); e.OwnRev == 0 || own.IsCoveredBy(s.Seen) {
		o.BaseRev, o.BaseGen = e.Rev, e.Gen
		// This cluster's failed attempts may have reached the receiver anyway. The partner does not
		// know about them, so keep their alerts in Maybe.
		o.Maybe = o.Maybe.Union(e.Maybe.Intersect(e.Doubt.Alerts).Minus(o.Must).Minus(o.Resolved))
	}
	return o, true
}

// change is a list of commands that must be in the same log entry.
type change []command.Command

// changes yields the changes that bring v up to date with the partner.
func (r *replica) changes(v *fsm.View, now model.Millis) iter.Seq[change] {
	return func(yield func(change) bool) {
		for i := range r.state {
			b := &r.state[i]
			for _, c := range slices.Concat(newSilences(v, b, now), newRecords(v, b, now), r.newEntries(v, b)) {
				if !yield(c) {
					return
				}
			}
		}
	}
}

func (r *replica) newEntries(v *fsm.View, b *bucket) (all []change) {
	for i := range b.Sent {
		// Wait for a live claim to end. Merging now would leave the overlay's alerts in doubt, even
		// if the claimed send fails.
		if e, ok := v.Entry(b.Sent[i].Key); ok && e.Claim != nil {
			continue
		}
		if o, ok := r.overlay(v, &b.Sent[i]); ok {
			all = append(all, change{command.MergeOverlay{Overlay: o}})
		}
	}
	return all
}

func newSilences(v *fsm.View, b *bucket, now model.Millis) (all []change) {
	for _, s := range b.Silences {
		s.Rev = 0
		put, action := command.PutSilence{Silence: s}, "silence.create"
		current, ok := v.Silence(s.ID)
		switch {
		case !ok && s.State(now) == model.SilenceExpired: // it may have been garbage-collected here
			continue
		case ok && (current.UpdatedAt >= s.UpdatedAt || fsm.SameSilence(current, &s)):
			continue
		case !isValidSilence(&s):
			continue
		case ok:
			put.BaseRev = current.Rev
			action = "silence.change"
		}
		detail := s.MatcherText() + " until " + model.AtMillis(s.EndsAt).UTC().Format(time.RFC3339) + ", created by " + s.CreatedBy
		all = append(all, change{command.As(put, action, s.ID, detail)})
	}
	return all
}

// isValidSilence reports whether the API could have created s. Any other silence might match every
// alert, or have an ID by which it cannot be expired.
func isValidSilence(s *model.Silence) bool {
	id, err := uuid.Parse(s.ID)
	return err == nil && id.String() == s.ID && silence.Validate(s) == nil
}

func newRecords(v *fsm.View, b *bucket, now model.Millis) (all []change) {
	for _, r := range b.Records {
		// This rejects all kinds but the timed ones, so a partner cannot write tokens or policies.
		l, err := model.LifetimeOf(r)
		if err != nil || l.ID != r.Name {
			continue
		}
		put := command.PutRecord{Record: r.Kind, Name: r.Name, Body: r.Body}
		switch current, ok := v.Record(r.Kind, r.Name); {
		case !ok && !l.IsOver(now) && v.RecordCount(r.Kind) < model.MaxRecords:
			// An ended record is not copied, because it may have been garbage-collected here.
			all = append(all, change{command.As(put, r.Kind.String()+".create", r.Name, "by "+l.By)})
		case ok && model.EndsSooner(r, current):
			put.BaseRev = current.Rev
			all = append(all, change{command.As(put, r.Kind.String()+".end", r.Name, "by "+l.By)})
		}
	}
	return all
}

// Limits on one proposal. Any remaining changes are proposed after the next exchange.
const (
	maxMergeCommands = 2048
	maxMergeBytes    = 1 << 20
	mergeTimeout     = 3 * time.Second
)

// merge proposes the partner's changes, if this node is the leader.
func (l *Link) merge(ctx context.Context, s *session) {
	if !l.opts.Raft.IsLeader() {
		return
	}
	var batch []command.Command
	size, now := 0, model.MillisOf(l.opts.Now())
	for c := range s.partnerState.Load().changes(l.opts.View(), now) {
		l.sign(c, s.config.Load().Name)
		encoded, err := command.Encode(command.Envelope{Stamp: now, Commands: c})
		if err != nil {
			l.opts.Logger.Debug("Skipped invalid change from partner", "err", err)
			continue
		}
		batch = append(batch, c...)
		size += len(encoded)
		if len(batch) >= maxMergeCommands || size >= maxMergeBytes {
			break
		}
	}
	if len(batch) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, mergeTimeout)
	defer cancel()
	if _, err := l.opts.Raft.Propose(ctx, batch...); err != nil {
		l.opts.Logger.Debug("Changes from partner not merged yet", "count", len(batch), "err", err)
	}
}

// sign sets the partner as the actor of the audited commands in c.
func (l *Link) sign(c change, name string) {
	for i := range c {
		if _, ok := c[i].(command.Signed); ok {
			var token model.Token
			rand.Read(token[:]) // never fails
			c[i] = command.SignedBy(model.Actor{Name: "partner:" + name}, l.opts.Self, token, c[i])
		}
	}
}
