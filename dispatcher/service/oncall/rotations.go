package oncall

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/policy/ack"
	"tocsin/dispatcher/service/authz"
	"tocsin/fsm/model"
)

// Limits on overrides.
const (
	// maxOverrides limits the overrides of one rotation that have not ended.
	maxOverrides = 100
	// maxOverrideText limits the combined size of the author and the comment, in characters.
	maxOverrideText = 1000
	// maxOverrideAhead limits how far ahead an override may end. It catches a mistyped year.
	maxOverrideAhead = 366 * 24 * time.Hour
)

// Rotation is a rotation of the active configuration, with its overrides. It must not be modified.
type Rotation struct {
	// Name is the name of the receiver.
	Name   string
	Config *config.Rotation
	// Overrides is sorted newest first, and includes ended overrides.
	Overrides []*model.Override
}

// Unended returns the overrides that are in effect at now, or will be later, ordered by their start.
func (r Rotation) Unended(now time.Time) []*model.Override {
	all := slices.DeleteFunc(slices.Clone(r.Overrides), func(o *model.Override) bool { return o.IsOver(model.MillisOf(now)) })
	slices.SortStableFunc(all, func(x, y *model.Override) int { return cmp.Compare(x.From, y.From) })
	return all
}

// RotationsOptions configures [Rotations]. All fields are required.
type RotationsOptions struct {
	// Policies returns the settings of tocsin.yml by receiver. It must be cheap.
	Policies func() map[string]config.Policy
	Index    *OverrideIndex
	Writer   RecordWriter
	// IsPending is silences.Store.IsPending.
	IsPending func(id string) bool
	CatchUp   CatchUpFunc
	Now       func() time.Time
}

// Rotations lists the rotations, and creates and ends their overrides. It needs no quorum, and is
// safe for concurrent use.
type Rotations struct{ opts RotationsOptions }

// NewRotations returns a Rotations.
func NewRotations(o RotationsOptions) *Rotations { return &Rotations{opts: o} }

// List returns the rotations, ordered by name. A nil *Rotations has none.
func (s *Rotations) List() (all []Rotation) {
	if s == nil {
		return nil
	}
	for name, p := range s.opts.Policies() {
		if p.Rotation != nil {
			all = append(all, Rotation{Name: name, Config: p.Rotation, Overrides: s.opts.Index.Of(name)})
		}
	}
	slices.SortFunc(all, func(x, y Rotation) int { return cmp.Compare(x.Name, y.Name) })
	return all
}

// Get returns the named rotation, or model.ErrNotFound.
func (s *Rotations) Get(name string) (Rotation, error) {
	var names []string
	for _, r := range s.List() {
		if r.Name == name {
			return r, nil
		}
		names = append(names, r.Name)
	}
	err := &model.Error{
		Kind:    model.ErrNotFound,
		Message: fmt.Sprintf("no such rotation: %.100q", name) + config.DidYouMean(name, names),
		Hint:    "`tocsin oncall` lists the rotations",
	}
	if len(names) == 0 {
		err.Hint = "the configuration has no rotations; see `tocsin help rotations`"
	}
	return Rotation{}, err
}

// IsPending reports whether the last change to an override was made without a quorum, and has not
// been replicated yet.
func (s *Rotations) IsPending(id string) bool { return s.opts.IsPending(id) }

// AddOverride stores a new override with the Rotation, Member, From, Until, By and Comment of o, and its
// ID if it has one. A start in the past, including 0, means now. The errors include
// model.ErrNotFound for an unknown rotation, model.ErrLimit,
// and an *OverrideFieldError that wraps model.ErrInvalid.
func (s *Rotations) AddOverride(ctx context.Context, caller authz.Caller, o model.Override) (*model.Override, error) {
	teams, err := caller.AuthorizeRotation(o.Rotation)
	if err != nil {
		return nil, err
	}
	// Without a quorum, the rotations and overrides that this node knows must do.
	if err := s.opts.CatchUp(ctx); err != nil && !model.IsTemporary(err) && !model.IsNoQuorum(err) {
		return nil, err
	}
	r, err := s.Get(o.Rotation)
	if err != nil {
		return nil, err
	}
	now := s.opts.Now()
	o.ID = cmp.Or(o.ID, ack.NewID())
	o.At = model.MillisOf(now)
	o.EndedBy = ""
	o.From, o.By = max(o.From, o.At), cmp.Or(caller.Actor.Author(o.By), "anonymous")
	if err := r.checkOverride(&o, now); err != nil {
		return nil, err
	}
	if len(r.Overrides) > 0 {
		o.At = max(o.At, r.Overrides[0].At+1) // the newer one wins, even if another node's clock is ahead
	}
	detail := fmt.Sprintf("%s for %s, from %s until %s, by %s",
		o.Member, o.Rotation, o.From.Time().Format(time.RFC3339), o.Until.Time().Format(time.RFC3339), o.By)
	if o.Comment != "" {
		detail += ": " + o.Comment
	}
	audit := model.AuditNote{Action: "override.create", Detail: detail}
	if err := s.opts.Writer.PutRecord(ctx, caller.ActorFor(teams), o.Record(), audit); err != nil {
		return nil, err
	}
	return &o, nil
}

