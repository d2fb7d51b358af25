package app

import (
	"context"

	"tocsin/dispatcher/service/button"
	"tocsin/dispatcher/service/oncall"
	"tocsin/fsm/model"
)

// listenerKey ranks the nodes for listening to chat services. The first node listens, and the next
// one takes over the bots that fail there.
var listenerKey = model.DeliveryKey{Receiver: "buttons"}

// startButtons creates the service for button presses. It stays idle until a configuration has
// buttons.
func (n *Node) startButtons() error {
	acks := oncall.NewAcks(n.acks, n.silences, n.proposer.CatchUp, n.cluster.Now)
	acks.Groups = n.dispatcher.Groups
	n.buttons = button.New(button.Options{
		Groups:     n.dispatcher.Groups,
		Acks:       acks,
		Silences:   n.newSilenceService(),
		CatchUp:    n.proposer.CatchUp,
		ClusterID:  func() model.ClusterID { return n.machine.View().Cluster() },
		LinkSecret: n.linkSecret,
		Changes:    n.changes,
		HasAlerts:  n.hasAlerts,
		Turn:       n.botsToListenTo,
		SetFailing: n.cluster.Peers.SetFailingBots,
		HasQuorum:  func() bool { return n.cluster.Peers.Quorum().Held },
		NodeName:   func() string { return n.cluster.Status().Node.Name },
		Now:        n.cluster.Now,
		Logger:     n.opts.Logger,
		Registerer: n.opts.Registerer,
	})
	n.closers.push("buttons", closeTimeout, func(context.Context) error {
		n.buttons.Close()
		return nil
	})
	return nil
}

// botsToListenTo implements button.Options.Turn. A node must have the alerts and a
// cluster first, or it would consume presses that it cannot carry out.
func (n *Node) botsToListenTo() button.Bots {
	if !n.hasAlerts() || n.machine.View().Cluster() == "" {
		return 0
	}
	return n.cluster.Peers.BotsLeft(listenerKey)
}

// hasAlerts implements button.Options.HasAlerts.
func (n *Node) hasAlerts() bool {
	select {
	case <-n.exchange.Synced():
		return true
	default:
		return false
	}
}

func (n *Node) linkSecret() []byte { return n.machine.View().LinkSecret() }

// buttonStatus implements health.ReporterOptions.Buttons.
func (n *Node) buttonStatus(peers []model.Peer) *model.ButtonStatus {
	status := n.buttons.Status()
	if status == nil || n.machine.View().Cluster() == "" {
		return status
	}
	first := n.cluster.Peers.First(listenerKey)
	for _, p := range peers {
		if first != "" && p.ID == first {
			status.Listener = p.DisplayName()
		}
	}
	return status
}
