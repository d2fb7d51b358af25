package v2

import (
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/alertmanager/pkg/labels"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/httpapi/backend"
)

// Query parameters that Alertmanager lacks. They only leave things out of a response, so a client also
// works with a server that ignores them.
const (
	paramOnly        = "tocsin_only"
	paramFingerprint = "tocsin_fingerprint"
)

// parseFingerprints returns the set of the values of paramFingerprint.
func parseFingerprints(q url.Values) (map[uint64]bool, error) {
	set := make(map[uint64]bool)
	for _, text := range q[paramFingerprint] {
		fingerprint, err := strconv.ParseUint(text, 16, 64)
		if err != nil {
			return nil, handlerErrorf(http.StatusBadRequest, "%s must have 16 hexadecimal digits, but is %.32q", paramFingerprint, text)
		}
		set[fingerprint] = true
	}
	return set, nil
}

// boolParam parses a boolean query parameter as go-openapi does. A missing or empty value is true,
// because every boolean parameter of the API defaults to true. Unknown words are false.
func boolParam(q url.Values, name string) bool {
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
func parseMatchers(q url.Values, name string) ([]*labels.Matcher, error) {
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
func parseFilter(q url.Values) (alert.Filter, error) {
	ms, err := parseMatchers(q, "filter")
	if err != nil {
		return alert.Filter{}, handlerErrorf(http.StatusBadRequest, "%v", err)
	}
	return match.NewFilter(ms), nil
}

// receiverFilter implements the query parameters "receiver" and "receiver_matchers". It caches its
// results, so it must be used for only one request.
type receiverFilter struct {
	name     *regexp.Regexp
	matchers []*labels.Matcher
	labels   alert.Filter
	config   *backend.Config
	cache    map[string]bool
}

func parseReceiverFilter(q url.Values, c *backend.Config) (*receiverFilter, error) {
	f := &receiverFilter{config: c, cache: map[string]bool{}}
	if v := q["receiver"]; len(v) > 0 && v[len(v)-1] != "" {
		re, err := match.CompileRegexp(v[len(v)-1])
		if err != nil {
			return nil, handlerErrorf(http.StatusBadRequest, "failed to parse receiver param: %v", err)
		}
		f.name = re
	}
	ms, err := parseReceiverMatchers(q)
	if err != nil {
		return nil, err
	}
	f.matchers, f.labels = ms, match.NewFilter(ms)
	return f, nil
}

func parseReceiverMatchers(q url.Values) ([]*labels.Matcher, error) {
	ms, err := parseMatchers(q, "receiver_matchers")
	if err != nil {
		return nil, handlerErrorf(http.StatusBadRequest, "failed to parse receiver_matchers param: %v", err)
	}
	return ms, nil
}

// isEmpty reports whether every receiver matches.
func (f *receiverFilter) isEmpty() bool { return f.name == nil && len(f.matchers) == 0 }

func (f *receiverFilter) matchesName(receiver string) bool {
	return f.name == nil || f.name.MatchString(receiver)
}

func (f *receiverFilter) matchesLabels(receiver string) bool {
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

// matchesAny reports whether an alert with these receivers matches. Some receiver must match the
// name, and some receiver, not necessarily the same one, must match the labels.
func (f *receiverFilter) matchesAny(receivers []string) bool {
	return f.isEmpty() || slices.ContainsFunc(receivers, f.matchesName) && slices.ContainsFunc(receivers, f.matchesLabels)
}

// matches reports whether a group's receiver matches both parameters.
func (f *receiverFilter) matches(receiver string) bool {
	if f.isEmpty() {
		return true
	}
	ok, seen := f.cache[receiver]
	if !seen {
		ok = f.matchesName(receiver) && f.matchesLabels(receiver)
		f.cache[receiver] = ok
	}
	return ok
}
