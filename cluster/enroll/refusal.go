package enroll

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
)

// Members and newcomers show the same text for a refusal, in their logs and their status. Only its
// kind is sent.

// refusalReason is the kind of a refusal. It never includes a count: an attacker must not learn that some
// guesses were right. That all were right is no secret, because members then prove theirs.
type refusalReason string

const (
	reasonSecrets     refusalReason = "secrets"
	reasonNotAdmitted refusalReason = "admission"
	reasonUnreachable refusalReason = "answer"
)

// unprovenError says that a newcomer has not shown that it belongs to the cluster.
type unprovenError struct {
	reason refusalReason
	// address is where the newcomer says that it is.
	address string
}

func (e *unprovenError) Error() string {
	switch e.reason {
	case reasonNotAdmitted:
		return fmt.Sprintf("the cluster's configuration has too few secrets to know a node by them alone, and nobody has admitted its address %s", sanitizeAddress(e.address))
	case reasonUnreachable:
		return fmt.Sprintf("it does not answer at its address %s", sanitizeAddress(e.address))
	default:
		return "its --config.file has not enough of the secrets that the cluster's configuration has"
	}
}

// Next is for pki.Next.
func (e *unprovenError) Next() string {
	switch e.reason {
	case reasonNotAdmitted:
		return fmt.Sprintf("run `tocsin raft admit %s` on a member", sanitizeAddress(e.address))
	case reasonUnreachable:
		return "let members reach it there, or start it with --cluster.advertise-address=IP:PORT"
	default:
		return "copy the file from a member; or run `tocsin raft token create` on a member, and `tocsin raft join ADDRESS --join-token-file FILE` on the node"
	}
}

// sanitizeAddress sanitises an untrusted address, because operators copy it into a command.
func sanitizeAddress(s string) string {
	if a, err := netip.ParseAddrPort(s); err == nil && a.Addr().Zone() == "" {
		return a.String()
	}
	return "IP:PORT"
}

// refusedNode is a node that this one has refused, and when it asked last.
type refusedNode struct {
	model.RefusedNode
	id model.NodeID
	at time.Time
}

const (
	// refusedTTL is how long the status lists a refused node. Such a node retries within seconds.
	refusedTTL = 30 * time.Second
	// maxRefused bounds that list.
	maxRefused = 8
)

// refusedNodes are those that were refused lately. The zero value is ready.
type refusedNodes struct {
	mu        sync.Mutex // guards at
	byAddress map[string]refusedNode
}

// add records that a newcomer was refused.
func (r *refusedNodes) add(c applicant, err error) {
	node := refusedNode{id: c.request.Node, at: time.Now()}
	node.Address = sanitizeAddress(c.request.Address)
	if _, bad := netip.ParseAddrPort(node.Address); bad != nil {
		node.Address, _, _ = net.SplitHostPort(c.conn.RemoteAddr().String())
	}
	node.Reason, node.Next = pki.Explain(err)
	node.Reason = cmp.Or(node.Reason, "see the log of the node that refuses it")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune()
	if r.byAddress == nil {
		r.byAddress = make(map[string]refusedNode)
	}
	if _, known := r.byAddress[node.Address]; known || len(r.byAddress) < maxRefused {
		r.byAddress[node.Address] = node
	}
}

// prune drops expired entries. r.mu is held.
func (r *refusedNodes) prune() {
	for address, node := range r.byAddress {
		if time.Since(node.at) > refusedTTL {
			delete(r.byAddress, address)
		}
	}
}

// list returns the refused nodes ordered by address, except those that have joined since.
func (r *refusedNodes) list(isMember func(model.NodeID) bool) (all []model.RefusedNode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune()
	for _, node := range r.byAddress {
		if !isMember(node.id) {
			all = append(all, node.RefusedNode)
		}
	}
	slices.SortFunc(all, func(a, b model.RefusedNode) int { return cmp.Compare(a.Address, b.Address) })
	return all
}

// Refused returns the nodes that were refused recently.
func (srv *Server) Refused() []model.RefusedNode {
	cfg, _ := srv.raft.Configuration()
	return srv.refused.list(cfg.Has)
}
