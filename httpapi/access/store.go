package access

import (
	"context"
	"crypto/cipher"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/notify"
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

// Store holds the cluster's API tokens, combined with the access block of tocsin.yml. It is safe for
// concurrent use.
type Store struct {
	records func() Records
	file    func() []byte
	baseDir string
	dial    notify.DialFunc
	writer  Writer
	now     func() time.Time
	logger  *slog.Logger

	mu    sync.Mutex // held while cache is rebuilt
	cache atomic.Pointer[snapshot]

	// ownSecret stands in for the link secret while the node has no cluster.
	ownSecret []byte

	signOutLimit *throttle

	signOutMu sync.Mutex // guards ownSignOuts and unstoredBy
	// ownSignOuts holds the sign-outs on this node, which apply here even without a quorum.
	ownSignOuts signOuts
	// unstoredBy is who signed out last, or nil if the cluster has stored all of ownSignOuts.
	unstoredBy *model.Actor
}

// snapshot holds the decoded tokens at one revision of the records, and the access block.
type snapshot struct {
	rev        uint64
	configured *configured
	// byID holds the stored tokens and those of tocsin.yml.
	byID map[string]*Token
	// sealer protects the cookies of people. It is nil if the client secret could not be read.
	sealer cipher.AEAD
	// sessionEpoch is part of the key of each token's sessions. It is empty until the first key rotation,
	// so that the sessions of tocsin.yml's tokens outlive the cluster's data.
	sessionEpoch []byte
	signOuts     signOuts
}

// hasTokens reports whether any token is defined, even one whose secret cannot be read.
func (n *snapshot) hasTokens() bool { return len(n.byID) > 0 || len(n.configured.Tokens) > 0 }

// StoreOptions configures a Store. Records and Now are required. Writer is needed only for changes.
type StoreOptions struct {
	Records func() Records
	// File returns the text of the tocsin.yml that is in effect. It is called for each request, and
	// the text must not be modified afterwards. Relative paths in it start at BaseDir.
	File    func() []byte
	BaseDir string
	// Dial opens the connections to the sign-in provider. It is intended for tests.
	Dial   notify.DialFunc
	Writer Writer
	Now    func() time.Time
	Logger *slog.Logger
}

// NewStore returns a Store that reads o.Records.
func NewStore(o StoreOptions) *Store {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.File == nil {
		o.File = func() []byte { return nil }
	}
	return &Store{
		records: o.Records, file: o.File, baseDir: o.BaseDir, dial: o.Dial, writer: o.Writer, now: o.Now, logger: o.Logger,
		ownSecret: []byte(rand.Text()), signOutLimit: newThrottle(o.Now),
	}
}

// current returns the tokens and policy, decoding them again if the records, tocsin.yml or the
// secret files may have changed.
func (s *Store) current() *snapshot {
	if n := s.cache.Load(); n != nil && n.rev == s.records().RecordRev() && n.configured.isCurrent(s.file(), s.now) {
		return n
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	records := s.records()
	n := s.cache.Load()
	previous := &configured{}
	if n != nil {
		previous = n.configured
	}
	if c := s.configure(s.file(), previous); n == nil || n.rev != records.RecordRev() || c != previous {
		n = s.decode(records, c)
		s.cache.Store(n)
	}
	return n
}

func (s *Store) decode(records Records, c *configured) *snapshot {
	n := &snapshot{rev: records.RecordRev(), configured: c, byID: map[string]*Token{}}
	for r := range records.Records(model.RecordAPIToken) {
		t, err := decodeToken(r)
		if err != nil {
			s.logger.Error("Failed to read API token; rejecting it", "token", r.Name, "err", err)
			continue
		}
		n.byID[t.ID] = &t
	}
	for _, t := range c.byHash {
		n.byID[t.ID] = t
	}
	n.signOuts, _ = storedSignOuts(records)
	secret := s.ownSecret
	if r, ok := records.Record(model.RecordPolicy, model.LinkSecretRecord); ok {
		secret = r.Body
	}
	if _, rotated := records.Record(model.RecordPolicy, model.FingerprintSecretRecord); rotated {
		n.sessionEpoch = secret
	}
	if c.clientSecret != "" {
		n.sealer = newSealer(c.clientSecret, secret, c.OIDC)
	}
	return n
}

// AnonymousRole returns the role of requests without credentials.
func (s *Store) AnonymousRole() Role { return s.current().configured.anonymousRole() }

var (
	errUnknownToken = errors.New("unknown token: it was revoked, or belongs to another cluster")
	errExpiredToken = errors.New("this token has expired")
)

// find returns the token that secret belongs to.
func (s *Store) find(n *snapshot, secret string) (*Token, error) {
	if t := n.configured.byHash[sha256.Sum256([]byte(secret))]; t != nil {
		return t, nil
	}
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
	case !config.IsTokenName(spec.Name):
		return Token{}, "", fmt.Errorf("%w: %w", ErrTokenSpec, errTokenName)
	case s.current().configured.definesToken(spec.Name):
		return Token{}, "", fmt.Errorf("%w: %s already defines a token with this name", ErrTokenSpec, config.ExtensionsFile)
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
	t.Team = spec.Team
	if t.Team != "" {
		detail += ", team " + t.Team
	}
	record := model.Record{Kind: model.RecordAPIToken, Name: t.Name, Body: t.encode()}
	if err := s.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "token.create", Detail: detail}); err != nil {
		return Token{}, "", err
	}
	t.Hash = nil
	return t, secret, nil
}

// ErrConfigured is returned for a change to a token that tocsin.yml defines.
var ErrConfigured = errors.New("the access block of tocsin.yml defines this token: change it there, and reload")

// Revoke deletes the named token. It returns false if there is no such token, and ErrConfigured if
// only tocsin.yml defines it.
func (s *Store) Revoke(ctx context.Context, name string) (bool, error) {
	r, ok := s.records().Record(model.RecordAPIToken, name)
	if !ok && s.current().configured.definesToken(name) {
		return true, ErrConfigured
	}
	if !ok {
		return false, nil
	}
	return true, s.writer.DropRecord(ctx, Actor(ctx), r, model.AuditNote{Action: "token.revoke"})
}
