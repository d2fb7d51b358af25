package app

import (
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// offlineAuthorizer returns a function that authorizes offline changes, which are changes that a
// node accepted without a quorum. The function checks whether the actor had the operator role.
func (n *Node) offlineAuthorizer() func(model.Actor, model.Millis) error {
	tokens := access.NewStore(access.StoreOptions{Records: func() access.Records { return n.machine.View() }, Now: n.opts.Now})
	return func(actor model.Actor, madeAt model.Millis) error {
		return tokens.AuthorizeActor(actor, madeAt.Time(), access.Operator)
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
