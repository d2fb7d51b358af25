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

// maxConcurrentEnrollments limits the open enrollment connections; see transport.ConnLimit.
const maxConcurrentEnrollments = 64

var (
	errNoCA     = errors.New("this node does not have the cluster CA yet")
	errBehind   = errors.New("this node has no quorum, or is behind the cluster")
	errIsMember = errors.New("a member already has this ID")
	// errNoConfiguration means that this node cannot check an applicant's proofs yet.
	errNoConfiguration = errors.New("this node has not loaded a configuration yet")
)

// Server admits new nodes: it checks their proofs against the join policy and signs their
// certificates. It is safe for concurrent use.
type Server struct {
	ca           *CA
	self         model.NodeID
	raft         *consensus.Raft
	peers        Peers
	mux          *transport.Mux
	dialer       transport.Dialer
	bootstrapper Bootstrapper
	log          *slog.Logger

	lookups *rate.Limiter // limits how often applicants with unknown addresses cause all peers to be resolved
	refused refusedNodes
}

// NewServer returns a Server that accepts connections from mux and signs certificates with ca. It uses
// dialer to connect back to applicants. Nothing runs before Run.
func NewServer(ca *CA, mux *transport.Mux, dialer transport.Dialer, b Bootstrapper) *Server {
	return &Server{
		ca: ca, self: ca.opts.Self, raft: ca.opts.Raft, peers: ca.opts.Peers, log: ca.opts.Logger,
		mux: mux, dialer: dialer, bootstrapper: b, lookups: rate.NewLimiter(rate.Every(time.Second), 1),
	}
}

// Run serves enrollment requests until ctx ends. It returns at once if the CA is disabled.
func (srv *Server) Run(ctx context.Context) {
	if srv.ca.IsDisabled() {
		return
	}
	l := srv.mux.Protocol(transport.ProtocolEnroll)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var wg sync.WaitGroup
	defer wg.Wait()
	limit := transport.NewConnLimit(maxConcurrentEnrollments, srv.peers.IsKnownHost)
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		if !limit.Add(c) {
			_ = c.Close()
			continue
		}
		wg.Go(func() {
			defer limit.Remove(c)
			srv.serveConn(ctx, c, limit)
		})
	}
}

func (srv *Server) serveConn(ctx context.Context, c net.Conn, limit *transport.ConnLimit) {
	ctx, cancel := context.WithTimeout(ctx, enrollTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(enrollTimeout)); err != nil {
		return
	}
	ec, err := newConn(c, false)
	if err != nil {
		return
	}
	app, err := srv.readRequest(ctx, ec)
	if err != nil {
		return // the client disconnected
	}
	limit.Pin(c, true)
	err = srv.handleRequest(ctx, app)
	limit.Pin(c, false)
	if err == nil {
		return
	}
	busy := errors.Is(err, errNoCA) || errors.Is(err, errBehind) || errors.Is(err, errNoConfiguration) || errors.Is(err, consensus.ErrNoQuorum) || errors.Is(err, bootstrap.ErrNotReady)
	if !busy {
		srv.ca.opts.Refusals.Log("Refused a joining node", c.RemoteAddr(), err, "node", truncate(string(app.request.Node)), "name", truncate(app.request.Name))
		if app.request.Kind == kindJoin {
			srv.refused.add(app, err)
		}
	}
	// If the applicant had the right passwords, authenticate the refusal with the agreed key. The
	// applicant then sees that the passwords matched, and does not count the attempt as a failed
	// guess.
	if ec.send(refusalResponse(err, busy), credential{key: ec.agreedKey}) == nil {
		transport.Linger(c)
	}
}

// readRequest reads an applicant's request, after the key agreement if there is one.
func (srv *Server) readRequest(ctx context.Context, ec *conn) (app applicant, err error) {
	app.conn = ec
	if app.envelope, err = ec.receive(&app.request); err != nil || app.request.Kind != kindAgree {
		return app, err
	}
	if err := srv.handleKeyAgreement(ctx, app); err != nil {
		return app, err
	}
	app.request = request{}
	if app.envelope, err = ec.receive(&app.request); err == nil {
		srv.checkPasswords(app)
	}
	return app, err
}

func (srv *Server) handleRequest(ctx context.Context, app applicant) error {
	if strings.ContainsFunc(app.request.Name, unicode.IsControl) {
		return errors.New("the node's name contains a control character; set another with --cluster.peer-name")
	}
	switch app.request.Kind {
	case kindDescribe:
		return srv.handleDescribe(app)
	case kindJoin:
		return srv.handleJoin(ctx, app)
	case kindInvite:
		return srv.handleInvite(ctx, app)
	default:
		return fmt.Errorf("unknown request %q; this node may be running an older version", app.request.Kind)
	}
}

