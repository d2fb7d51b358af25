package v2

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/go-openapi/strfmt"

	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/respond"
)

// gettableSilence is a silence in a response. Its fields are in Alertmanager's order, followed by
// Tocsin's MatcherSets.
type gettableSilence struct {
	ID          string            `json:"id"`
	Status      silenceStatus     `json:"status"`
	UpdatedAt   strfmt.DateTime   `json:"updatedAt"`
	Annotations map[string]string `json:"annotations,omitempty"`
	Comment     string            `json:"comment"`
	CreatedBy   string            `json:"createdBy"`
	EndsAt      strfmt.DateTime   `json:"endsAt"`
	Matchers    []matcher         `json:"matchers"`
	StartsAt    strfmt.DateTime   `json:"startsAt"`
	MatcherSets [][]matcher       `json:"matcherSets,omitempty"`
}

type silenceStatus struct {
	State string `json:"state"`
}

type matcher struct {
	IsEqual bool   `json:"isEqual"`
	IsRegex bool   `json:"isRegex"`
	Name    string `json:"name"`
	Value   string `json:"value"`
}

func newGettableSilence(s *model.Silence, now model.Millis) gettableSilence {
	g := gettableSilence{
		ID: s.ID, Status: silenceStatus{s.State(now).String()},
		UpdatedAt: dateTime(s.UpdatedAt), StartsAt: dateTime(s.StartsAt), EndsAt: dateTime(s.EndsAt),
		Comment: s.Comment, CreatedBy: s.CreatedBy, Matchers: []matcher{},
	}
	if len(s.Annotations) > 0 {
		g.Annotations = make(map[string]string, len(s.Annotations))
		for _, p := range s.Annotations {
			g.Annotations[p.Name] = p.Value
		}
	}
	if len(s.MatcherSets) > 0 {
		g.Matchers = matchersJSON(s.MatcherSets[0])
	}
	if len(s.MatcherSets) > 1 {
		for _, set := range s.MatcherSets {
			g.MatcherSets = append(g.MatcherSets, matchersJSON(set))
		}
	}
	return g
}

func matchersJSON(set []model.Matcher) []matcher {
	out := make([]matcher, 0, len(set))
	for _, m := range set {
		out = append(out, matcher{
			IsEqual: m.Type == model.MatchEqual || m.Type == model.MatchRegexp,
			IsRegex: m.Type == model.MatchRegexp || m.Type == model.MatchNotRegexp,
			Name:    m.Name, Value: m.Value,
		})
	}
	return out
}

func dateTime(t model.Millis) strfmt.DateTime {
	return strfmt.DateTime(time.UnixMilli(int64(t)).UTC())
}

// postableSilence is a silence in a request. Pointers distinguish missing fields from empty ones.
type postableSilence struct {
	ID          string               `json:"id"`
	Matchers    []*postableMatcher   `json:"matchers"`
	MatcherSets [][]*postableMatcher `json:"matcherSets"`
	StartsAt    *strfmt.DateTime     `json:"startsAt"`
	EndsAt      *strfmt.DateTime     `json:"endsAt"`
	CreatedBy   *string              `json:"createdBy"`
	Comment     *string              `json:"comment"`
	Annotations map[string]string    `json:"annotations"`
}

type postableMatcher struct {
	Name    *string `json:"name"`
	Value   *string `json:"value"`
	IsRegex *bool   `json:"isRegex"`
	IsEqual *bool   `json:"isEqual"`
}

// maxSilenceBytes limits the body of a silence. Real silences have at most a few kilobytes, even
// with a regular expression that lists many host names.
const maxSilenceBytes = 1 << 20

// readSilence decodes and validates a posted silence. Its errors are of type *requestError.
func readSilence(w http.ResponseWriter, r *http.Request) (*postableSilence, error) {
	var s postableSilence
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxSilenceBytes)).Decode(&s)
	if errors.Is(err, io.EOF) {
		return nil, requestErrorf(codeRequired, "silence in body is required")
	}
	if status, text, ok := respond.BodyError(err); ok {
		return nil, requestErrorf(status, "%s", text)
	}
	if err != nil {
		return nil, requestErrorf(http.StatusBadRequest, `parsing silence body from "" failed, because %v`, err)
	}
	return &s, s.validate()
}

// validate returns the first error that go-openapi would report. It checks the fields in
// alphabetical order.
func (s *postableSilence) validate() error {
	switch {
	case s.Comment == nil:
		return missingFieldError("comment")
	case s.CreatedBy == nil:
		return missingFieldError("createdBy")
	case s.EndsAt == nil:
		return missingFieldError("endsAt")
	}
	if s.MatcherSets == nil {
		if err := validateMatchers("matchers", s.Matchers); err != nil {
			return err
		}
	}
	for i, set := range s.MatcherSets {
		if err := validateMatchers(fmt.Sprintf("matcherSets.%d", i), set); err != nil {
			return err
		}
	}
	if s.StartsAt == nil {
		return missingFieldError("startsAt")
	}
	return nil
}

func validateMatchers(field string, set []*postableMatcher) error {
	if set == nil {
		return missingFieldError(field)
	}
	if len(set) == 0 {
		return requestErrorf(codeMinItems, "%s in body should have at least 1 items", field)
	}
	for i, m := range set {
		path := fmt.Sprintf("%s.%d", field, i)
		switch {
		case m == nil:
			return missingFieldError(path)
		case m.IsRegex == nil:
			return missingFieldError(path + ".isRegex")
		case m.Name == nil:
			return missingFieldError(path + ".name")
		case m.Value == nil:
			return missingFieldError(path + ".value")
		}
	}
	return nil
}

func missingFieldError(field string) error {
	return requestErrorf(codeRequired, "%s in body is required", field)
}

// silence converts the validated body to a model.Silence. As in Alertmanager, an empty start time
// decodes to the Unix epoch, so the silence starts immediately.
func (s *postableSilence) silence() model.Silence {
	out := model.Silence{
		ID:        s.ID,
		StartsAt:  millis(*s.StartsAt),
		EndsAt:    millis(*s.EndsAt),
		CreatedBy: *s.CreatedBy,
		Comment:   *s.Comment,
	}
	for n, v := range s.Annotations {
		out.Annotations = append(out.Annotations, model.Pair{Name: n, Value: v})
	}
	slices.SortFunc(out.Annotations, func(a, b model.Pair) int { return cmp.Compare(a.Name, b.Name) })
	sets := s.MatcherSets
	if sets == nil {
		sets = [][]*postableMatcher{s.Matchers}
	}
	for _, set := range sets {
		out.MatcherSets = append(out.MatcherSets, matcherSet(set))
	}
	return out
}

func matcherSet(set []*postableMatcher) []model.Matcher {
	out := make([]model.Matcher, 0, len(set))
	for _, m := range set {
		out = append(out, apitypes.Matcher{Name: *m.Name, Value: *m.Value, IsRegex: *m.IsRegex, IsEqual: m.IsEqual}.Model())
	}
	return out
}

func millis(t strfmt.DateTime) model.Millis { return model.Millis(time.Time(t).UnixMilli()) }
