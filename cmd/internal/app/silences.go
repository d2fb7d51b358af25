package app

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cluster/consensus"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/event"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// silences are the cluster's silences for the API.
type silences struct {
	view    func() silenceView
	propose func(context.Context, model.Actor, ...command.Command) ([]command.Result, error)
	max     uint32
	// log gets a line for each change; nil: none.
	log *slog.Logger
	// events writes each change down.
	events *event.Recorder
	// alone takes a change that is made without a quorum.
	alone func(context.Context, command.Signed) error
	// now is the corrected wall clock.
	now func() time.Time
}

// Silence is the silence of that ID.
func (s *silences) Silence(id string) (*model.Silence, bool) { return s.view().Silence(id) }

// Silences are all silences.
func (s *silences) Silences() iter.Seq[*model.Silence] { return s.view().Silences() }

// WriteSilence has the cluster carry a plan out, in one step. Without a quorum this node and
// those that it reaches do, as far as writeWithoutQuorum allows it.
func (s *silences) WriteSilence(ctx context.Context, p silence.Change) error {
	var cmds []command.Command
	if p.Expire != "" {
		cmds = append(cmds, command.ExpireSilence{ID: p.Expire, At: p.At})
	}
	if p.Put.ID != "" {
		cmds = append(cmds, described(command.PutSilence{Silence: p.Put, BaseRev: p.BaseRev, MaxSilences: s.max}))
	}
	results, err := s.propose(ctx, access.Actor(ctx), cmds...)
	if none := (*consensus.NoQuorumError)(nil); errors.As(err, &none) {
		p, err = s.writeWithoutQuorum(ctx, p)
	}
	if err != nil {
		return err
	}
	for _, r := range results {
		if err := r.Err(); err != nil {
			return err
		}
	}
	s.logChange(p)
	if p.Expire != "" {
		s.events.SilenceEnded(p.Expire)
	}
	if p.Put.ID != "" {
		s.events.SilenceSet(&p.Put, p.BaseRev == 0)
	}
	return nil
}

// logChange logs what was changed, if that is enabled.
func (s *silences) logChange(p silence.Change) {
	if s.log == nil {
		return
	}
	if p.Expire != "" {
		s.log.Info("a silence was ended", "id", p.Expire)
	}
	if p.Put.ID != "" {
		s.log.Info("a silence was set", "id", p.Put.ID, "new", p.BaseRev == 0, "created_by", p.Put.CreatedBy, "comment", p.Put.Comment,
			"starts_at", p.Put.StartsAt.Time(), "ends_at", p.Put.EndsAt.Time())
	}
}

// silenceCounts is Alertmanager's metric of silences by state. It counts at
// each scrape, because states change with time alone.
type silenceCounts struct {
	view func() silenceView
	now  func() time.Time
	desc *prometheus.Desc
}

func newSilenceCounts(view func() silenceView, now func() time.Time) *silenceCounts {
	return &silenceCounts{view, now, prometheus.NewDesc("alertmanager_silences", "How many silences by state.", []string{"state"}, nil)}
}

// Describe is for the registry.
func (s *silenceCounts) Describe(ch chan<- *prometheus.Desc) { ch <- s.desc }

// Collect is for the registry.
func (s *silenceCounts) Collect(ch chan<- prometheus.Metric) {
	counts := map[model.SilenceState]int{model.SilencePending: 0, model.SilenceActive: 0, model.SilenceExpired: 0}
	now := model.MillisOf(s.now())
	for silence := range s.view().Silences() {
		counts[silence.State(now)]++
	}
	for state, count := range counts {
		ch <- prometheus.MustNewConstMetric(s.desc, prometheus.GaugeValue, float64(count), state.String())
	}
}

// maxEmergency bounds a silence that is made without a quorum. Nodes that this one does not
// reach do not know of it, and its own side may be wrong about what goes on.
const maxEmergency = time.Hour

// emergencyNote is added to the comment of such a silence, where all clients show it.
const emergencyNote = "(emergency silence: made without a quorum, so it lasts an hour at most, and nodes that were not reached did not know of it)"

