package enroll

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
	"unicode"

	"golang.org/x/time/rate"

	"tocsin/cluster/bootstrap"
	"tocsin/cluster/consensus"
	"tocsin/cluster/pki"
	"tocsin/cluster/transport"
	"tocsin/fsm/model"
)

// The server side of enrolment. Every member can sign certificates, because its state has the
// authority's key. Only the use of a token needs a quorum.

// maxEnrolling bounds the nodes that enrol here at a time; see transport.ConnLimit.
const maxEnrolling = 64

var (
	errNoAuthority = errors.New("this node does not hold the cluster's authority yet")
	errBehind      = errors.New("this node has no quorum, or is behind the cluster")
	errIsMember    = errors.New("a member has that ID already")
	// errNoConfiguration says that this node cannot check a newcomer's proofs yet.
	errNoConfiguration = errors.New("this node has loaded no configuration yet")
)

// Server admits new nodes: it checks their proofs against the join policy and signs their
// certificates. It is safe for concurrent use.
type Server struct {
	ca           *CA
	self         model.NodeID
	raft         *consensus.Raft
	peers        Others
	mux          *transport.Mux
	dialer       transport.Dialer
	bootstrapper Founding
	log          *slog.Logger

	lookups *rate.Limiter // limits the DNS lookups that nodes at unknown addresses cause
	refused refusedNodes
}

// NewServer returns a Server that accepts connections from mux and signs certificates with ca. It uses
// dialer to connect back to applicants. Nothing runs before Run.
func NewServer(ca *CA, mux *transport.Mux, dialer transport.Dialer, b Founding) *Server {
	return &Server{
		ca: ca, self: ca.opts.Self, raft: ca.opts.Raft, peers: ca.opts.Others, log: ca.opts.Logger,
		mux: mux, dialer: dialer, bootstrapper: b, lookups: rate.NewLimiter(rate.Every(time.Second), 1),
	}
}

// Run serves enrollment requests until ctx ends. It returns at once if the CA is disabled.
func (srv *Server) Run(ctx context.Context) {
	if srv.ca.IsOff() {
		return
	}
	l := srv.mux.Protocol(transport.ProtocolEnrol)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var wg sync.WaitGroup
	defer wg.Wait()
	strangers := transport.NewConnLimit(maxEnrolling, srv.peers.IsKnownHost)
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		if !strangers.Add(c) {
			_ = c.Close()
			continue
		}
		wg.Go(func() {
			defer strangers.Remove(c)
			srv.answerEnrol(ctx, c, strangers)
		})
	}
}

func (srv *Server) answerEnrol(ctx context.Context, c net.Conn, strangers *transport.ConnLimit) {
	ctx, cancel := context.WithTimeout(ctx, enrolTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(enrolTime)); err != nil {
		return
	}
	e, err := openEnrol(c, false)
	if err != nil {
		return
	}
	from, err := srv.hearNewcomer(ctx, e)
	if err != nil {
		return // it is gone
	}
	strangers.Pin(c, true)
	err = srv.answerNewcomer(ctx, from)
	strangers.Pin(c, false)
	if err == nil {
		return
	}
	busy := errors.Is(err, errNoAuthority) || errors.Is(err, errBehind) || errors.Is(err, errNoConfiguration) || errors.Is(err, consensus.ErrNoQuorum) || errors.Is(err, bootstrap.ErrNotYet)
	if !busy {
		srv.ca.opts.Refusals.Say("refused a node that wants to join", c.RemoteAddr(), err, "node", shorten(string(from.question.Node)), "name", shorten(from.question.Name))
		if from.question.Kind == enrolJoin {
			srv.refused.add(from, err)
		}
	}
	// A newcomer with the right passwords gets the proof, so that a refusal does not cost it a guess.
	if e.say(refusalOf(err, busy), proving{key: e.agreed}) == nil {
		transport.Linger(c)
	}
}

