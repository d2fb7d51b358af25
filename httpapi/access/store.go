package access

import (
	"context"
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
	// RecordRev returns a revision that changes whenever any record changes.
	RecordRev() uint64
	Record(kind model.RecordKind, name string) (model.Record, bool)
	Records(kind model.RecordKind) iter.Seq[model.Record]
}

// Writer changes replicated records on behalf of an actor, and adds the given note to the audit
// log. Its methods return once this node has applied the change.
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
		redacted := *t
		redacted.Hash = nil
		all = append(all, redacted)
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

// Create creates a token and returns it together with its secret. The secret is not stored
// anywhere. Create returns ErrTokenSpec if spec is invalid, and model.ErrConflict if the name is
// taken.
func (s *Store) Create(ctx context.Context, spec TokenSpec) (Token, string, error) {
	switch {
	case !tokenName.MatchString(spec.Name):
		return Token{}, "", fmt.Errorf("%w: %w", ErrTokenSpec, errTokenName)
	case spec.Role == None || spec.Role > Partner:
		return Token{}, "", fmt.Errorf("%w: the role must be ingest, viewer, operator, admin or partner", ErrTokenSpec)
	case spec.Role == Partner && spec.Team != "":
		return Token{}, "", fmt.Errorf("%w: a partner token reads the data of all teams, so it cannot have a team", ErrTokenSpec)
	case spec.TTL < 0 || spec.TTL > MaxTTL:
		return Token{}, "", fmt.Errorf("%w: the TTL must be between 0 (never expires) and 100 years", ErrTokenSpec)
	}
	secret, t := generateToken(spec.Name, spec.Role)
	now := s.now()
	t.Created, t.CreatedBy = model.MillisOf(now), Actor(ctx).Name
	detail := "role " + spec.Role.String() + ", never expires"
	if spec.TTL > 0 {
		end := now.Add(spec.TTL)
		t.Expires = model.MillisOf(end)
		detail = "role " + spec.Role.String() + ", until " + end.UTC().Format(time.RFC3339)
	}
	if t.Team = spec.Team; t.Team != "" {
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
