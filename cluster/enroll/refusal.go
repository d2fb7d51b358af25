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

// The server and the applicant show the same text for a refusal in their logs and status. The
// server sends only the refusalReason, and each side derives the text from it.

// refusalReason classifies a refusal. It hides how many secrets matched, because an attacker must
// not learn that some guesses were right. A reason may imply that enough secrets matched. That is
// harmless, because the server's own proofs reveal it anyway.
type refusalReason string

const (
	reasonSecrets     refusalReason = "secrets"
	reasonNotAdmitted refusalReason = "admission"
	reasonUnreachable refusalReason = "answer"
)

// unprovenError means that an applicant did not prove that it belongs to the cluster.
type unprovenError struct {
	reason refusalReason
	// address is the applicant's advertised address, which is untrusted.
	address string
}

func (e *unprovenError) Error() string {
	switch e.reason {
	case reasonNotAdmitted:
		return fmt.Sprintf("the cluster's configuration has too few secrets to identify a node, and the node's address %s has not been admitted", sanitizeAddress(e.address))
	case reasonUnreachable:
		return fmt.Sprintf("the node does not respond at its address %s", sanitizeAddress(e.address))
	default:
		return "the node's --config.file has too few of the secrets in the cluster's configuration"
	}
}

// Hint returns advice for the operator; see pki.Hint.
func (e *unprovenError) Hint() string {
	switch e.reason {
	case reasonNotAdmitted:
		return fmt.Sprintf("run `tocsin raft admit %s` on a member", sanitizeAddress(e.address))
	case reasonUnreachable:
		return "make that address reachable from the members, or start the node with --cluster.advertise-address=IP:PORT"
	default:
		return "copy the file from a member; or run `tocsin raft token create` on a member, and `tocsin raft join ADDRESS --join-token-file FILE` on the node"
	}
}

// sanitizeAddress returns s if it is a plain IP:port, and a placeholder otherwise. The address is
// untrusted, and appears in commands that operators copy into a shell.
func sanitizeAddress(s string) string {
	if a, err := netip.ParseAddrPort(s); err == nil && a.Addr().Zone() == "" {
		return a.String()
	}
	return "IP:PORT"
}

// refusedNode is the latest refusal of one applicant.
type refusedNode struct {
	status model.RefusedNode
	id     model.NodeID
	at     time.Time
}

const (
	// refusedTTL is how long the status lists a refused node. Such a node retries within seconds.
	refusedTTL = 30 * time.Second
	// maxRefused limits the length of that list.
	maxRefused = 8
)

// refusedNodes holds the recent refusals. The zero value is ready to use.
type refusedNodes struct {
	mu        sync.Mutex // guards byAddress
	byAddress map[string]refusedNode
}

// add records that an applicant was refused.
func (r *refusedNodes) add(app applicant, err error) {
	node := model.RefusedNode{Address: sanitizeAddress(app.request.Address)}
	if _, err := netip.ParseAddrPort(node.Address); err != nil {
		node.Address, _, _ = net.SplitHostPort(app.conn.RemoteAddr().String())
	}
	node.Reason, node.Next = pki.Explain(err)
	node.Reason = cmp.Or(node.Reason, "see the log of the node that refused it")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune()
	if r.byAddress == nil {
		r.byAddress = make(map[string]refusedNode)
	}
	if _, listed := r.byAddress[node.Address]; listed || len(r.byAddress) < maxRefused {
		r.byAddress[node.Address] = refusedNode{status: node, id: app.request.Node, at: time.Now()}
	}
}

// prune drops expired entries. The caller must hold r.mu.
func (r *refusedNodes) prune() {
	for address, node := range r.byAddress {
		if time.Since(node.at) > refusedTTL {
			delete(r.byAddress, address)
		}
	}
}

// list returns the refused nodes ordered by address. It omits nodes that have joined since.
func (r *refusedNodes) list(isMember func(model.NodeID) bool) (all []model.RefusedNode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.prune()
	for _, node := range r.byAddress {
		if !isMember(node.id) {
			all = append(all, node.status)
		}
	}
	slices.SortFunc(all, func(a, b model.RefusedNode) int { return cmp.Compare(a.Address, b.Address) })
	return all
}

// Refused returns up to eight nodes that were refused in the last 30 seconds and have not joined
// since.
func (srv *Server) Refused() []model.RefusedNode {
	cfg, _ := srv.raft.Configuration()
	return srv.refused.list(cfg.Has)
}