// hearNewcomer reads a node's request. If the nodes have only passwords to prove, they agree on a key
// first.
func (srv *Server) hearNewcomer(ctx context.Context, e *enrolConn) (from newcomer, err error) {
	from.conn = e
	if from.sealed, err = e.hear(&from.question); err != nil || from.question.Kind != enrolAgree {
		return from, err
	}
	if err := srv.agree(ctx, from); err != nil {
		return from, err
	}
	from.question = enrolQuestion{}
	if from.sealed, err = e.hear(&from.question); err == nil {
		srv.checkPasswords(from)
	}
	return from, err
}

func (srv *Server) answerNewcomer(ctx context.Context, from newcomer) error {
	if strings.ContainsFunc(from.question.Name, unicode.IsControl) {
		return errors.New("its name has a control character: give it another with --cluster.peer-name")
	}
	switch from.question.Kind {
	case enrolWho:
		return srv.tellWho(from)
	case enrolJoin:
		return srv.takeNewcomer(ctx, from)
	case enrolForm:
		return srv.takeFounder(ctx, from)
	default:
		return fmt.Errorf("unknown question %q; is this node older than the one that asks?", from.question.Kind)
	}
}

// refusalOf returns the answer to a refused node.
func refusalOf(err error, busy bool) enrolAnswer {
	if e, ok := errors.AsType[*notKnownError](err); ok {
		return enrolAnswer{Lacks: e.lack}
	}
	return enrolAnswer{Refused: err.Error(), Next: pki.Next(err), Busy: busy, Other: errors.Is(err, pki.ErrOtherCluster)}
}

// maxSaid bounds untrusted text in the log, in bytes.
const maxSaid = 64

func shorten(s string) string {
	if len(s) <= maxSaid {
		return s
	}
	return s[:maxSaid] + "…"
}

// tellWho answers enrolWho. The certificate shows who this node is anyway; proofs go only to a node
// that has sent valid ones.
func (srv *Server) tellWho(from newcomer) error {
	by, _, _ := srv.compare(from)
	if from.question.Token != "" {
		by = srv.proofOfToken(from.question.Token)
	}
	if !from.conn.knows(from.sealed, by) {
		by = proving{}
	}
	who := srv.bootstrapper.Who()
	return from.conn.say(enrolAnswer{Node: string(srv.self), Who: &who}, by)
}

// proofOfToken proves a token that somebody names, if this node knows it.
func (srv *Server) proofOfToken(id string) proving {
	if t := srv.ca.opts.JoinToken; t != nil && t.ID.String() == id {
		key := t.Key()
		return proving{key: &key}
	}
	if r, ok := srv.admission(id); ok {
		if a, err := pki.ParseAdmission(r.Body); err == nil {
			if key, err := a.TokenKey(); err == nil {
				return proving{key: &key}
			}
		}
	}
	return proving{}
}

// takeNewcomer gives a node its certificate, if it may have one.
func (srv *Server) takeNewcomer(ctx context.Context, from newcomer) error {
	q := from.question
	r, err := pki.ParseRequest(q.Request)
	if err != nil {
		return err
	}
	a, rev, ok := srv.ca.authorities()
	if !ok || !srv.raft.IsMember() {
		return errNoAuthority
	}
	if own := srv.ca.cluster(); q.Cluster != "" && q.Cluster != own {
		return fmt.Errorf("%w: node %s belongs to cluster %s, this is cluster %s", pki.ErrOtherCluster, r.Node, q.Cluster, own)
	}
	bundle, signer, err := a.Open()
	if err != nil {
		return err
	}
	if signer == nil {
		return errNoAuthority
	}
	by, how, err := srv.mayJoin(ctx, from, r.Node)
	if err != nil {
		return err
	}
	c, err := signer.Sign(r, srv.ca.opts.Now())
	if err != nil {
		return err
	}
	grant := srv.grant(c, bundle, rev)
	srv.log.Info("gave a node its certificate", "node", r.Node, "name", shorten(q.Name), "address", from.conn.RemoteAddr(), "how", how)
	return from.conn.say(enrolAnswer{Node: string(srv.self), Grant: grant}, by)
}

// grant adds the authorities, gossip keys and member addresses to a certificate.
func (srv *Server) grant(c *x509.Certificate, bundle pki.Bundle, rev uint64) *enrolGrant {
	g := &enrolGrant{Certificate: c.Raw, Bundle: bundle.Raw(), Rev: rev}
	g.Gossip, _ = srv.ca.gossipRing()
	for _, m := range srv.peers.Members() {
		if m.Alive && m.Address != "" && len(g.Members) < maxGrantMembers {
			g.Members = append(g.Members, m.Address)
		}
	}
	return g
}

