package access

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/fsm/model"
)

// Records is a snapshot of the replicated records. *fsm.View implements it.
type Records interface {
	// RecordRev changes whenever a record does.
	RecordRev() uint64
	Record(kind model.RecordKind, name string) (model.Record, bool)
	Records(kind model.RecordKind) iter.Seq[model.Record]
}

// Writer changes replicated records on behalf of actor, and adds note to the audit log. Its methods
// return once this node has applied the change.
type Writer interface {
	PutRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
	DropRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
}

// Store holds the cluster's API tokens and its policy for anonymous requests. It is safe for
// concurrent use.
type Store struct {
	records func() Records
	writer  Writer
	now     func() time.Time
	logger  *slog.Logger

	mu    sync.Mutex // held while cache is rebuilt
	cache atomic.Pointer[snapshot]
}

// snapshot holds the decoded tokens and policy at one revision of the records.
type snapshot struct {
	rev    uint64
	byID   map[string]*Token
	policy Policy
	// policyRev is the revision of the policy record, or 0 if there is none.
	policyRev uint64
}

// StoreOptions configures a Store. Logger is optional, and Writer is needed only for changes.
type StoreOptions struct {
	Records func() Records
	Writer  Writer
	Now     func() time.Time
	Logger  *slog.Logger
}

// NewStore returns a Store that reads o.Records.
func NewStore(o StoreOptions) *Store {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Store{records: o.Records, writer: o.Writer, now: o.Now, logger: o.Logger}
}

