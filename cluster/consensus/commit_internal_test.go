package consensus

import (
	"slices"
	"testing"

	"github.com/hashicorp/raft"
)

// A follower is sent each commit index once, and none beyond what it shares with the leader.
func TestAnnouncerStopsAtTheSharedEntry(t *testing.T) {
	type announcement struct{ prev, prevTerm, commit uint64 }
	var got []announcement
	var commit uint64
	a := announcer{
		followers: make(map[raft.ServerID]*follower),
		committed: func(uint64) uint64 { return commit },
		send: func(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, _ *raft.AppendEntriesResponse) error {
			got = append(got, announcement{req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex})
			return nil
		},
	}
	a.accepted("b", "", raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 4, Entries: []*raft.Log{{Index: 5, Term: 1}, {Index: 6, Term: 2}}})
	for _, commit = range []uint64{4, 5, 5, 8, 9} {
		a.announce()
		a.senders.Wait()
	}
	a.accepted("b", "", raft.AppendEntriesRequest{Term: 3, LeaderCommitIndex: 5, Entries: []*raft.Log{{Index: 7, Term: 3}}})
	a.senders.Wait()
	if want := []announcement{{6, 2, 5}, {6, 2, 6}, {7, 3, 7}}; !slices.Equal(got, want) {
		t.Errorf("sent %v, want %v", got, want)
	}
}