// refusalResponse converts err to a response.
func refusalResponse(err error, busy bool) response {
	if ec, ok := errors.AsType[*unprovenError](err); ok {
		return response{Reason: ec.reason}
	}
	return response{Refused: err.Error(), Advice: pki.Hint(err), Busy: busy, OtherCluster: errors.Is(err, pki.ErrOtherCluster)}
}

// maxLoggedBytes limits untrusted text in the log.
const maxLoggedBytes = 64

func truncate(s string) string {
	if len(s) <= maxLoggedBytes {
		return s
	}
	return s[:maxLoggedBytes] + "…"
}

// handleDescribe serves kindDescribe. Any node gets the description, since the certificate reveals
// this node's identity anyway. Only a node that sent valid proofs gets proofs in return.
func (srv *Server) handleDescribe(app applicant) error {
	cred, _, _ := srv.countSecrets(app)
	if app.request.Token != "" {
		cred = srv.tokenCredential(app.request.Token)
	}
	if !app.conn.provesCredential(app.envelope, cred) {
		cred = credential{}
	}
	node := srv.bootstrapper.Describe()
	if cred.key == nil && len(cred.shared) == 0 && !srv.ca.proofs.isEmpty() {
		node.Recovery = nil // it names the node's peers
	}
	return app.conn.send(response{Node: string(srv.self), Description: &node}, cred)
}

// tokenCredential returns a credential for the token with the given ID. The credential is empty if
// the token is unknown.
func (srv *Server) tokenCredential(id string) credential {
	if t := srv.ca.opts.JoinToken; t != nil && t.ID.String() == id {
		key := t.Key()
		return credential{key: &key}
	}
	if r, ok := srv.tokenRecord(id); ok {
		if a, err := pki.ParseAdmission(r.Body); err == nil {
			if key, err := a.TokenKey(); err == nil {
				return credential{key: &key}
			}
		}
	}
	return credential{}
}

// handleJoin issues a certificate to an applicant that is allowed to join.
func (srv *Server) handleJoin(ctx context.Context, app applicant) error {
	req := app.request
	r, err := pki.ParseRequest(req.CSR)
	if err != nil {
		return err
	}
	a, rev, ok := srv.ca.authorities()
	if !ok || !srv.raft.IsMember() {
		return errNoCA
	}
	if ownCluster := srv.ca.cluster(); req.Cluster != "" && req.Cluster != ownCluster {
		return fmt.Errorf("%w: node %s belongs to cluster %s, but this is cluster %s", pki.ErrOtherCluster, r.Node, req.Cluster, ownCluster)
	}
	bundle, signer, err := a.Open()
	if err != nil {
		return err
	}
	if signer == nil {
		return errNoCA
	}
	cred, reason, err := srv.authorize(ctx, app, r.Node)
	if err != nil {
		return err
	}
	c, err := signer.Sign(r, srv.ca.opts.Now())
	if err != nil {
		return err
	}
	grant := srv.newGrant(c, bundle, rev)
	srv.log.Info("Issued a certificate", "node", r.Node, "name", truncate(req.Name), "address", app.conn.RemoteAddr(), "admitted_by", reason)
	return app.conn.send(response{Node: string(srv.self), Grant: grant}, cred)
}

// newGrant combines a certificate with the CAs, gossip keys and member addresses.
func (srv *Server) newGrant(c *x509.Certificate, bundle pki.Bundle, rev uint64) *grantMessage {
	g := &grantMessage{Certificate: c.Raw, Bundle: bundle.Raw(), Rev: rev}
	g.Gossip, _ = srv.ca.gossipRing()
	for _, m := range srv.peers.Members() {
		if m.Alive && m.Address != "" && len(g.Members) < maxGrantMembers {
			g.Members = append(g.Members, m.Address)
		}
	}
	return g
}

const maxGrantMembers = 16

// Bootstrapper is the part of members.Manager that a Server uses before the node has a cluster.
type Bootstrapper interface {
	// Describe returns this node's response to a discovery request.
	Describe() bootstrap.Node
	// Promise accepts a proposal to bootstrap a cluster, or returns the reason for refusing it.
	Promise(bootstrap.Proposal) error
	// IsPromised reports whether this node's promise to join the given cluster still holds.
	IsPromised(model.ClusterID) bool
}
