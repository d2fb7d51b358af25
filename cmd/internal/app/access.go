package app

import (
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// offlineAuthorizer returns a function that authorizes offline changes, which are changes that a
// node accepted without a quorum. The function checks whether the actor had the operator role.
func (n *Node) offlineAuthorizer() func(model.Actor, model.Millis) error {
	tokens := access.NewStore(access.StoreOptions{
		Records: func() access.Records { return n.machine.View() }, File: n.accessFile, BaseDir: n.loadOpts.ExtensionsDir, Now: n.opts.Now,
	})
	return func(actor model.Actor, madeAt model.Millis) error {
		return tokens.AuthorizeActor(actor, madeAt.Time(), access.Operator)
	}
}

// accessFile returns the tocsin.yml whose access block is in effect. It does not wait until a
// version is loaded, because the API must stay closed while loading is slow or fails.
func (n *Node) accessFile() []byte {
	if v := n.machine.View().Config(); v != nil {
		return v.Tocsin
	}
	if v := n.joinState.PreviousConfig(); v != nil {
		return v.Tocsin
	}
	return *n.ownExtensions.Load()
}

// readOwnExtensions reads this node's tocsin.yml, whose access block applies until the node has a
// version of the configuration. If the file is unreadable, anonymous requests are denied.
func (n *Node) readOwnExtensions() error {
	text, err := n.opts.Settings.configFiles().ReadExtensions()
	if err != nil {
		n.opts.Logger.Warn("Failed to read tocsin.yml; denying anonymous requests until the node has a configuration", "err", err)
		text = []byte("access: {anonymous: none}")
	}
	n.ownExtensions.Store(&text)
	return nil
}

// newAccessStore returns the store of the cluster's API tokens and its access block.
func (n *Node) newAccessStore() *access.Store {
	return access.NewStore(access.StoreOptions{
		Records: func() access.Records { return n.joinState.AccessRecords(n.machine.View()) },
		File:    n.accessFile,
		BaseDir: n.loadOpts.ExtensionsDir,
		Dial:    n.loadOpts.Dial,
		Writer:  n.proposer,
		Now:     n.cluster.Now,
		Logger:  n.opts.Logger,
	})
}
