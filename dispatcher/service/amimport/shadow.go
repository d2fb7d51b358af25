package amimport

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/alertmanager/silence/silencepb"

	"tocsin/dispatcher/loop"
	"tocsin/fsm"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// shadowInterval is the time between two polls of a Shadow.
const shadowInterval = 5 * time.Second

// ShadowOptions configures a [Shadow]. All fields are required.
type ShadowOptions struct {
	// URLs are the base URLs of the instances of one Alertmanager cluster. They must be distinct, and
	// may have credentials.
	URLs      []*url.URL
	Transport http.RoundTripper
	// Retention is how long silences are kept after they end.
	Retention time.Duration
	Machine   *fsm.Machine
	Proposer  Proposer
	Now       func() time.Time
	Logger    *slog.Logger
}

// Shadow mirrors the silences of an Alertmanager cluster into the replicated state, and counts the
// notifications of both systems. Its methods are safe for concurrent use, but only one Run may be
// active.
type Shadow struct {
	opts      ShadowOptions
	instances []peerAPI
	trial     trial // only poll uses it
	status    atomic.Pointer[model.ShadowStatus]
}

// StartShadow marks the state as that of a shadow, and polls Alertmanager once, so that its silences
// apply to the first alerts. It fails only if the mark cannot be written. Call it before the node has
// a configuration, so that no state ever has a shadow's notifications without the mark.
func StartShadow(ctx context.Context, o ShadowOptions) (*Shadow, error) {
	s := &Shadow{opts: o}
	for _, u := range o.URLs {
		s.instances = append(s.instances, peerAPI{transport: o.Transport, url: InstanceName(u), user: u.User})
	}
	record, marked := o.Machine.View().Record(model.RecordPolicy, model.ShadowRecord)
	if !marked || json.Unmarshal(record.Body, &s.trial) != nil {
		s.trial = trial{Since: model.MillisOf(o.Now()), Seq: o.Machine.View().HistorySeq()}
		if err := s.saveTrial(ctx); err != nil {
			return nil, fmt.Errorf("mark the data as a shadow's: %w", err)
		}
	}
	s.poll(ctx)
	return s, nil
}

