package app

import (
	"context"
	"path/filepath"

	"tocsin/cluster/datadir"
	"tocsin/cluster/join"
	"tocsin/cluster/recovery"
	"tocsin/dispatcher/oncall"
	"tocsin/httpapi/access"
)

// resumeJoin loads the saved progress of joining another cluster. It may move the data files, so it
// must run before they are opened.
func (n *Node) resumeJoin() error {
	dir := n.opts.Settings.DataDir
	record, err := openOrReplace(n, filepath.Join(dir, datadir.JoinFile), func() (datadir.Join, error) { return datadir.ResumeJoin(dir) })
	if err != nil {
		return err
	}
	if record.IsPending() && n.mustContinueAlone() {
		abandoned, err := recovery.DataDir{Path: dir, Now: n.opts.Now}.AbandonJoin(record)
		if err != nil {
			return err
		}
		if abandoned {
			n.opts.Logger.Warn("Abandoned an unfinished join; continuing as the previous cluster", "reason", "--cluster.listen-address is empty")
			record = datadir.Join{}
		}
	}
	n.joinState = join.NewState(record, join.StateOptions{
		DataDir: dir, LocalFile: localFile, Inherited: &n.inherited, Now: n.opts.Now, Logger: n.opts.Logger,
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
		AutoJoin:    n.opts.Settings.Raft.AutoRecover && len(n.opts.Settings.Cluster.Peers) > 0,
		Authorize: func(ctx context.Context, token string) (oncall.Caller, error) {
			ctx, err := tokens.Authorize(ctx, token, access.Operator, n.rollout.Teams())
			if err != nil {
				return oncall.Caller{}, err
			}
			return access.Caller(ctx), nil
		},
		AccessEffects:   tokens.DescribeFileChange,
		MaxSilences:     uint32(max(0, n.opts.Settings.Silences.Max)),
		SilencesChanged: n.unreplicatedChanged,
		Restart:         n.requestRestart,
		Logger:          n.opts.Logger,
	})
	n.startTask("join", closeTimeout, n.joiner.Run)
	n.startStrandedCheck()
	return nil
}
