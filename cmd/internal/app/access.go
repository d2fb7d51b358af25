package app

import (
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// offlineAuthorizer returns the check for changes that were made without a quorum.
func (n *Node) offlineAuthorizer() func(model.Actor, model.Millis) error {
	keys := access.NewStore(access.StoreOptions{Records: func() access.Records { return n.machine.View() }, Now: n.opts.Now})
	return func(who model.Actor, made model.Millis) error {
		return keys.AuthorizeActor(who, made.Time(), access.Operator)
	}
}

// newAccessStore returns the store of the cluster's API tokens and access policy.
func (n *Node) newAccessStore() *access.Store {
	return access.NewStore(access.StoreOptions{
		Records: func() access.Records { return n.joinState.AccessRecords(n.machine.View()) },
		Writer:  n.proposer,
		Now:     n.cluster.Now,
		Logger:  n.opts.Logger,
	})
}
