package consensus

import (
	"context"
	"errors"

	"github.com/hashicorp/raft"
)

// ErrLogInUse means that Bootstrap failed because the log already has entries or a vote.
var ErrLogInUse = errors.New("the raft log is in use")

// Bootstrap creates a cluster with the given voters. It returns ErrLogInUse if the log is not
// empty.
func (r *Raft) Bootstrap(ctx context.Context, members []Server) error {
	e := r.engine.Load()
	if e == nil {
		return ErrStorage
	}
	var cfg raft.Configuration
	for _, s := range members {
		cfg.Servers = append(cfg.Servers, raft.Server{ID: raft.ServerID(s.ID), Address: raft.ServerAddress(s.Address)})
	}
	err := e.await(ctx, func() raft.Future { return e.raft.BootstrapCluster(cfg) })
	if errors.Is(err, raft.ErrCantBootstrap) {
		return ErrLogInUse
	}
	return err
}

// ResetIfNeverLed calls Reset if the cluster has never had a leader, that is, if the log holds at
// most the entry written by Bootstrap. It reports whether it called Reset. If a leader appends an
// entry before the engine has stopped, onClosed is skipped.
func (r *Raft) ResetIfNeverLed(cause error, onClosed func()) bool {
	e := r.engine.Load()
	if e == nil || e.raft.LastIndex() > 1 {
		return false
	}
	e.fail(&resetError{cause, func() {
		if e.raft.LastIndex() <= 1 {
			onClosed()
		}
	}})
	return true
}

// StandForElection starts an election now. Use it when there cannot be a leader yet, to avoid
// waiting for the heartbeat timeout.
func (r *Raft) StandForElection() {
	e := r.engine.Load()
	if e == nil || e.raft.State() != raft.Follower {
		return
	}
	req := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(e.id)}}
	_ = e.trans.TimeoutNow(raft.ServerID(e.id), e.trans.LocalAddr(), req, &raft.TimeoutNowResponse{})
}
