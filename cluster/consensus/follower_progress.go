package consensus

import (
	"context"
	"encoding/json"
	"time"

	"tocsin/cluster/transport"
	"tocsin/dispatcher/loop"
)

const (
	progressTimeout = time.Second // for a transport.RouteProgress request
	maxLag          = 100         // entries that a node may lack and still count as caught up
)

// IsCaughtUp queries a node and reports whether its log is within maxLag entries of the leader's.
func (t *Term) IsCaughtUp(ctx context.Context, s Server) bool {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	last := t.lastIndexOf(ctx, s)
	return last > 0 && last+maxLag >= t.e.raft.LastIndex()
}

// awaitCaughtUp waits up to progressTimeout for a node to have all current entries, and reports
// whether it does.
func (t *Term) awaitCaughtUp(ctx context.Context, s Server) bool {
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	want := t.e.raft.LastIndex()
	for {
		last := t.lastIndexOf(ctx, s)
		if last == 0 || last >= want || !loop.Sleep(ctx, progressTimeout/50) {
			return last >= want
		}
	}
}

// lastIndexOf asks a node for its last index. It returns 0 if the node does not respond or its disk
// has failed.
func (t *Term) lastIndexOf(ctx context.Context, s Server) uint64 {
	var p progress
	b, err := t.r.opts.Client.Call(ctx, s.Address, transport.RouteProgress, nil)
	if err != nil || json.Unmarshal(b, &p) != nil || p.Storage != "" {
		return 0
	}
	return p.LastIndex
}

// progress is the response to transport.RouteProgress.
type progress struct {
	LastIndex uint64 `json:"last_index"`
	Applied   uint64 `json:"applied"`
	Storage   string `json:"storage,omitempty"` // disk error, if any
}

func (r *Raft) progress() progress {
	p := progress{LastIndex: r.Status().LastIndex, Applied: r.opts.Machine.View().Index()}
	if _, err := r.DiskFailure(); err != nil {
		p.Storage = err.Error()
	}
	return p
}
