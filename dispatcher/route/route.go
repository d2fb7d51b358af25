// Package route decides which routes an alert takes and into which group it
// falls on each.
//
// It owns the routing tree compiled from Alertmanager's configuration, the
// matching of an alert's labels against it, and the keys that routes and groups
// are known by. It must not know alerts beyond their labels, the ledger,
// receivers beyond their names, or any state: a Tree is immutable and may be
// used by any number of goroutines.
//
// # The same as Alertmanager
//
// Keys, IDs, indices, the order of matches, the inheritance of options and the
// text of a group key are Alertmanager's to the letter: webhooks carry the group
// key, PagerDuty and Opsgenie name incidents by its hash, and an imported
// notification log is looked up by it. A property test compares the two.
//
// # Where it differs
//
// Matching skips the routes that need a label which the alert lacks, and a regular
// expression that only lists literals or only asks for a prefix is not run.
// An expression that is too costly for a very long value does not match (match.Budget).
// Routes with the same key and receiver share a group key in Alertmanager, so
// their groups take each other's place in its log; LedgerKey keeps them apart.
//
// Invariants: I1 (an alert that matches no child belongs to its parent, so no
// alert is without a route), I2 (one ledger key belongs to one group).
package route

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	upstream "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/prometheus/alertmanager/template"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/sandbox"
	"tocsin/fsm/model"
)

// Route is one node of a routing tree. Shared and immutable.
type Route struct {
	// Key is the texts of the matchers from the root to here, joined with
	// "/". It names the route in group keys and need not be unique.
	Key string
	// ID is Key with each route's place among its siblings; it is unique.
	ID string
	// Idx numbers the routes of a tree, children before their parents.
	Idx int
	// DirectAlertName is the name of the alert that a Direct route is for; empty for routes of the tree.
	DirectAlertName string

	// Receiver is the name of who is told.
	Receiver string
	// GroupBy are the labels that make up a group, ascending, without
	// repeats. With GroupByAll every label does, whatever GroupBy says.
	GroupBy    []string
	GroupByAll bool

	GroupWait, GroupInterval, RepeatInterval time.Duration
	// MuteTimeIntervals and ActiveTimeIntervals are names of time intervals.
	// They are not inherited.
	MuteTimeIntervals, ActiveTimeIntervals []string
	// Labels are the route labels, inherited ones included, ascending by
	// name. Their values are templates; see RenderLabels.
	Labels []model.Pair

	// Matchers are what the route asks of an alert, sorted as in Key.
	Matchers labels.Matchers
	// Continue: an alert that matches here is offered to later siblings too.
	Continue bool
	// Routes are the children, in the order of the configuration.
	Routes []*Route

	tests []test
	// children finds the places in Routes that could match; nil if there are no Routes.
	children *match.Index[int]
	sameness string
}

// GroupLabels are those of ls by which the route groups, abbreviated if they are huge.
func (r *Route) GroupLabels(ls alert.Labels) alert.Labels {
	if r.GroupByAll {
		return abbreviate(ls)
	}
	return abbreviate(ls.Select(r.groupsBy))
}

// GroupHash is the hash of the GroupLabels, without making them.
func (r *Route) GroupHash(ls alert.Labels) model.AlertHash {
	if ls.Size() > maxGroupBytes {
		return r.GroupLabels(ls).Hash()
	}
	return ls.HashSelected(r.groupsBy)
}

func (r *Route) groupsBy(name string) bool { return r.GroupByAll || slices.Contains(r.GroupBy, name) }

// GroupKey is Alertmanager's key of the group with these labels. It is what
// goes out in messages.
func (r *Route) GroupKey(group alert.Labels) string { return r.Key + ":" + group.String() }

// LedgerKey is GroupKey, with "#2", "#3" … behind it where earlier routes of the
// tree have the same key and receiver. It is model.DeliveryKey's Group.
func (r *Route) LedgerKey(group alert.Labels) string { return r.GroupKey(group) + r.sameness }

// GroupKeyOf returns the GroupKey that a LedgerKey was made of.
func GroupKeyOf(ledgerKey string) string { return ledgerKey[:strings.LastIndexByte(ledgerKey, '}')+1] }

// maxRoutedBytes limits the size of an alert's labels times the number of its routes. Beyond it,
// continue has no effect. Each route causes a group and notifications that repeat the labels.
const maxRoutedBytes = 8 << 20

// append adds to dst the routes at and below r that labels take.
func (r *Route) append(dst []*Route, ls alert.Labels, b *match.Budget) []*Route {
	for i := range r.tests {
		if !r.tests[i].matches(ls, b) {
			return dst
		}
	}
	if r.children == nil {
		return append(dst, r)
	}
	var room [32]int
	before, places := len(dst), r.children.AppendCandidates(room[:0], ls)
	slices.Sort(places)
	for _, i := range places {
		child, was := r.Routes[i], len(dst)
		if dst = child.append(dst, ls, b); len(dst) > was && (!child.Continue || len(dst)*ls.Size() > maxRoutedBytes) {
			break
		}
	}
	if len(dst) == before {
		dst = append(dst, r)
	}
	return dst
}

