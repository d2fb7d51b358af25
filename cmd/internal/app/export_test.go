package app

import (
	"context"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// PutUnchecked activates v without checking that it loads.
func (n *Node) PutUnchecked(ctx context.Context, v *model.ConfigVersion) error {
	_, err := n.proposer.Propose(ctx, model.Actor{}, command.PutConfig{Token: model.Token{0xff}, Version: *v.Texts()})
	return err
}

// OpenOrCopy opens a node as Serve does.
func OpenOrCopy(ctx context.Context, o Options) (*Node, error) {
	o.setDefaults()
	return openOrCopy(ctx, o, nil)
}

// Reopen restarts n as Serve does. It calls whileClosed between the two runs.
func (n *Node) Reopen(ctx context.Context, whileClosed func() Options) (*Node, error) {
	n.willReopen = true
	if err := n.Close(ctx); err != nil {
		return nil, err
	}
	o := whileClosed()
	o.setDefaults()
	return openOrCopy(ctx, o, n.opts.temp)
}

// SetDefaults prepares o as Serve does, so that the nodes opened with it belong to one process.
func (o *Options) SetDefaults() { o.setDefaults() }

// AwaitConfig waits for a configuration, as a node with listeners does before it serves requests.
func (n *Node) AwaitConfig(ctx context.Context) { n.awaitConfig(ctx) }

// Left returns a channel that is closed when the node has left its cluster and must be stopped.
func (n *Node) Left() <-chan struct{} { return n.left }

// StoredAlerts returns the number of alerts in the store, including the resolved ones.
func (n *Node) StoredAlerts() int { return n.alerts.Len() }

// PullState returns the gossip state of the Alertmanager at address.
func (n *Node) PullState(ctx context.Context, address, label string) ([]byte, error) {
	return n.pullState(ctx, address, label)
}