// writeWithoutQuorum carries out a plan on this node and those that it reaches, and returns what
// it made of it. The cluster gets it when the quorum is back.
func (s *silences) writeWithoutQuorum(ctx context.Context, p silence.Change) (silence.Change, error) {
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

func (s *silences) putWithoutQuorum(ctx context.Context, p *silence.Change) error {
	if p.Put.Repeats() {
		return model.Errorf(model.ErrUnavailable, "without a quorum a silence that repeats can only be expired; add an ordinary silence for now")
	}
	action := "silence.change"
	if p.BaseRev == 0 {
		action = "silence.create"
		if s.full() {
			return model.Errorf(model.ErrLimit, "there are too many silences")
		}
	}
	if err := s.shorten(&p.Put, model.MillisOf(s.now())); err != nil {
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
// before, if that is later. It refuses to extend a silence that lasts longer already.
func (s *silences) shorten(put *model.Silence, now model.Millis) error {
	latest := now + model.Millis(maxEmergency.Milliseconds())
	if old, ok := s.view().Silence(put.ID); ok && old.EndsAt > latest {
		if put.EndsAt > old.EndsAt {
			return model.Errorf(model.ErrUnavailable, "without a quorum a silence can be extended to an hour from now at most, and this one ends later already; nothing was written")
		}
		return nil // the cluster has agreed to this end, so the note would be false
	}
	if put.StartsAt >= latest {
		return model.Errorf(model.ErrUnavailable, "without a quorum a silence lasts an hour at most, and this one would begin later; nothing was written")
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

// proposeLater has a change count on this node and on those it reaches now, and in the cluster
// once there is a quorum.
func (n *Node) proposeLater(ctx context.Context, c command.Signed) error {
	if err := n.join.refuseWrites(); err != nil {
		return err
	}
	if err := access.Reauthorize(ctx); err != nil {
		return err
	}
	signed := command.SignedBy(access.Actor(ctx), n.cluster.ID(), newToken(), c)
	return n.cluster.Offline.Writes.Put(ctx, signed, model.MillisOf(n.cluster.Now()))
}

const (
	// rulesEvery is how often the leader looks at the rules of silences. A window ends on time
	// without it: this only delays writing the next one.
	rulesEvery = 2 * time.Second
	// ruleTimeout bounds the write of one silence.
	ruleTimeout = 10 * time.Second
)

// silenceRules writes the next windows of silences that repeat, and expires those that last
// until resolved, while this node leads. It is for one goroutine.
type silenceRules struct {
	node *Node
	// keeper is nil while the node does not lead.
	keeper *silence.Scheduler
}

func (n *Node) openSilenceRules() error {
	r := &silenceRules{node: n}
	n.background("rules of silences", closeFile, func(ctx context.Context) error {
		every(ctx, rulesEvery, func() { r.apply(ctx) })
		return nil
	})
	return nil
}

func (r *silenceRules) apply(ctx context.Context) {
	n := r.node
	if n.cluster.Status().Node.State != model.StateLeader {
		r.keeper = nil
		return
	}
	if r.keeper == nil {
		r.keeper = silence.NewScheduler(r.alerts, n.opts.Logger)
	}
	for _, s := range r.keeper.Due(n.machine.View(), n.cluster.Now()) {
		if err := r.write(ctx, s); err != nil && ctx.Err() == nil {
			n.opts.Logger.Warn("A silence was not changed by its rule; the leader will retry", "id", s.ID, "err", err)
		}
	}
}

func (r *silenceRules) write(ctx context.Context, s model.Silence) error {
	ctx, cancel := context.WithTimeout(ctx, ruleTimeout)
	defer cancel()
	results, err := r.node.propose(ctx, access.Actor(ctx), command.PutSilence{Silence: s, BaseRev: s.Rev})
	if err != nil {
		return err
	}
	if err := results[0].Err(); err != nil {
		return err
	}
	r.node.events.SilenceSet(&s, false)
	r.node.opts.Logger.Info("A silence was changed by its rule", "id", s.ID, "rule", silence.RuleText(&s),
		"starts_at", model.AtMillis(s.StartsAt).Time, "ends_at", model.AtMillis(s.EndsAt).Time)
	return nil
}

func (r *silenceRules) alerts(yield func(*alert.Alert) bool) {
	for record := range r.node.alerts.All() {
		if !yield(record.Load()) {
			return
		}
	}
}
