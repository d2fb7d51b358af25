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

// Records are the replicated records at one moment. *fsm.View is one.
type Records interface {
	// RecordRev changes whenever a record does.
	RecordRev() uint64
	Record(kind model.RecordKind, name string) (model.Record, bool)
	Records(kind model.RecordKind) iter.Seq[model.Record]
}

// Writer changes records, in the name of the actor in ctx; it returns when the
// change is in the records of this node. Errors are those of package answer.
// words are for the audit.
type Writer interface {
	PutRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
	DropRecord(ctx context.Context, actor model.Actor, r model.Record, note model.AuditNote) error
}

// Keys are the tokens of the cluster, and what those without one may do. It is
// safe for concurrent use.
type Keys struct {
	records func() Records
	writer  Writer
	now     func() time.Time
	logger  *slog.Logger

	mu   sync.Mutex // held while known is made again
	read atomic.Pointer[known]
}

// known is what the records said at one revision.
type known struct {
	rev    uint64
	byID   map[string]*Token
	policy Policy
	// policyRev is the revision of the record that policy was read from; 0: none.
	policyRev uint64
}

// KeysOptions are what Keys are made of; all but Logger are needed.
type KeysOptions struct {
	Records func() Records
	Writer  Writer
	Now     func() time.Time
	Logger  *slog.Logger
}

// NewKeys makes keys.
func NewKeys(o KeysOptions) *Keys {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Keys{records: o.Records, writer: o.Writer, now: o.Now, logger: o.Logger}
}

// current is what the records say now.
func (k *Keys) current() *known {
	records := k.records()
	rev := records.RecordRev()
	if n := k.read.Load(); n != nil && n.rev == rev {
		return n
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	if n := k.read.Load(); n != nil && n.rev == rev {
		return n
	}
	n := k.learn(records)
	k.read.Store(n)
	return n
}

func (k *Keys) learn(records Records) *known {
	n := &known{rev: records.RecordRev(), byID: map[string]*Token{}}
	for r := range records.Records(model.RecordAPIToken) {
		t, err := tokenOf(r)
		if err != nil {
			k.logger.Error("A token cannot be read; it is refused", "token", r.Name, "err", err)
			continue
		}
		n.byID[t.ID] = &t
	}
	r, there := records.Record(model.RecordPolicy, policyName)
	p, err := policyOf(r, there)
	if err != nil {
		// Rather nothing than what nobody allowed.
		k.logger.Error("What those without a token may do cannot be read: they may do nothing", "err", err)
	}
	n.policy, n.policyRev = p, r.Rev
	return n
}

// Why a secret is refused.
var (
	errUnknown = errors.New("this token is not known here: it was revoked, or it is of another cluster")
	errExpired = errors.New("this token has expired")
)

// find is the token of a secret.
func (k *Keys) find(n *known, secret string) (*Token, error) {
	id, ok := idOf(secret)
	if !ok {
		return nil, errUnknown
	}
	t, ok := n.byID[id]
	if !ok || !t.is(secret) {
		return nil, errUnknown
	}
	if t.Expired(k.now()) {
		return nil, errExpired
	}
	return t, nil
}

// Tokens are all tokens, by name, without their hashes.
func (k *Keys) Tokens() []Token {
	var all []Token
	for _, t := range k.current().byID {
		shown := *t
		shown.Hash = nil
		all = append(all, shown)
	}
	slices.SortFunc(all, func(a, b Token) int {
		if a.Name < b.Name {
			return -1
		}
		return 1
	})
	return all
}

// NewToken is what a token is made of.
type NewToken struct {
	Name string
	Role Role
	// Team binds it to a team of tocsin.yml; may be empty.
	Team string
	// TTL is how long it is valid; 0 = for ever.
	TTL time.Duration
}

// MaxTTL is the longest time that a token may be valid, if it is not for ever.
const MaxTTL = 100 * 365 * 24 * time.Hour

// ErrNewToken says that a token cannot be made as asked.
var ErrNewToken = errors.New("no token can be made of this")

// Create makes a token and returns its secret, which is kept nowhere. Errors:
// ErrNewToken, model.ErrConflict if there is one of that name, those of Writer.
func (k *Keys) Create(ctx context.Context, n NewToken) (Token, string, error) {
	switch {
	case !tokenName.MatchString(n.Name):
		return Token{}, "", fmt.Errorf("%w: %w", ErrNewToken, ErrTokenName)
	case n.Role == None || n.Role > Partner:
		return Token{}, "", fmt.Errorf("%w: its role must be ingest, viewer, operator, admin or partner", ErrNewToken)
	case n.Role == Partner && n.Team != "":
		return Token{}, "", fmt.Errorf("%w: a partner reads what all teams have, so leave out the team", ErrNewToken)
	case n.TTL < 0 || n.TTL > MaxTTL:
		return Token{}, "", fmt.Errorf("%w: its time to live must be from 0, which is for ever, to 100 years", ErrNewToken)
	}
	secret, t := mint(n.Name, n.Role)
	now := k.now()
	t.Created, t.CreatedBy = model.MillisOf(now), Actor(ctx).Name
	detail := "role " + n.Role.String() + ", for ever"
	if n.TTL > 0 {
		end := now.Add(n.TTL)
		t.Expires = model.MillisOf(end)
		detail = "role " + n.Role.String() + ", until " + end.UTC().Format(time.RFC3339)
	}
	if t.Team = n.Team; t.Team != "" {
		detail += ", team " + t.Team
	}
	record := model.Record{Kind: model.RecordAPIToken, Name: t.Name, Body: t.body()}
	if err := k.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "token.create", Detail: detail}); err != nil {
		return Token{}, "", err
	}
	t.Hash = nil
	return t, secret, nil
}

