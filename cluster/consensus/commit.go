package consensus

import (
	"sync"

	"github.com/hashicorp/raft"
)

// announcer sends followers the leader's commit index as soon as it advances. Raft itself sends
// it with the next entries or after commitTimeout, and every proposal of a follower would wait
// for that.
//
// An announcement is an AppendEntries request without entries, as Raft's own are. It is not
// retried and its response is ignored: Raft's next request carries the same index.
type announcer struct {
	send func(raft.ServerID, raft.ServerAddress, *raft.AppendEntriesRequest, *raft.AppendEntriesResponse) error
	// committed is the commit index if this node leads in that term, else 0.
	committed func(term uint64) uint64
	senders   sync.WaitGroup // at most one for each follower

	mu        sync.Mutex // guards followers and their fields
	followers map[raft.ServerID]*follower
}

// follower is what the announcer knows of one.
type follower struct {
	address raft.ServerAddress
	// last has no entries. Its previous entry is the last one that the follower is known to
	// share with the leader, and its commit index is the last one that was sent.
	last    raft.AppendEntriesRequest
	sending bool
}

// accepted records that a follower has accepted req, which is not a heartbeat. Its entries may
// be committed already, if other followers were faster.
func (a *announcer) accepted(id raft.ServerID, address raft.ServerAddress, req raft.AppendEntriesRequest) {
	if n := len(req.Entries); n > 0 {
		req.PrevLogEntry, req.PrevLogTerm = req.Entries[n-1].Index, req.Entries[n-1].Term
	}
	req.Entries = nil
	a.mu.Lock()
	defer a.mu.Unlock()
	p := a.followers[id]
	if p == nil {
		p = new(follower)
		a.followers[id] = p
	}
	p.address, p.last = address, req
	a.start(id, p)
}

// announce sends the commit index to the followers that lack it. It does not block.
func (a *announcer) announce() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for id, p := range a.followers {
		a.start(id, p)
	}
}

// start sends an announcement if one is due and none is in flight. The caller holds mu.
func (a *announcer) start(id raft.ServerID, p *follower) {
	// Beyond the shared entry the follower may have entries of an older leader, and would
	// commit those.
	index := min(a.committed(p.last.Term), p.last.PrevLogEntry)
	if p.sending || index <= p.last.LeaderCommitIndex {
		return
	}
	p.sending, p.last.LeaderCommitIndex = true, index
	address, req := p.address, p.last
	a.senders.Go(func() {
		_ = a.send(id, address, &req, new(raft.AppendEntriesResponse))
		a.mu.Lock()
		defer a.mu.Unlock()
		p.sending = false
		a.start(id, p)
	})
}
