package app

import (
	"context"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/mute"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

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
	keeper *mute.Keeper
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
		r.keeper = mute.NewKeeper(r.alerts, n.opts.Logger)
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
	results, err := r.node.propose(ctx, command.PutSilence{Silence: s, BaseRev: s.Rev})
	if err != nil {
		return err
	}
	if err := resultError(results[0]); err != nil {
		return err
	}
	r.node.events.SilenceSet(&s, false)
	r.node.opts.Logger.Info("A silence was changed by its rule", "id", s.ID, "rule", mute.RuleText(&s),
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