// current returns the tokens and policy, decoding them again if the records have changed.
func (s *Store) current() *snapshot {
	records := s.records()
	rev := records.RecordRev()
	if n := s.cache.Load(); n != nil && n.rev == rev {
		return n
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if n := s.cache.Load(); n != nil && n.rev == rev {
		return n
	}
	n := s.decode(records)
	s.cache.Store(n)
	return n
}

func (s *Store) decode(records Records) *snapshot {
	n := &snapshot{rev: records.RecordRev(), byID: map[string]*Token{}}
	for r := range records.Records(model.RecordAPIToken) {
		t, err := decodeToken(r)
		if err != nil {
			s.logger.Error("Failed to read API token; rejecting it", "token", r.Name, "err", err)
			continue
		}
		n.byID[t.ID] = &t
	}
	r, exists := records.Record(model.RecordPolicy, policyName)
	p, err := decodePolicy(r, exists)
	if err != nil {
		s.logger.Error("Failed to read access policy; denying anonymous requests", "err", err)
	}
	n.policy, n.policyRev = p, r.Rev
	return n
}

var (
	errUnknownToken = errors.New("unknown token: it was revoked, or belongs to another cluster")
	errExpiredToken = errors.New("this token has expired")
)

// find returns the token that secret belongs to.
func (s *Store) find(n *snapshot, secret string) (*Token, error) {
	id, ok := parseSecretID(secret)
	if !ok {
		return nil, errUnknownToken
	}
	t, ok := n.byID[id]
	if !ok || !t.matches(secret) {
		return nil, errUnknownToken
	}
	if t.Expired(s.now()) {
		return nil, errExpiredToken
	}
	return t, nil
}

// Tokens returns all tokens without their hashes, sorted by name.
func (s *Store) Tokens() []Token {
	var all []Token
	for _, t := range s.current().byID {
		shown := *t
		shown.Hash = nil
		all = append(all, shown)
	}
	slices.SortFunc(all, func(a, b Token) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// TokenSpec describes a token to create.
type TokenSpec struct {
	Name string
	Role Role
	// Team, if set, restricts the token to a team of tocsin.yml.
	Team string
	// TTL is the token's lifetime, at most MaxTTL. With 0, the token never expires.
	TTL time.Duration
}

// MaxTTL is the longest lifetime of a token that expires.
const MaxTTL = 100 * 365 * 24 * time.Hour

// ErrTokenSpec is returned for an invalid TokenSpec.
var ErrTokenSpec = errors.New("cannot create token")

// Create creates a token and returns it with its secret, which is not stored anywhere. It returns
// ErrTokenSpec if n is invalid, and model.ErrConflict if the name is taken.
func (s *Store) Create(ctx context.Context, n TokenSpec) (Token, string, error) {
	switch {
	case !tokenName.MatchString(n.Name):
		return Token{}, "", fmt.Errorf("%w: %w", ErrTokenSpec, errTokenName)
	case n.Role == None || n.Role > Partner:
		return Token{}, "", fmt.Errorf("%w: the role must be ingest, viewer, operator, admin or partner", ErrTokenSpec)
	case n.Role == Partner && n.Team != "":
		return Token{}, "", fmt.Errorf("%w: a partner token reads the data of all teams, so it cannot have a team", ErrTokenSpec)
	case n.TTL < 0 || n.TTL > MaxTTL:
		return Token{}, "", fmt.Errorf("%w: the TTL must be between 0 (never expires) and 100 years", ErrTokenSpec)
	}
	secret, t := generateToken(n.Name, n.Role)
	now := s.now()
	t.Created, t.CreatedBy = model.MillisOf(now), Actor(ctx).Name
	detail := "role " + n.Role.String() + ", never expires"
	if n.TTL > 0 {
		end := now.Add(n.TTL)
		t.Expires = model.MillisOf(end)
		detail = "role " + n.Role.String() + ", until " + end.UTC().Format(time.RFC3339)
	}
	if t.Team = n.Team; t.Team != "" {
		detail += ", team " + t.Team
	}
	record := model.Record{Kind: model.RecordAPIToken, Name: t.Name, Body: t.encode()}
	if err := s.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "token.create", Detail: detail}); err != nil {
		return Token{}, "", err
	}
	t.Hash = nil
	return t, secret, nil
}

// Revoke deletes the named token. It returns false if there is no such token.
func (s *Store) Revoke(ctx context.Context, name string) (bool, error) {
	r, ok := s.records().Record(model.RecordAPIToken, name)
	if !ok {
		return false, nil
	}
	return true, s.writer.DropRecord(ctx, Actor(ctx), r, model.AuditNote{Action: "token.revoke"})
}

// Policy defines what requests without a token may do.
type Policy struct {
	// Anonymous is the role of anonymous requests, at most Operator.
	Anonymous Role
	// LoopbackOff makes requests over loopback anonymous, too. It is needed behind a local proxy
	// that sets no forwarding header. It does not affect the admin socket.
	LoopbackOff bool
}

// DefaultAnonymous is the role of anonymous requests if no policy is set. It allows what
// Alertmanager allows everyone.
const DefaultAnonymous = Operator

// policyName is the name of the policy record.
const policyName = "access"

// policyRecord is the body of the policy record.
type policyRecord struct {
	Anonymous   Role `json:"anonymous"`
	LoopbackOff bool `json:"loopback_off,omitempty"`
}

// decodePolicy decodes the policy record, or returns the default if there is none. An unreadable
// policy denies all anonymous access, but keeps the node's own machine trusted.
func decodePolicy(r model.Record, exists bool) (Policy, error) {
	if !exists {
		return Policy{Anonymous: DefaultAnonymous}, nil
	}
	var p policyRecord
	if err := json.Unmarshal(r.Body, &p); err != nil {
		return Policy{Anonymous: None}, err
	}
	if p.Anonymous > Operator {
		return Policy{Anonymous: None, LoopbackOff: p.LoopbackOff}, ErrAnonymous
	}
	return Policy(p), nil
}

// Policy returns the current policy.
func (s *Store) Policy() Policy { return s.current().policy }

var (
	// ErrAnonymous is returned for a policy that gives anonymous requests more than Operator.
	ErrAnonymous = errors.New("the role of anonymous requests must be none, ingest, viewer or operator")
	// ErrLockedOut is returned for a policy that might leave no admin to revert it.
	ErrLockedOut = errors.New("turning loopback off could lock out every admin: first create an admin token that never expires " +
		"(`tocsin token create NAME --role admin`), or use the admin socket: `sudo tocsin access set --loopback off --address unix:///DIR/admin.sock`, where DIR is the node's --storage.path")
)

// ChangePolicy applies change to the current policy and stores the result. It returns ErrAnonymous
// or ErrLockedOut if the result is not allowed, and model.ErrConflict if the policy was changed
// concurrently.
func (s *Store) ChangePolicy(ctx context.Context, change func(*Policy)) error {
	old := s.current()
	p := old.policy
	change(&p)
	if p.Anonymous > Operator {
		return ErrAnonymous
	}
	if p.LoopbackOff && !old.policy.LoopbackOff && !s.hasAdminWithoutLoopback(ctx) {
		return ErrLockedOut
	}
	body, err := json.Marshal(policyRecord(p))
	if err != nil {
		return fmt.Errorf("encode the policy: %w", err)
	}
	record := model.Record{Kind: model.RecordPolicy, Name: policyName, Rev: old.policyRev, Body: body}
	detail := "anonymous requests have the " + p.Anonymous.String() + " role"
	if p.LoopbackOff {
		detail += ", including those over loopback"
	}
	return s.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "access.set", Detail: detail})
}

// hasAdminWithoutLoopback reports whether an admin remains if loopback is not trusted: the caller
// uses the admin socket, or there is an admin token that never expires.
func (s *Store) hasAdminWithoutLoopback(ctx context.Context) bool {
	if name := Actor(ctx).Name; name == "unix" || strings.HasPrefix(name, "unix:") {
		return true
	}
	for _, t := range s.current().byID {
		if t.Role == Admin && t.Team == "" && t.Expires == 0 {
			return true
		}
	}
	return false
}