// InstanceName returns the base URL of an instance without credentials or a trailing slash.
func InstanceName(u *url.URL) string {
	return strings.TrimRight((&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String(), "/")
}

// Run polls Alertmanager, and returns nil when ctx is done.
func (s *Shadow) Run(ctx context.Context) error {
	for loop.Sleep(ctx, shadowInterval) {
		s.poll(ctx)
	}
	return nil
}

// Status returns the result of the last poll, or nil if s is nil.
func (s *Shadow) Status() *model.ShadowStatus {
	if s == nil {
		return nil
	}
	return s.status.Load()
}

// RefuseSilence returns the error for a user's change of a silence. It has the kind model.ErrInvalid.
func (s *Shadow) RefuseSilence() error {
	return model.Errorf(model.ErrInvalid,
		"this node is a shadow, so its silences have no effect on real notifications; use Alertmanager at %s instead", s.Status().SilencesURL())
}

// reading is what one poll has read from one instance. A field is valid only if its error is nil.
type reading struct {
	silences                 []*silencepb.Silence
	counters                 counters
	silencesErr, countersErr error
}

// readInstances reads from all instances concurrently.
func (s *Shadow) readInstances(ctx context.Context) []reading {
	readings := make([]reading, len(s.instances))
	var wg sync.WaitGroup
	for i, api := range s.instances {
		r := &readings[i]
		wg.Go(func() { r.counters, r.countersErr = api.counters(ctx) })
		wg.Go(func() {
			r.silencesErr = api.silences(ctx, func(m *silencepb.MeshSilence) error {
				r.silences = append(r.silences, m.Silence)
				if len(r.silences) > maxCopyRecords {
					return errCopyTooLarge
				}
				return nil
			})
		})
	}
	wg.Wait()
	return readings
}

// poll updates the silences, the counts and the status. It logs each warning when it first appears.
func (s *Shadow) poll(ctx context.Context) {
	readings := s.readInstances(ctx)
	status := &model.ShadowStatus{Since: model.AtMillis(s.trial.Since)}
	tallies := make(map[string]tally)
	for i, r := range readings {
		instance := model.ShadowedInstance{URL: s.instances[i].url}
		if err := cmp.Or(r.silencesErr, r.countersErr); err != nil {
			instance.Error = err.Error()
		}
		status.Alertmanagers = append(status.Alertmanagers, instance)
		t := s.trial.Instances[instance.URL]
		if r.countersErr == nil {
			t.add(r.counters)
		}
		tallies[instance.URL] = t
	}
	s.trial.Instances = tallies // drops the instances that the flags no longer name

	cmds, skips := mirrorSilences(s.opts.Machine.View(), readings, model.MillisOf(s.opts.Now()), model.Millis(s.opts.Retention.Milliseconds()))
	err := cmp.Or(command.ProposeInBatches(ctx, s.opts.Proposer.Propose, cmds), s.trial.countOwn(s.opts.Machine), s.saveTrial(ctx))
	if err != nil {
		status.Problem = "failed to store Alertmanager's silences or the counts: " + err.Error()
	} else if len(skips) > 0 {
		status.Problem = fmt.Sprintf("Alertmanager's silences that the shadow ignores: %d; the first is %s: %s",
			len(skips), skips[0].Record, skips[0].Reason)
	}
	status.Counts = s.trial.counts()

	logged := s.status.Swap(status).Warnings()
	for _, w := range status.Warnings() {
		if ctx.Err() == nil && !slices.Contains(logged, w) {
			s.opts.Logger.Warn("Failed to follow Alertmanager; retrying", "problem", w)
		}
	}
}

// saveTrial stores the trial if it has changed.
func (s *Shadow) saveTrial(ctx context.Context) error {
	body, err := json.Marshal(s.trial)
	if stored, _ := s.opts.Machine.View().Record(model.RecordPolicy, model.ShadowRecord); err != nil || slices.Equal(stored.Body, body) {
		return err
	}
	put := command.PutRecord{Record: model.RecordPolicy, Name: model.ShadowRecord, BaseRev: model.AnyRev, Body: body}
	return command.ProposeInBatches(ctx, s.opts.Proposer.Propose, []command.Command{put})
}

// mirrorSilences returns the commands that make the silences in view match the readings, and the
// unexpired silences that Tocsin cannot represent.
//
// While an instance does not respond, only newer versions are copied, because the other instances
// may be behind it, or empty after a restart. Once all respond, their silences replace the stored
// ones, and a silence that none of them has is expired.
func mirrorSilences(view *fsm.View, readings []reading, now, retention model.Millis) (cmds []command.Command, skips []skipped) {
	newest, complete := make(map[string]*silencepb.Silence), true
	for _, r := range readings {
		if r.silencesErr != nil {
			complete = false
			continue
		}
		for _, p := range r.silences {
			if other := newest[p.Id]; other == nil || millis(other.UpdatedAt) < millis(p.UpdatedAt) {
				newest[p.Id] = p
			}
		}
	}
	for id, p := range newest {
		s, reason := convertSilence(p)
		put := command.PutSilence{Silence: s}
		stored, exists := view.Silence(id)
		if exists {
			put.BaseRev = stored.Rev
		}
		switch {
		case reason != "":
		case exists && fsm.SameSilence(stored, &s):
		case exists && !complete && stored.UpdatedAt >= s.UpdatedAt:
		case !exists && s.EndsAt+retention < now: // the next garbage collection would drop it again
		default:
			if err := command.Validate(put); err != nil {
				reason = err.Error()
			} else {
				cmds = append(cmds, put)
			}
		}
		if reason != "" && millis(p.EndsAt) > now {
			skips = append(skips, skipped{Record: id, Reason: reason})
		}
	}
	for s := range view.Silences() {
		if complete && newest[s.ID] == nil && !s.IsOver(now) {
			cmds = append(cmds, command.ExpireSilence{ID: s.ID, At: now})
		}
	}
	slices.SortFunc(skips, func(a, b skipped) int { return cmp.Compare(a.Record, b.Record) })
	return cmds, skips
}
