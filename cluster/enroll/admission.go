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

// newcomer is a node that asks to join.
type newcomer struct {
	conn     *enrolConn
	question enrolQuestion
	sealed   sealed
}

// admitWithoutToken decides whether a node with neither token nor certificate may join. how is the
// reason; by is what this node proves in return. Errors: *notKnownError, pki.ErrTokenNeeded.
func (srv *Server) admitWithoutToken(ctx context.Context, c newcomer) (by proving, how string, err error) {
	switch srv.ca.JoinPolicy().Require {
	case model.RequireNothing:
		by, _, _ = srv.compare(c)
		return by, "the cluster is open", nil
	case model.RequireConfiguration:
		return srv.recognise(ctx, c)
	default:
		return proving{}, "", pki.ErrTokenNeeded
	}
}

// recognise reports how a node has shown that it belongs to the cluster. The table is in the
// documentation of Proof.
func (srv *Server) recognise(ctx context.Context, c newcomer) (by proving, how string, err error) {
	active, _ := srv.ca.proofs.get()
	if active == nil {
		return by, "", errNoConfiguration
	}
	by, count, of := srv.compare(c)
	known := 2*count > of
	switch {
	case known && of > 1:
		return by, "it has the configuration", nil
	case srv.isAdmitted(c.question) && srv.answersAt(ctx, c):
		return by, "its address was admitted", srv.noteAdmitted(ctx, c.question)
	case of > 0 && !known:
		return by, "", fmt.Errorf("%w (it knows %d of %d)", srv.lacking(ctx, c, known, of), count, of)
	case of == 0 && active.Guarded:
		return by, "", srv.lacking(ctx, c, known, of)
	case srv.isExpected(ctx, c):
		return by, "it is at a known address", nil
	case !srv.ca.JoinPolicy().OpenUntil.IsZero():
		return by, "the cluster is new, and was founded by a node without peers", srv.noteUnproven(ctx, c, known)
	}
	return by, "", srv.lacking(ctx, c, known, of)
}

// lacking is the reason for refusing a newcomer that recognise did not recognise.
func (srv *Server) lacking(ctx context.Context, c newcomer, known bool, of int) error {
	e := &notKnownError{lack: lackSecrets, address: c.question.Address}
	active, _ := srv.ca.proofs.get()
	switch {
	case srv.isAdmitted(c.question):
		e.lack = lackAnswer
	case of > 0 && !known:
	case !srv.isKnownAddress(ctx, e.address):
		e.lack = lackAdmission
	case !srv.answersAt(ctx, c):
		e.lack = lackAnswer
	case active.Passwords == "":
		e.lack = lackAdmission
	}
	return e
}