// FindOverride returns the override with the ID, even one that has ended, or nil.
func (s *Rotations) FindOverride(id string) *model.Override {
	all := s.opts.Index.All()
	if i := slices.IndexFunc(all, func(o *model.Override) bool { return o.ID == id }); i >= 0 {
		return all[i]
	}
	return nil
}

// OverrideFieldError says which field of a new override is invalid, so that a form can show the
// reason beside it.
type OverrideFieldError struct {
	// Field is "member", "until" or "comment".
	Field string
	Err   error
}

// Error returns the text of Err.
func (e *OverrideFieldError) Error() string { return e.Err.Error() }

// Unwrap returns Err.
func (e *OverrideFieldError) Unwrap() error { return e.Err }

func (r Rotation) checkOverride(o *model.Override, now time.Time) error {
	invalid := func(field, message, hint string) error {
		return &OverrideFieldError{field, &model.Error{Kind: model.ErrInvalid, Message: message, Hint: hint}}
	}
	local := func(t model.Millis) string { return t.Time().In(r.Config.Location).Format("Mon 2006-01-02 15:04 MST") }
	switch members := r.Config.Members; {
	case !slices.Contains(members, o.Member):
		return invalid("member", fmt.Sprintf("%.100q is not a member of %s", o.Member, r.Name)+config.DidYouMean(o.Member, members),
			"the members are "+strings.Join(members, ", "))
	case o.Until <= o.From:
		return invalid("until", fmt.Sprintf("the override would end at %s, but it begins at %s", local(o.Until), local(o.From)), "")
	case o.Until > model.MillisOf(now.Add(maxOverrideAhead)):
		return invalid("until", "an override must end within a year", "for a lasting change, edit the members in "+config.ExtensionsFile)
	case utf8.RuneCountInString(o.By+o.Comment) > maxOverrideText:
		return invalid("comment", fmt.Sprintf("the author and the comment are longer than %d characters", maxOverrideText), "")
	default:
		return r.CheckRoom(now)
	}
}

// CheckRoom returns an error if the rotation can take no further override.
func (r Rotation) CheckRoom(now time.Time) error {
	if len(r.Unended(now)) < maxOverrides {
		return nil
	}
	return &model.Error{
		Kind:    model.ErrLimit,
		Message: fmt.Sprintf("%s already has %d overrides", r.Name, maxOverrides),
		Hint:    "end one with `tocsin oncall end`",
	}
}

// EndOverride ends an override now, or cancels it if it has not begun, and returns the result. id
// may be a unique prefix. It returns model.ErrNotFound if there is no such override, or if it has
// ended. Without a quorum it can end only overrides that have reached this node.
func (s *Rotations) EndOverride(ctx context.Context, caller authz.Caller, id string) (*model.Override, error) {
	staleErr := s.opts.CatchUp(ctx)
	now := model.MillisOf(s.opts.Now())
	found := slices.DeleteFunc(slices.Clone(s.opts.Index.All()), func(o *model.Override) bool {
		return o.IsOver(now) || id == "" || !strings.HasPrefix(o.ID, id)
	})
	switch {
	case len(found) == 0:
		return nil, cmp.Or[error](staleErr, &model.Error{
			Kind:    model.ErrNotFound,
			Message: fmt.Sprintf("no such override: %.100q", id),
			Hint:    "it may have ended; `tocsin oncall ROTATION` lists the overrides",
		})
	case len(found) > 1:
		return nil, &model.Error{
			Kind:    model.ErrInvalid,
			Message: fmt.Sprintf("%d overrides have IDs that begin with %s", len(found), id),
			Hint:    "use a longer prefix",
		}
	}
	o := *found[0]
	teams, err := caller.AuthorizeRotation(o.Rotation)
	if err != nil {
		return nil, err
	}
	o.Until, o.EndedBy = now, cmp.Or(caller.Actor.Name, "anonymous")
	r := o.Record()
	r.Rev = model.AnyRev
	audit := model.AuditNote{Action: "override.end", Detail: o.Member + " for " + o.Rotation}
	if err := s.opts.Writer.PutRecord(ctx, caller.ActorFor(teams), r, audit); err != nil {
		return nil, err
	}
	return &o, nil
}
