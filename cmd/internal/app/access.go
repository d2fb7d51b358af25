package app

import (
	"crypto/rand"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// authorizeWaiting returns the check for changes that were made without a quorum.
func (n *Node) authorizeWaiting() func(model.Actor, model.Millis) error {
	keys := access.NewStore(access.StoreOptions{Records: func() access.Records { return n.machine.View() }, Now: n.opts.Now})
	return func(who model.Actor, made model.Millis) error {
		return keys.AuthorizeActor(who, made.Time(), access.Operator)
	}
}

// keys are the cluster's API tokens.
func (n *Node) keys() *access.Store {
	return access.NewStore(access.StoreOptions{
		Records: func() access.Records { return n.joinState.AccessRecords(n.machine.View()) },
		Writer:  n.proposer,
		Now:     n.cluster.Now,
		Logger:  n.opts.Logger,
	})
}

// newToken names a proposal.
func newToken() model.Token {
	var t model.Token
	rand.Read(t[:]) // never fails
	return t
}
