package silences

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"tocsin/dispatcher/service/authz"
	"tocsin/dispatcher/silence"
	"tocsin/fsm"
	"tocsin/fsm/model"
)

// Batch is a request to change several silences.
type Batch struct {
	Put []Entry
	// ExpireIDs must all exist, and must include the successor of a replaced silence. A key in ExpireKeys need not exist.
	ExpireIDs, ExpireKeys []string
	// Prune, if set, expires the silences whose key has this prefix, except for those in Put. Each
	// of these then needs such a key.
	Prune string
	// DefaultAuthor is the author of an entry that names none, if it changes its silence.
	DefaultAuthor string
	DryRun        bool
}

// isImport reports whether b comes from a file, rather than from a command for one silence or an expiry.
func (b *Batch) isImport() bool { return len(b.Put) > 1 || b.Prune != "" }

// Entry is a silence to create or update. An unknown ID is ignored.
type Entry struct {
	// Source names the entry in errors, for example by its file and line.
	Source  string
	Silence model.Silence
}

// Outcome is what a batch does to one silence.
type Outcome struct {
	Action model.SilenceAction
	// Silence is the new version, or the last one before an expiry.
	Silence *model.Silence
}

const (
	// maxBatchAttempts is high because many runs of a script may write one key at once. In each
	// round, at least one of them succeeds.
	maxBatchAttempts = 50
	// maxProblems limits the entries that an error lists.
	maxProblems = 10
)

// Apply carries out a batch. It writes nothing unless the caller may make all of the changes. The
// outcomes start with one for each entry of b.Put.
func (s *Service) Apply(ctx context.Context, caller authz.Caller, b Batch) (outcomes []Outcome, err error) {
	// A later attempt must recognize the silences that an earlier one has created.
	planned := make([]*model.Silence, len(b.Put))
	err = retryOnConflict(maxBatchAttempts, func() error {
		p := batchPlan{
			Service:       s,
			caller:        caller,
			defaultAuthor: b.DefaultAuthor,
			staleErr:      s.catchUp(ctx),
			sources:       make(map[string]string),
			planned:       planned,
		}
		p.at = model.MillisOf(s.now())
		if err := p.add(b); err != nil {
			return err
		}
		outcomes = p.outcomes
		for i := range p.changes {
			p.changes[i].IsImported = b.isImport()
		}
		switch actor := caller.ActorFor(caller.TeamsOf(p.affected...)); {
		case len(p.changes) == 0:
			return nil
		case b.DryRun:
			return s.store.CheckSilence(actor, !model.IsNoQuorum(p.staleErr), p.changes...)
		default:
			return s.store.WriteSilence(ctx, actor, p.changes...)
		}
	})
	return outcomes, err
}

// batchPlan collects the changes of one attempt.
type batchPlan struct {
	*Service
	caller        authz.Caller
	defaultAuthor string
	at            model.Millis
	// staleErr is set if this node may not know the latest changes.
	staleErr error
	// sources names the part of the batch that has decided about each silence, by ID.
	sources  map[string]string
	changes  []silence.Change
	affected []*model.Silence
	outcomes []Outcome
	// planned holds, for each entry, the silence without a key that an attempt was going to create, or nil.
	planned []*model.Silence
}

func (p *batchPlan) add(b Batch) error {
	var prefix string
	if b.Prune != "" {
		var err error
		if prefix, err = qualifyKey(p.caller, b.Prune); err != nil {
			return err
		}
	}
	var problems []error
	for i, e := range b.Put {
		err := p.addEntry(i, e, prefix)
		if err != nil && len(problems) == maxProblems {
			problems = append(problems, errors.New("and more"))
			break
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", e.Source, err))
		}
	}
	if len(problems) > 0 {
		return errors.Join(problems...)
	}
	for _, id := range b.ExpireIDs {
		known, ok := p.store.Silence(id)
		if !ok {
			return cmp.Or(p.staleErr, fmt.Errorf("%w: %.50q", silence.ErrNotFound, id))
		}
		if err := p.expire(known); err != nil {
			return err
		}
		replaced, ok := errors.AsType[*silence.ReplacedError](silence.CheckReplaced(known, p.store.Silence, p.at))
		if ok && !slices.Contains(b.ExpireIDs, replaced.Successor.ID) {
			return replaced
		}
	}
	if len(b.ExpireKeys) > 0 {
		if err := p.expireKeys(b.ExpireKeys); err != nil {
			return err
		}
	}
	if prefix != "" {
		return p.prune(prefix)
	}
	return nil
}

