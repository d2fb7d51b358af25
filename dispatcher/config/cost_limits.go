package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"
	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// A short file can be expensive to build: aliases repeat values, routes repeat their parents'
// matchers and labels, and one alert can match many routes. The limits here therefore apply to the
// expanded form of a file.

// limits are the limits for one kind of file.
type limits struct {
	// aliasedBytes is the number of bytes that aliases may add.
	aliasedBytes int
	// nodes limits the number of keys and values after aliases are expanded, and the work field
	// limits the total cost of the regular expressions. For both, zero means no limit.
	nodes int
	work  match.Work
	// routeRanges limits the time ranges that one route evaluates, and fileRanges those of all
	// routes together. See checkIntervalCost.
	routeRanges, fileRanges int
	// combinesMerges is set for files in Alertmanager's format; see merge_values.go.
	combinesMerges bool
}

// The limits for the main file, for a team's file, and for the files in Tocsin's own formats.
var (
	mainLimits = limits{aliasedBytes: 16 << 20, routeRanges: 10_000, fileRanges: 1_000_000, combinesMerges: true}
	teamLimits = limits{
		aliasedBytes:   1 << 20,
		nodes:          20_000,
		work:           match.MaxWork / 4,
		routeRanges:    1_000,
		fileRanges:     20_000,
		combinesMerges: true,
	}
	ownLimits = limits{aliasedBytes: mainLimits.aliasedBytes}
)

const (
	// maxTeamRouteBytes limits the route.EstimateSize of a team's routes.
	maxTeamRouteBytes = 4 << 20
	// maxTeamDeliveries limits the notifications that a team's file causes for one alert.
	maxTeamDeliveries = 256
	// maxTeamInhibitRules limits a team's inhibition rules, each of which may index all of the
	// team's alerts.
	maxTeamInhibitRules = 100
	// maxProblems limits the problems reported per file, because locating each one takes time.
	maxProblems = 100
)

// sizeDefects returns a defect if the cluster cannot store v. name is the name of its main file.
func sizeDefects(name string, v *model.ConfigVersion) []Defect {
	if v.Size() <= model.MaxConfigBytes {
		return nil
	}
	message := fmt.Sprintf("the configuration has %d bytes, but the limit for all its files together is %d (%d MiB); "+
		"move repeated text into a template, or remove unused files", v.Size(), model.MaxConfigBytes, model.MaxConfigBytes>>20)
	return []Defect{{Problem: Problem{File: name, Message: message}, kind: oversized, cause: "size"}}
}

// stopped reports whether the walker should stop early. Whenever it returns true, a problem has
// been recorded, so that a partly checked file cannot pass as valid.
func (w *walker) stopped() bool {
	switch {
	case w.gaveUp:
	case w.ctx.Err() != nil:
		w.report(w.doc.root, "the check was interrupted: %v", context.Cause(w.ctx))
		w.gaveUp = true
	case len(w.problems) >= maxProblems:
		w.report(w.doc.root, "the check stopped after %d problems; fix them and check again", maxProblems)
		w.gaveUp = true
	}
	return w.gaveUp
}

// checkTeamLimits reports a team's routes or inhibition rules if they are too expensive to build or
// evaluate.
func (w *walker) checkTeamLimits(c *amconfig.Config) {
	if n := len(c.InhibitRules); n > maxTeamInhibitRules {
		w.report(entry(w.doc.root, "inhibit_rules", maxTeamInhibitRules),
			"there are %d inhibition rules, but a team's file may have at most %d; combine some of them", n, maxTeamInhibitRules)
	}
	at := lookup(w.doc.root, "route")
	if size := route.EstimateSize(c.Route); size > maxTeamRouteBytes {
		w.report(at, "these routes need %d bytes of memory, but the limit for a team is %d: "+
			"each route repeats the matchers and labels of its parents; use fewer routes or shorter matchers", size, maxTeamRouteBytes)
	}
	integrations := make(map[string]int)
	for _, r := range c.Receivers {
		for field, list := range reflect.ValueOf(r).Fields() {
			if _, ok := integrationKey(render.YAMLKey(field)); ok {
				integrations[r.Name] += list.Len()
			}
		}
	}
	if n := maxDeliveries(c.Route, "", integrations); n > maxTeamDeliveries {
		w.report(at, "one alert can cause %d notifications, but the limit for a team is %d; "+
			"use fewer integrations, or fewer routes with continue", n, maxTeamDeliveries)
	}
}

