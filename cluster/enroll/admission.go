package enroll

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// Who may join without a join token. A node that shows that it knows most secrets of the
// configuration is let in: there is nothing left to hide from it. If the configuration has too few
// secrets for that, the address counts: this node connects back to the newcomer, at an address that
// an operator or the configuration has named.

// applicant is a node that asks to join.
type applicant struct {
	conn     *conn
	request  request
	envelope envelope
}

// admitWithoutToken decides whether a node with neither token nor certificate may join. how is the
// reason; by is what this node proves in return. Errors: *notKnownError, pki.ErrTokenNeeded.
func (srv *Server) admitWithoutToken(ctx context.Context, c applicant) (cred credential, reason string, err error) {
	switch srv.ca.JoinPolicy().Require {
	case model.RequireNothing:
		cred, _, _ = srv.countSecrets(c)
		return cred, "the cluster is open", nil
	case model.RequireConfiguration:
		return srv.authenticate(ctx, c)
	default:
		return credential{}, "", pki.ErrTokenNeeded
	}
}

// authenticate reports how a node has shown that it belongs to the cluster. The table is in the
// documentation of Proof.
func (srv *Server) authenticate(ctx context.Context, c applicant) (cred credential, reason string, err error) {
	active, _ := srv.ca.proofs.get()
	if active == nil {
		return cred, "", errNoConfiguration
	}
	cred, count, total := srv.countSecrets(c)
	known := 2*count > total
	switch {
	case known && total > 1:
		return cred, "it has the configuration", nil
	case srv.isAdmitted(c.request) && srv.verifyAddress(ctx, c):
		return cred, "its address was admitted", srv.bindAdmittedAddress(ctx, c.request)
	case total > 0 && !known:
		return cred, "", fmt.Errorf("%w (it knows %d of %d)", srv.explainRefusal(ctx, c, known, total), count, total)
	case total == 0 && active.Guarded:
		return cred, "", srv.explainRefusal(ctx, c, known, total)
	case srv.isExpected(ctx, c):
		return cred, "it is at a known address", nil
	case !srv.ca.JoinPolicy().OpenUntil.IsZero():
		return cred, "the cluster is new, and was founded by a node without peers", srv.recordUnproven(ctx, c, known)
	}
	return cred, "", srv.explainRefusal(ctx, c, known, total)
}

// explainRefusal is the reason for refusing a newcomer that recognise did not recognise.
func (srv *Server) explainRefusal(ctx context.Context, c applicant, known bool, total int) error {
	e := &unprovenError{reason: reasonSecrets, address: c.request.Address}
	active, _ := srv.ca.proofs.get()
	switch {
	case srv.isAdmitted(c.request):
		e.reason = reasonUnreachable
	case total > 0 && !known:
	case !srv.isKnownAddress(ctx, e.address):
		e.reason = reasonNotAdmitted
	case !srv.verifyAddress(ctx, c):
		e.reason = reasonUnreachable
	case active.Passwords == "":
		e.reason = reasonNotAdmitted
	}
	return e
}

// countSecrets counts the secrets that a newcomer knows: of the active configuration, or of this node's own
// file, which may be about to replace it. by proves the same secrets.
func (srv *Server) countSecrets(c applicant) (cred credential, known, total int) {
	switch {
	case c.conn.agreed != nil:
		return credential{key: c.conn.agreed, passwords: true}, 1, 1
	case c.conn.wrongPasswords:
		return credential{passwords: true}, 0, 1
	}
	active, file := srv.ca.proofs.get()
	for _, p := range []*Proof{active, file} {
		if p == nil || cred.shared != nil && len(p.Secrets) < total {
			continue
		}
		keys := pki.NewSharedKeys(p.Secrets)
		count := keys.Proven(c.envelope.Shared, c.conn.other, c.conn.binding, c.envelope.Body)
		if cred.shared == nil || 2*count > len(keys) {
			cred, known, total = credential{shared: keys}, count, len(keys)
		}
		if 2*known > total {
			break
		}
	}
	return cred, known, total
}

// isKnownAddress reports whether an address is that of a peer that this node was given, or of a
// member.
func (srv *Server) isKnownAddress(ctx context.Context, address string) bool {
	if srv.peers.Gossip() != nil && srv.isPeerAddress(ctx, address) {
		return !srv.peers.IsOwnAddress(address)
	}
	cfg, up := srv.raft.Configuration()
	return up && slices.ContainsFunc(cfg.Servers, func(s consensus.Server) bool { return s.Address == address && s.ID != srv.self })
}

// isPeerAddress reports whether the name of a peer resolves to an address. It looks the name up
// again if needed: a replaced machine often has another address.
func (srv *Server) isPeerAddress(ctx context.Context, address string) bool {
	named, _, _ := srv.peers.Gossip().Named()
	if !slices.Contains(named, address) && srv.lookups.Allow() {
		srv.peers.Gossip().LookUp(ctx)
		named, _, _ = srv.peers.Gossip().Named()
	}
	return slices.Contains(named, address)
}

func (srv *Server) isAdmitted(req request) bool {
	return slices.ContainsFunc(srv.ca.JoinPolicy().Admitted, func(a model.Admitted) bool {
		return a.Address == req.Address && srv.ca.opts.Now().Before(a.Until) && (a.Node == "" || a.Node == req.Node)
	})
}

// isExpected reports whether a newcomer is at a known or admitted address, and answers there.
func (srv *Server) isExpected(ctx context.Context, c applicant) bool {
	return (srv.isKnownAddress(ctx, c.request.Address) || srv.isAdmitted(c.request)) && srv.verifyAddress(ctx, c)
}

// verifyAddress connects back to the address that a newcomer has given, once a connection. The source
// address of the newcomer's own connection proves nothing: it may be forwarded.
func (srv *Server) verifyAddress(ctx context.Context, c applicant) bool {
	if c.conn.addressVerified == nil {
		key, err := srv.keyAt(ctx, c.request.Address)
		if err != nil {
			srv.log.Info("a node that wants to join does not answer at its address",
				"node", truncate(string(c.request.Node)), "address", c.request.Address, "err", err)
		}
		is := err == nil && len(c.conn.tls.PeerCertificates) > 0 && key.Equal(c.conn.tls.PeerCertificates[0].PublicKey)
		c.conn.addressVerified = &is
	}
	return *c.conn.addressVerified
}

// keyAt is the key of the node that listens at an address.
func (srv *Server) keyAt(ctx context.Context, address string) (*ecdsa.PublicKey, error) {
	c, err := certificateAt(ctx, srv.dialer, address, transport.ProtocolEnrol)
	if err != nil {
		return nil, err
	}
	key, ok := c.PublicKey.(*ecdsa.PublicKey)
	if !ok {
		return nil, pki.ErrForeign
	}
	return key, nil
}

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
		return "copy the file from a member; or run `tocsin raft token create` on a member, and `tocsin raft join ADDRESS --token-file FILE` on the node"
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