// addEntry plans the entry at index i. If prefix is set, the entry's key must begin with it.
func (p *batchPlan) addEntry(i int, e Entry, prefix string) error {
	if earlier := p.planned[i]; earlier != nil {
		if created, ok := p.store.Silence(earlier.ID); ok && fsm.SameSilence(created, earlier) {
			p.outcomes = append(p.outcomes, Outcome{model.SilenceCreated, created})
			return nil
		}
	}
	requested := e.Silence
	existing, _ := p.store.Silence(requested.ID)
	if existing == nil {
		requested.ID = ""
	}
	key, err := keyOf(p.caller, existing, &requested)
	if err != nil {
		return err
	}
	if prefix != "" && key == "" {
		return fmt.Errorf("%w: it has no key, so each import would add a copy that pruning never ends; give it one", silence.ErrInvalid)
	}
	if !strings.HasPrefix(key, prefix) {
		return fmt.Errorf("%w: its key %s doesn't begin with %s, so pruning would never end it; add the prefix", silence.ErrInvalid, key, prefix)
	}
	if err := p.claim(e.Source, requested.ID, key); err != nil {
		return err
	}
	if err := p.checkTimes(&requested); err != nil {
		return err
	}
	if err := p.caller.RestrictSilence(&requested); err != nil {
		return err
	}
	holder, _ := p.store.Silence(silence.KeyID(key))
	requested = silence.KeepManualEdits(cmp.Or(holder, existing), requested, p.at)
	if silence.ValidateTimes(&requested, p.at.Time()) != nil {
		return p.addEnded(key, &requested)
	}
	requested.CreatedBy = cmp.Or(requested.CreatedBy, p.defaultAuthor)
	change, old, err := p.plan(p.caller, existing, requested, uuid.NewString)
	if errors.Is(err, silence.ErrNoWindow) {
		return p.addEnded(key, &requested)
	}
	if err != nil {
		return err
	}
	if key == "" && change.ID != requested.ID {
		p.planned[i] = &change.Put
	}
	action := model.SilenceUpdated
	switch {
	case old == nil || old.IsOver(p.at):
		action = model.SilenceCreated
	case change.Expire == "" && isUnchanged(old, change.Put, e.Silence.CreatedBy):
		action = model.SilenceUnchanged
		change.Put.CreatedBy = old.CreatedBy
	}
	p.outcomes = append(p.outcomes, Outcome{action, &change.Put})
	// Without a quorum, the write must also win over the changes that this node has missed. A recurring
	// silence can't be written then.
	if action != model.SilenceUnchanged || p.staleErr != nil && !change.Put.Repeats() {
		p.changes = append(p.changes, change)
		p.affected = append(p.affected, existing, old, &change.Put)
	}
	return nil
}

// isUnchanged reports whether planned equals old. The author counts only if the entry names one, because
// a pull request and a merge use different tokens.
func isUnchanged(old *model.Silence, planned model.Silence, namedAuthor string) bool {
	planned.CreatedBy = cmp.Or(namedAuthor, old.CreatedBy)
	return fsm.SameSilence(old, &planned)
}

