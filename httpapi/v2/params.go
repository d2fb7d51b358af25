package v2

import (
	"mime"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/httpapi/intake"
	"tocsin/httpapi/respond"
)

// boolParam parses a boolean query parameter as go-openapi does. A missing or empty value is true,
// the default of every such parameter. Unknown words are false.
func flag(q url.Values, name string) bool {
	v := q[name]
	if len(v) == 0 || v[len(v)-1] == "" {
		return true
	}
	switch strings.ToLower(v[len(v)-1]) {
	case "true", "1", "yes", "ok", "y", "on", "selected", "checked", "t", "enabled":
		return true
	default:
		return false
	}
}

// parseMatchers parses each value of a query parameter as one matcher.
func matchersOf(q url.Values, name string) ([]*labels.Matcher, error) {
	out := make([]*labels.Matcher, 0, len(q[name]))
	var work match.Work
	for _, text := range q[name] {
		if err := work.AddText(text); err != nil {
			return nil, err
		}
		m, err := compat.Matcher(text, "api")
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return out, nil
}

// parseFilter parses the query parameter "filter" of alerts and groups.
func filterOf(q url.Values) (alert.Filter, error) {
	ms, err := matchersOf(q, "filter")
	if err != nil {
		return alert.Filter{}, refusef(http.StatusBadRequest, "%v", err)
	}
	return match.NewFilter(ms), nil
}

// receiverFilter implements the query parameters "receiver" and "receiver_matchers". It caches its
// results, and serves a single request.
type receiverFilter struct {
	name     *regexp.Regexp
	matchers []*labels.Matcher
	labels   alert.Filter
	config   *intake.Config
	known    map[string]bool
}

func receiverFilterOf(q url.Values, c *intake.Config) (*receiverFilter, error) {
	f := &receiverFilter{config: c, known: map[string]bool{}}
	if v := q["receiver"]; len(v) > 0 && v[len(v)-1] != "" {
		re, err := match.CompileRegexp(v[len(v)-1])
		if err != nil {
			return nil, refusef(http.StatusBadRequest, "failed to parse receiver param: %v", err)
		}
		f.name = re
	}
	ms, err := receiverMatchersOf(q)
	if err != nil {
		return nil, err
	}
	f.matchers, f.labels = ms, match.NewFilter(ms)
	return f, nil
}

func receiverMatchersOf(q url.Values) ([]*labels.Matcher, error) {
	ms, err := matchersOf(q, "receiver_matchers")
	if err != nil {
		return nil, refusef(http.StatusBadRequest, "failed to parse receiver_matchers param: %v", err)
	}
	return ms, nil
}

// isEmpty reports whether every receiver matches.
func (f *receiverFilter) all() bool { return f.name == nil && len(f.matchers) == 0 }

func (f *receiverFilter) byName(receiver string) bool {
	return f.name == nil || f.name.MatchString(receiver)
}

func (f *receiverFilter) byLabels(receiver string) bool {
	if len(f.matchers) == 0 {
		return true
	}
	for i := range f.config.Receivers {
		if r := &f.config.Receivers[i]; r.Name == receiver {
			return f.labels.MatchMap(r.Labels)
		}
	}
	return false
}

// matchesAny reports whether an alert with these receivers matches. One receiver must match the
// name, and one, possibly another, the labels.
func (f *receiverFilter) any(receivers []string) bool {
	return f.all() || slices.ContainsFunc(receivers, f.byName) && slices.ContainsFunc(receivers, f.byLabels)
}

// matches reports whether a group's receiver matches both parameters.
func (f *receiverFilter) passes(receiver string) bool {
	if f.all() {
		return true
	}
	ok, seen := f.known[receiver]
	if !seen {
		ok = f.byName(receiver) && f.byLabels(receiver)
		f.known[receiver] = ok
	}
	return ok
}

// requireJSONBody returns an error if the request's Content-Type is not JSON. It accepts a request
// without a body, which fails later with a better message.
func jsonBody(r *http.Request) error {
	if r.ContentLength == 0 && len(r.TransferEncoding) == 0 {
		return nil
	}
	header := r.Header.Get("Content-Type")
	if header == "" {
		header = "application/octet-stream"
	}
	mediaType, _, err := mime.ParseMediaType(header)
	if err != nil {
		return faultf(http.StatusBadRequest, "parsing Content-Type header from %q failed, because %v", header, err)
	}
	if mediaType != respond.ContentType {
		return faultf(http.StatusUnsupportedMediaType,
			"unsupported media type %q, only [application/json] are allowed", mediaType)
	}
	return nil
}

// requireAcceptsJSON returns an error if the Accept header excludes JSON.
func acceptable(r *http.Request) error {
	specs := r.Header.Values("Accept")
	if len(specs) == 0 {
		return nil
	}
	for spec := range strings.SplitSeq(strings.Join(specs, ","), ",") {
		mediaType, params, err := mime.ParseMediaType(strings.TrimSpace(spec))
		if err != nil || strings.Trim(params["q"], "0.") == "" && params["q"] != "" {
			continue
		}
		switch mediaType {
		case respond.ContentType, "application/*", "*/*":
			return nil
		}
	}
	if strings.Join(specs, "") == "" {
		return nil
	}
	return faultf(http.StatusNotAcceptable,
		"unsupported media type requested, only [application/json] are available")
}