// checkIntervalCost reports routes whose time intervals are too expensive to evaluate. Each
// reference to a time interval is charged for the name, its entries, and each range in them.
func (w *walker) checkIntervalCost(c *amconfig.Config, l limits) {
	ranges := make(map[string]int)
	for name, entries := range intervalsOf(c) {
		n := len(entries)
		for _, e := range entries {
			n += len(e.Times) + len(e.Weekdays) + len(e.DaysOfMonth) + len(e.Months) + len(e.Years)
		}
		ranges[name] = n
	}
	var largest, total int
	var visit func(*amconfig.Route)
	visit = func(r *amconfig.Route) {
		n := 0
		for _, name := range slices.Concat(r.MuteTimeIntervals, r.ActiveTimeIntervals) {
			n += 1 + ranges[name]
		}
		largest = max(largest, n)
		total += n
		for _, child := range r.Routes {
			visit(child)
		}
	}
	visit(c.Route)
	switch at := lookup(w.doc.root, "route"); {
	case largest > l.routeRanges:
		w.report(at, "one route refers to %d time ranges, but the limit is %d; "+
			"name each time interval once, and remove entries that are in the past", largest, l.routeRanges)
	case total > l.fileRanges:
		w.report(at, "these routes refer to %d time ranges together, but the limit is %d; "+
			"use shorter time intervals, or name them in fewer routes", total, l.fileRanges)
	}
}

// maxDeliveries returns the largest number of integrations that one alert can reach in the subtree
// of r, assuming that any route can match. A receiver without integrations counts as one, because
// it still has a group.
func maxDeliveries(r *amconfig.Route, inherited string, integrations map[string]int) int {
	receiver := cmp.Or(r.Receiver, inherited)
	largest, continued := max(1, integrations[receiver]), 0
	for _, child := range r.Routes {
		n := continued + maxDeliveries(child, receiver, integrations)
		largest = max(largest, n)
		if child.Continue {
			continued = n
		}
	}
	return largest
}

// sampleData returns template data for one firing alert.
func sampleData() *template.Data {
	labels := template.KV{"alertname": "Sample", "instance": "example.com:9100", "job": "node", "severity": "critical"}
	annotations := template.KV{"summary": "A sample alert", "description": "The configuration check renders templates with this alert."}
	return &template.Data{
		Receiver: "sample", Status: "firing", ExternalURL: "http://example.com",
		GroupLabels: template.KV{"alertname": "Sample"}, CommonLabels: labels, CommonAnnotations: annotations,
		Alerts: template.Alerts{{Status: "firing", Labels: labels, Annotations: annotations, StartsAt: time.Unix(1e9, 0).UTC()}},
	}
}

// checkRegexpCost reports the regular expressions at p that are too expensive to match. It runs
// before anything compiles them. It returns true if the caller must skip decoding the node.
func (w *walker) checkRegexpCost(p position) bool {
	texts := []*yaml.Node{p.node}
	switch deref(p.typ) {
	case matchersType:
		if p.node.Kind == yaml.SequenceNode {
			texts = p.node.Content
		}
	case regexpType:
	default:
		return false
	}
	found := false
	for _, n := range texts {
		work := new(match.Work)
		check := work.AddText
		if deref(p.typ) == regexpType {
			check = work.Add
		}
		text := n.Value
		if n.Kind == yaml.ScalarNode {
			_ = n.Decode(&text) // undoes !!binary; the parser reports any error
		}
		var err error
		if known, ok := w.costs[costKey{deref(p.typ), text}]; ok {
			*work = known
		} else if err = check(text); err == nil && *work > 0 {
			w.costs[costKey{deref(p.typ), text}] = *work
		}
		if errors.Is(err, match.ErrCostly) {
			w.report(n, "%v", err)
			w.discard(n)
			found = true
		} else {
			w.work += *work
			if w.maxWork > 0 && w.work > w.maxWork {
				w.report(n, "the matchers of this file are too costly to match together; "+
					"use fewer regular expressions, and .* in place of counted repetitions")
				w.gaveUp = true
			}
		}
		if w.stopped() {
			return true
		}
	}
	if found {
		w.discard(p.node)
	}
	return found
}

// costKey is a list of matchers or a regular expression.
type costKey struct {
	typ  reflect.Type
	text string
}
