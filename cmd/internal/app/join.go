package app

import (
	"context"
	"path/filepath"

	"tocsin/cluster/datadir"
	"tocsin/cluster/join"
	"tocsin/dispatcher/service/authz"
	"tocsin/httpapi/access"
)

// loadJoin loads the data that a node has yet to import after a move.
func (n *Node) loadJoin() error {
	dir := n.opts.Settings.DataDir
	record, err := openOrReplace(n, filepath.Join(dir, datadir.JoinFile), func() (datadir.Join, error) { return datadir.LoadJoin(dir) })
	if err != nil {
		return err
	}
	n.joinState = join.NewState(record, join.StateOptions{
		DataDir: dir, Inherited: &n.inherited, Now: n.opts.Now, Logger: n.opts.Logger,
	})
	return nil
}

// startJoiner creates the Joiner, which completes a pending join in the background.
func (n *Node) startJoiner() error {
	tokens := n.newAccessStore()
	n.joiner = join.New(n.joinState, join.Options{
		Cluster:     n.cluster,
		Members:     n.cluster.Members,
		Raft:        n.cluster.Raft,
		Machine:     n.machine,
		Quorum:      n.cluster.Peers.Quorum,
		CatchUp:     n.proposer.CatchUp,
		WaitLoaded:  n.rollout.WaitLoaded,
		CheckConfig: n.rollout.CheckOnAllVoters,
		Authorize: func(ctx context.Context, token string) (authz.Caller, error) {
			ctx, err := tokens.Authorize(ctx, token, access.Operator, n.rollout.Teams())
			if err != nil {
				return authz.Caller{}, err
			}
			return access.Caller(ctx), nil
		},
		AccessEffects:    tokens.DescribeFileChange,
		MaxSilences:      uint32(max(0, n.opts.Settings.Silences.Max)),
		OverridesChanged: n.dispatcher.OverridesChanged,
		Logger:           n.opts.Logger,
	})
	n.startTask("join", closeTimeout, n.joiner.Run)
	return nil
}