const maxGrantMembers = 16

// mayJoin decides whether a node gets a certificate. It returns what this node proves in return, and
// the reason.
func (srv *Server) mayJoin(ctx context.Context, from newcomer, node model.NodeID) (proving, string, error) {
	if srv.ca.IsRemoved(node) {
		return proving{}, "", fmt.Errorf("%w: %s", pki.ErrRemoved, node)
	}
	if token := from.question.Token; token != "" {
		key, err := srv.useToken(ctx, from, node)
		return proving{key: key}, "join token " + token, err
	}
	if shown := from.conn.tls; len(shown.PeerCertificates) > 0 {
		if name, err := srv.ca.opts.Trust.Vet(shown); err == nil {
			if name.Node != node && srv.hasMember(node) {
				return proving{}, "", errIsMember
			}
			by, _, _ := srv.compare(from)
			return by, "certificate of node " + string(name.Node), nil
		}
	}
	// A node that is behind may still know secrets or a policy that the cluster has replaced. Only a
	// member that has lost its certificate cannot wait, because the quorum may depend on it.
	if !srv.raft.InStep(ctx) && (srv.raft.HasQuorum() || !srv.hasMember(node)) {
		return proving{}, "", errBehind
	}
	by, how, err := srv.admitWithoutToken(ctx, from)
	if err == nil {
		err = srv.mayTakeID(ctx, from, node)
	}
	return by, how, err
}

// mayTakeID refuses a member's ID to a newcomer, unless it is that member and has lost its
// certificate, or that member is unreachable.
func (srv *Server) mayTakeID(ctx context.Context, from newcomer, node model.NodeID) error {
	if !srv.hasMember(node) {
		return nil
	}
	key, err := srv.keyAt(ctx, srv.raft.Address(node))
	if err != nil || len(from.conn.tls.PeerCertificates) > 0 && key.Equal(from.conn.tls.PeerCertificates[0].PublicKey) {
		return nil
	}
	return fmt.Errorf("%w: %s", errIsMember, node)
}

func (srv *Server) hasMember(id model.NodeID) bool {
	cfg, up := srv.raft.Configuration()
	return !up || cfg.Has(id) // while Raft is down here, that is not known
}

// useToken checks a join token and records its use. For an unknown token it catches up first, because
// another node may just have created it.
func (srv *Server) useToken(ctx context.Context, from newcomer, node model.NodeID) (*pki.TokenKey, error) {
	q := from.question
	if _, ok := srv.admission(q.Token); !ok {
		srv.raft.InStep(ctx)
	}
	for {
		r, ok := srv.admission(q.Token)
		if !ok {
			return nil, fmt.Errorf("%w: the cluster has no token %.12q; it was revoked, or is of another cluster", pki.ErrWrongToken, q.Token)
		}
		a, err := pki.ParseAdmission(r.Body)
		if err != nil {
			return nil, err
		}
		key, err := a.TokenKey()
		if err != nil {
			return nil, err
		}
		next, err := a.Admit(node, from.conn.proves(from.sealed, key), srv.ca.opts.Now())
		if err != nil {
			return nil, err
		}
		if own, _, _ := srv.ca.authorities(); a.Void(own) {
			return nil, pki.ErrTokenVoid // the node would not trust this authority
		}
		if len(next.Used) == len(a.Used) && next.Used[len(next.Used)-1] == a.Used[len(a.Used)-1] {
			return &key, nil // a retry of the same node
		}
		done, err := srv.ca.putRecordOf(ctx, model.RecordJoinToken, q.Token, r.Rev, next.Encode())
		if err != nil || done {
			return &key, err
		}
		// Another node has used the token meanwhile: retry.
	}
}

func (srv *Server) admission(token string) (model.Record, bool) {
	if _, err := pki.ParseTokenID(token); err != nil {
		return model.Record{}, false
	}
	return srv.ca.opts.Machine.View().Record(model.RecordJoinToken, token)
}
