package apitypes

import (
	"cmp"
	"slices"
	"time"

	"tocsin/fsm/model"
)

// Silence is a silence in the format of the v2 API. The node sets Status and UpdatedAt.
type Silence struct {
	ID          string            `json:"id,omitempty"`
	Status      *SilenceStatus    `json:"status,omitempty"`
	UpdatedAt   time.Time         `json:"updatedAt,omitzero"`
	Matchers    []Matcher         `json:"matchers"`
	StartsAt    time.Time         `json:"startsAt"`
	EndsAt      time.Time         `json:"endsAt"`
	CreatedBy   string            `json:"createdBy"`
	Comment     string            `json:"comment"`
	Annotations map[string]string `json:"annotations,omitempty"`
	// MatcherSets, if set, replaces Matchers for a silence that has several sets.
	MatcherSets [][]Matcher `json:"matcherSets,omitempty"`
}

// SilenceStatus holds the state of a silence: pending, active or expired.
type SilenceStatus struct {
	State string `json:"state"`
}

// Matcher is a label matcher of a silence. A nil IsEqual means true, as in exports from older
// versions of Alertmanager.
type Matcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual,omitempty"`
}

// NewSilence converts s, with its state at the given time.
func NewSilence(s *model.Silence, now model.Millis) Silence {
	out := Silence{
		ID: s.ID, Status: &SilenceStatus{s.State(now).String()}, CreatedBy: s.CreatedBy, Comment: s.Comment,
		UpdatedAt: s.UpdatedAt.Time(), StartsAt: s.StartsAt.Time(), EndsAt: s.EndsAt.Time(), Annotations: make(map[string]string),
	}
	for _, p := range s.Annotations {
		out.Annotations[p.Name] = p.Value
	}
	for _, set := range s.MatcherSets {
		var matchers []Matcher
		for _, m := range set {
			isEqual := m.Type == model.MatchEqual || m.Type == model.MatchRegexp
			matchers = append(matchers, Matcher{m.Name, m.Value, m.Type == model.MatchRegexp || m.Type == model.MatchNotRegexp, &isEqual})
		}
		out.MatcherSets = append(out.MatcherSets, matchers)
	}
	if len(out.MatcherSets) > 0 {
		out.Matchers = out.MatcherSets[0]
	}
	if len(out.MatcherSets) == 1 {
		out.MatcherSets = nil
	}
	return out
}

// Model is the inverse of NewSilence.
func (s *Silence) Model() *model.Silence {
	out := &model.Silence{
		ID: s.ID, CreatedBy: s.CreatedBy, Comment: s.Comment,
		UpdatedAt: model.MillisOf(s.UpdatedAt), StartsAt: model.MillisOf(s.StartsAt), EndsAt: model.MillisOf(s.EndsAt),
	}
	for name, value := range s.Annotations {
		out.Annotations = append(out.Annotations, model.Pair{Name: name, Value: value})
	}
	slices.SortFunc(out.Annotations, func(a, b model.Pair) int { return cmp.Compare(a.Name, b.Name) })
	sets := s.MatcherSets
	if len(sets) == 0 {
		sets = [][]Matcher{s.Matchers}
	}
	out.MatcherSets = make([][]model.Matcher, len(sets))
	for i, set := range sets {
		out.MatcherSets[i] = slices.Grow(out.MatcherSets[i], len(set))
		for _, m := range set {
			out.MatcherSets[i] = append(out.MatcherSets[i], m.Model())
		}
	}
	return out
}

// Model converts m.
func (m Matcher) Model() model.Matcher {
	out := model.Matcher{Type: model.MatchEqual, Name: m.Name, Value: m.Value}
	switch isEqual := m.IsEqual == nil || *m.IsEqual; {
	case isEqual && m.IsRegex:
		out.Type = model.MatchRegexp
	case m.IsRegex:
		out.Type = model.MatchNotRegexp
	case !isEqual:
		out.Type = model.MatchNotEqual
	}
	return out
}

// SilenceBatch is the request of POST /silences.
type SilenceBatch struct {
	Put        []SilenceEntry `json:"put,omitempty"`
	ExpireIDs  []string       `json:"expire_ids,omitempty"`
	ExpireKeys []string       `json:"expire_keys,omitempty"`
	// Prune expires the silences whose key has this prefix, except for those in Put.
	Prune  string `json:"prune,omitempty"`
	DryRun bool   `json:"dry_run,omitempty"`
}

// SilenceEntry is a silence to create or update.
type SilenceEntry struct {
	// Source names the entry in errors, for example by its file and line.
	Source  string  `json:"source,omitempty"`
	Silence Silence `json:"silence"`
}

// SilenceBatchResult is the response of POST /silences.
type SilenceBatchResult struct {
	// Outcomes starts with one element for each entry of Put.
	Outcomes []SilenceOutcome `json:"outcomes"`
	// Quorum is false if the changes have reached only the nodes that this node can reach.
	Quorum bool `json:"quorum"`
}

// SilenceOutcome is what a batch does to one silence.
type SilenceOutcome struct {
	Action model.SilenceAction `json:"action"`
	// Silence is the new version, or the last one before an expiry.
	Silence Silence `json:"silence"`
}

// SilenceEffect is the response of GET /silences/{id}/effect.
type SilenceEffect struct {
	// The silence matches Matched of the Total firing alerts, and Critical of those are critical.
	Matched  int `json:"matched"`
	Critical int `json:"critical"`
	Total    int `json:"total"`
	// Summary describes the matched alerts in one line, unless they are very many.
	Summary string `json:"summary,omitempty"`
	// Quorum is false if the node has no quorum.
	Quorum bool `json:"quorum"`
}

// SilenceMatchers is the response of GET /silences/matchers.
type SilenceMatchers struct {
	// Matchers are the requested matchers, followed by those that the caller's team adds.
	Matchers []string `json:"matchers"`
}