// checkTimes returns an error if an entry's times are missing or out of order. They may be in the past.
func (p *batchPlan) checkTimes(s *model.Silence) error {
	switch {
	case s.EndsAt <= 0:
		return fmt.Errorf("%w: endsAt is missing", silence.ErrInvalid)
	case lacksFirstWindow(s):
		return fmt.Errorf("%w: startsAt is missing; for a recurring silence, set startsAt and endsAt to its first window", silence.ErrInvalid)
	case s.EndsAt < s.StartsAt, s.EndsAt == s.StartsAt && s.EndsAt > p.at:
		return fmt.Errorf("%w: endsAt must be after startsAt", silence.ErrInvalid)
	}
	return nil
}

// lacksFirstWindow reports whether the rule of s needs a start time that s doesn't have. The present is
// no default, because each import would then change the schedule.
func lacksFirstWindow(s *model.Silence) bool {
	hasWholeRule := s.Annotation(model.SilenceSince) != "" && s.Annotation(model.SilenceLength) != ""
	return s.Annotation(model.SilenceRepeat) != "" && !hasWholeRule && s.StartsAt <= 0
}

// claim records that an entry decides about the silences with this ID and key, either of which may be
// empty. It returns an error if another entry has done so.
func (p *batchPlan) claim(source, id, key string) error {
	names := map[string]string{id: "ID " + id}
	if key != "" {
		names[silence.KeyID(key)] = "key " + key
	}
	delete(names, "")
	for id, name := range names {
		if other, ok := p.sources[id]; ok {
			return fmt.Errorf("%w: the %s also appears at %s; keep one of the two", silence.ErrInvalid, name, other)
		}
		p.sources[id] = source
	}
	return nil
}

// addEnded handles an entry whose time is over. That is no error, because a file stays in use while its
// silences end. If the entry has a key, no silence with that key may remain.
func (p *batchPlan) addEnded(key string, requested *model.Silence) error {
	if holder, ok := p.store.Silence(silence.KeyID(key)); ok && !holder.IsOver(p.at) {
		return p.expire(holder)
	}
	p.outcomes = append(p.outcomes, Outcome{model.SilenceSkipped, requested})
	return nil
}

// expireKeys expires the silences with the caller's keys. Without a quorum, each key must be known.
func (p *batchPlan) expireKeys(keys []string) error {
	byKey := make(map[string][]*model.Silence)
	for s := range p.store.Silences() {
		if key := s.Key(); key != "" {
			byKey[key] = append(byKey[key], s)
		}
	}
	for _, key := range keys {
		key, err := qualifyKey(p.caller, key)
		if err != nil {
			return err
		}
		if len(byKey[key]) == 0 && p.staleErr != nil {
			return p.staleErr
		}
		if err := p.expireUndecided(byKey[key]); err != nil {
			return err
		}
	}
	return nil
}

// prune expires the silences whose key has the prefix.
func (p *batchPlan) prune(prefix string) error {
	var selected []*model.Silence
	for s := range p.store.Silences() {
		if strings.HasPrefix(s.Key(), prefix) {
			selected = append(selected, s)
		}
	}
	slices.SortFunc(selected, func(a, b *model.Silence) int { return cmp.Compare(a.Key(), b.Key()) })
	return p.expireUndecided(selected)
}

// expireUndecided expires those of the silences about which the batch has not decided yet.
func (p *batchPlan) expireUndecided(selected []*model.Silence) error {
	for _, s := range selected {
		if _, decided := p.sources[s.ID]; decided || s.IsOver(p.at) && p.staleErr == nil {
			continue
		}
		if err := p.expire(s); err != nil {
			return err
		}
	}
	return nil
}

func (p *batchPlan) expire(s *model.Silence) error {
	if err := p.caller.AuthorizeSilence(s); err != nil {
		return fmt.Errorf("silence %s: %w", s.ID, err)
	}
	p.sources[s.ID] = "an expiry"
	if !s.IsOver(p.at) {
		p.outcomes = append(p.outcomes, Outcome{model.SilenceEnded, s})
	} else if p.staleErr == nil { // otherwise the silence may have been extended
		return nil
	}
	p.changes = append(p.changes, silence.Change{ID: s.ID, Expire: s.ID, At: p.at})
	p.affected = append(p.affected, s)
	return nil
}