// Revoke ends a token; false if there is none of that name.
func (k *Keys) Revoke(ctx context.Context, name string) (bool, error) {
	r, ok := k.records().Record(model.RecordAPIToken, name)
	if !ok {
		return false, nil
	}
	return true, k.writer.DropRecord(ctx, Actor(ctx), r, model.AuditNote{Action: "token.revoke"})
}

// Policy is what those may do who show no token.
type Policy struct {
	// Anonymous is what somebody unknown may do.
	Anonymous Role
	// LoopbackOff: callers on loopback are anonymous, too. A proxy there that says nothing of
	// itself looks like such a caller. The admin socket is not meant.
	LoopbackOff bool
}

// DefaultAnonymous is what somebody without a token may do where the cluster
// does not say: what Alertmanager lets everybody do.
const DefaultAnonymous = Operator

// policyName is that of the record of what is allowed.
const policyName = "access"

// policy is the body of that record. A node of the release before LoopbackOff ignores it, and
// forgets it when it writes the policy.
type policy struct {
	Anonymous   Role `json:"anonymous"`
	LoopbackOff bool `json:"loopback_off,omitempty"`
}

// policyOf reads the record, if there is one. What cannot be read allows strangers nothing: rather
// nothing than what nobody has allowed. The node's own machine is left.
func policyOf(r model.Record, there bool) (Policy, error) {
	if !there {
		return Policy{Anonymous: DefaultAnonymous}, nil
	}
	var p policy
	if err := json.Unmarshal(r.Body, &p); err != nil {
		return Policy{Anonymous: None}, err
	}
	if p.Anonymous > Operator {
		return Policy{Anonymous: None, LoopbackOff: p.LoopbackOff}, ErrAnonymous
	}
	return Policy(p), nil
}

// Policy is what those may do who show no token.
func (k *Keys) Policy() Policy { return k.current().policy }

// Why a policy is refused.
var (
	// ErrAnonymous says that nobody in particular cannot have a role.
	ErrAnonymous = errors.New("those without a token can be none, ingest, viewer or operator: nobody is an admin without a name")
	// ErrLockedOut says that nobody might be left who may change the policy back.
	ErrLockedOut = errors.New("without loopback nobody might be left who may change this back: make an admin token that does not expire first " +
		"(`tocsin token create NAME --role admin`), or ask by the admin socket: `sudo tocsin access set --loopback off --address unix:///FOLDER/admin.sock`, with the node's --storage.path as FOLDER")
)

// ChangePolicy changes what those may do who show no token. Errors: ErrAnonymous,
// ErrLockedOut, those of Writer: model.ErrConflict if somebody else has changed it
// since change was given it.
func (k *Keys) ChangePolicy(ctx context.Context, change func(*Policy)) error {
	was := k.current()
	p := was.policy
	change(&p)
	if p.Anonymous > Operator {
		return ErrAnonymous
	}
	if p.LoopbackOff && !was.policy.LoopbackOff && !k.opensElsewhere(ctx) {
		return ErrLockedOut
	}
	body, err := json.Marshal(policy(p))
	if err != nil {
		return fmt.Errorf("encode the policy: %w", err)
	}
	record := model.Record{Kind: model.RecordPolicy, Name: policyName, Rev: was.policyRev, Body: body}
	detail := "anonymous may do what " + p.Anonymous.String() + " does"
	if p.LoopbackOff {
		detail += ", so may who comes by loopback"
	}
	return k.writer.PutRecord(ctx, Actor(ctx), record, model.AuditNote{Action: "access.set", Detail: detail})
}

// opensElsewhere reports whether an admin is left without loopback: the caller came by the
// admin socket, or there is a token.
func (k *Keys) opensElsewhere(ctx context.Context) bool {
	if name := Actor(ctx).Name; name == "unix" || strings.HasPrefix(name, "unix:") {
		return true
	}
	for _, t := range k.current().byID {
		if t.Role == Admin && t.Team == "" && t.Expires == 0 {
			return true
		}
	}
	return false
}