// compare counts the secrets that a newcomer knows: of the active configuration, or of this node's own
// file, which may be about to replace it. by proves the same secrets.
func (srv *Server) compare(c newcomer) (by proving, known, of int) {
	switch {
	case c.conn.agreed != nil:
		return proving{key: c.conn.agreed, passwords: true}, 1, 1
	case c.conn.wrongPasswords:
		return proving{passwords: true}, 0, 1
	}
	active, file := srv.ca.proofs.get()
	for _, p := range []*Proof{active, file} {
		if p == nil || by.shared != nil && len(p.Secrets) < of {
			continue
		}
		keys := pki.NewSharedKeys(p.Secrets)
		count := keys.Proven(c.sealed.Shared, c.conn.other, c.conn.binding, c.sealed.Body)
		if by.shared == nil || 2*count > len(keys) {
			by, known, of = proving{shared: keys}, count, len(keys)
		}
		if 2*known > of {
			break
		}
	}
	return by, known, of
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

func (srv *Server) isAdmitted(q enrolQuestion) bool {
	return slices.ContainsFunc(srv.ca.JoinPolicy().Admitted, func(a model.Admitted) bool {
		return a.Address == q.Address && srv.ca.opts.Now().Before(a.Until) && (a.Node == "" || a.Node == q.Node)
	})
}

// isExpected reports whether a newcomer is at a known or admitted address, and answers there.
func (srv *Server) isExpected(ctx context.Context, c newcomer) bool {
	return (srv.isKnownAddress(ctx, c.question.Address) || srv.isAdmitted(c.question)) && srv.answersAt(ctx, c)
}

// answersAt connects back to the address that a newcomer has given, once a connection. The source
// address of the newcomer's own connection proves nothing: it may be forwarded.
func (srv *Server) answersAt(ctx context.Context, c newcomer) bool {
	if c.conn.calledBack == nil {
		key, err := srv.keyAt(ctx, c.question.Address)
		if err != nil {
			srv.log.Info("a node that wants to join does not answer at its address",
				"node", shorten(string(c.question.Node)), "address", c.question.Address, "err", err)
		}
		is := err == nil && len(c.conn.tls.PeerCertificates) > 0 && key.Equal(c.conn.tls.PeerCertificates[0].PublicKey)
		c.conn.calledBack = &is
	}
	return *c.conn.calledBack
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

// lack is the kind of a refusal. It never includes a count: an attacker must not learn that some
// guesses were right. That all were right is no secret, because members then prove theirs.
type lack string

const (
	lackSecrets   lack = "secrets"
	lackAdmission lack = "admission"
	lackAnswer    lack = "answer"
)

// notKnownError says that a newcomer has not shown that it belongs to the cluster.
type notKnownError struct {
	lack lack
	// address is where the newcomer says that it is.
	address string
}

func (e *notKnownError) Error() string {
	switch e.lack {
	case lackAdmission:
		return fmt.Sprintf("the cluster's configuration has too few secrets to know a node by them alone, and nobody has admitted its address %s", plainAddress(e.address))
	case lackAnswer:
		return fmt.Sprintf("it does not answer at its address %s", plainAddress(e.address))
	default:
		return "its --config.file has not enough of the secrets that the cluster's configuration has"
	}
}

// Next is for pki.Next.
func (e *notKnownError) Next() string {
	switch e.lack {
	case lackAdmission:
		return fmt.Sprintf("run `tocsin raft admit %s` on a member", plainAddress(e.address))
	case lackAnswer:
		return "let members reach it there, or start it with --cluster.advertise-address=IP:PORT"
	default:
		return "copy the file from a member; or run `tocsin raft token create` on a member, and `tocsin raft join ADDRESS --token-file FILE` on the node"
	}
}

// plainAddress sanitises an untrusted address, because operators copy it into a command.
func plainAddress(s string) string {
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
	// refusedFor is how long the status lists a refused node. Such a node retries within seconds.
	refusedFor = 30 * time.Second
	// maxRefused bounds that list.
	maxRefused = 8
)

// refusedNodes are those that were refused lately. The zero value is ready.
type refusedNodes struct {
	mu sync.Mutex // guards at
	at map[string]refusedNode
}

// add records that a newcomer was refused.
func (r *refusedNodes) add(c newcomer, err error) {
	one := refusedNode{id: c.question.Node, at: time.Now()}
	one.Address = plainAddress(c.question.Address)
	if _, bad := netip.ParseAddrPort(one.Address); bad != nil {
		one.Address, _, _ = net.SplitHostPort(c.conn.RemoteAddr().String())
	}
	one.Reason, one.Next = pki.Explain(err)
	one.Reason = cmp.Or(one.Reason, "see the log of the node that refuses it")
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	if r.at == nil {
		r.at = make(map[string]refusedNode)
	}
	if _, known := r.at[one.Address]; known || len(r.at) < maxRefused {
		r.at[one.Address] = one
	}
}

// forget drops expired entries. r.mu is held.
func (r *refusedNodes) forget() {
	for address, one := range r.at {
		if time.Since(one.at) > refusedFor {
			delete(r.at, address)
		}
	}
}

// list returns the refused nodes ordered by address, except those that have joined since.
func (r *refusedNodes) list(isMember func(model.NodeID) bool) (all []model.RefusedNode) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.forget()
	for _, one := range r.at {
		if !isMember(one.id) {
			all = append(all, one.RefusedNode)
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