// walk visits r and all below it, parents before their children.
func (r *Route) walk(visit func(*Route)) {
	visit(r)
	for _, child := range r.Routes {
		child.walk(visit)
	}
}

// setGroupBy takes the labels to group by, in any order.
func (r *Route) setGroupBy(names []string) {
	r.GroupBy = slices.Compact(slices.Sorted(slices.Values(names)))
}

// unknownReason is what Alertmanager gives route labels for the notification's
// reason: they are the same for every message of a group.
const unknownReason = "unknown"

// RenderLabels is the route labels with their templates executed against a
// group and its alerts, as Alertmanager shows and sends them. A label whose
// template fails is left out, and said in the error beside the others' result.
// tmpl must have a sandbox; the labels share one budget in it.
func (r *Route) RenderLabels(tmpl *template.Template, group alert.Labels, alerts []*alert.Alert) (map[string]string, error) {
	return r.renderLabels(tmpl, group, alerts, false)
}

// RenderListingLabels is RenderLabels under the much smaller budget of a listing.
func (r *Route) RenderListingLabels(tmpl *template.Template, group alert.Labels, alerts []*alert.Alert) (map[string]string, error) {
	return r.renderLabels(tmpl, group, alerts, true)
}

// maxExceeded is how many labels may exceed the budget before the remaining templates are skipped.
const maxExceeded = 8

func (r *Route) renderLabels(tmpl *template.Template, group alert.Labels, alerts []*alert.Alert, listing bool) (map[string]string, error) {
	if len(r.Labels) == 0 {
		return nil, nil
	}
	raw := make(prommodel.LabelSet, len(r.Labels))
	for _, p := range r.Labels {
		raw[prommodel.LabelName(p.Name)] = prommodel.LabelValue(p.Value)
	}
	sent := make([]*upstream.Alert, len(alerts))
	for i, a := range alerts {
		sent[i] = a.ToUpstream()
	}
	data := tmpl.Data(r.Receiver, toLabelSet(group), raw, unknownReason, sent...)
	out := make(map[string]string, len(r.Labels))
	var errs error
	exceeded := 0
	for _, p := range r.Labels {
		if !strings.Contains(p.Value, "{{") {
			out[p.Name] = p.Value
			continue
		}
		if exceeded == maxExceeded {
			continue
		}
		value, err := tmpl.ExecuteTextString(sandbox.RouteLabel(p.Name, listing), data)
		if err != nil {
			if errors.Is(err, sandbox.ErrBudget) {
				exceeded++
			}
			errs = errors.Join(errs, fmt.Errorf("render route label %s: %w", p.Name, err))
			continue
		}
		out[p.Name] = value
	}
	return out, errs
}

// toLabelSet is labels in the form that Alertmanager's packages take.
func toLabelSet(ls alert.Labels) prommodel.LabelSet {
	set := make(prommodel.LabelSet, ls.Len())
	for n, v := range ls.All() {
		set[prommodel.LabelName(n)] = prommodel.LabelValue(v)
	}
	return set
}

// ParseKeyLabels are the labels at the end of a group key: the route's matchers, a
// colon, {a="x", b="y"}, and perhaps # and a number. Nil for what is no group key.
func ParseKeyLabels(key string) map[string]string {
	at := labelsAt(key)
	if at < 0 {
		return nil
	}
	out := make(map[string]string)
	for rest := key[at:]; !strings.HasPrefix(rest, "}"); rest = strings.TrimPrefix(rest, ", ") {
		name, after, ok := cutName(rest)
		value, err := strconv.QuotedPrefix(after)
		if !ok || err != nil {
			return nil
		}
		if out[name], err = strconv.Unquote(value); err != nil {
			return nil
		}
		rest = after[len(value):]
	}
	return out
}

// cutName splits name="…" before the value. Names that are no identifiers are
// quoted as values are.
func cutName(text string) (name, rest string, ok bool) {
	if quoted, err := strconv.QuotedPrefix(text); err == nil {
		name, err = strconv.Unquote(quoted)
		rest, ok = strings.CutPrefix(text[len(quoted):], "=")
		return name, rest, ok && err == nil
	}
	return strings.Cut(text, "=")
}

// labelsAt is where the labels of a group key begin, behind the last ":{" that is
// in no quotes; -1 if there is none.
func labelsAt(key string) int {
	at, quoted := -1, false
	for i := 0; i < len(key); i++ {
		switch {
		case quoted && key[i] == '\\':
			i++
		case key[i] == '"':
			quoted = !quoted
		case !quoted && strings.HasPrefix(key[i:], ":{"):
			at = i + len(":{")
		}
	}
	return at
}
