package app

import (
	"context"
	"fmt"

	"tocsin/dispatcher/service/silences"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
)

// openSilences creates the store of silences and acknowledgements.
func (n *Node) openSilences() error {
	s := &n.opts.Settings.Silences
	var refuse func() error
	if n.shadow != nil {
		refuse = n.shadow.RefuseSilence
	}
	n.silences = silences.NewStore(silences.StoreOptions{
		View: func() silences.View {
			return silences.View{State: n.machine.View(), Offline: n.cluster.Offline.Writes.Changes(), Inherited: n.inherited.Load()}
		},
		Proposer:       n.proposer,
		MaxSilences:    uint32(max(0, s.Max)),
		RefuseSilences: refuse,
		LogSilences:    s.Log,
		Events:         n.events,
		Now:            n.cluster.Now,
		Logger:         n.opts.Logger,
	})
	if n.opts.Registerer != nil {
		if err := n.opts.Registerer.Register(n.silences); err != nil {
			return fmt.Errorf("register metrics: %w", err)
		}
	}
	return nil
}

// newSilenceService returns the service through which users write silences.
func (n *Node) newSilenceService() *silences.Service {
	s := silences.New(n.silences, n.proposer.CatchUp, n.opts.Settings.Silences.MaxSizeBytes, n.cluster.Now)
	s.Limits = func() silence.Limits {
		if running := n.rollout.Running(); running != nil {
			return silence.Limits(running.Extensions.Silences)
		}
		return silence.Limits{}
	}
	return s
}

// startSilenceRules starts the loop in which the leader maintains recurring silences, and silences
// that last until their alerts resolve.
func (n *Node) startSilenceRules() error {
	if n.shadow != nil {
		return nil // only Alertmanager changes its silences
	}
	isLeader := func() bool { return n.cluster.State() == model.StateLeader }
	n.startTask("silence rules", closeTimeout, func(ctx context.Context) error {
		return n.silences.RunSilenceRules(ctx, n.alerts, isLeader)
	})
	return nil
}
