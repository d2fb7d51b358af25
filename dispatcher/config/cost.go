package config

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"strings"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/sandbox"
)

// A short text can become large when it is built: aliases repeat values, routes repeat their
// parents' matchers and labels, and one alert can take many routes. So the limits here apply
// to what a file becomes.

// limits are those of one kind of file.
type limits struct {
	// aliasedBytes is how many bytes aliases may add.
	aliasedBytes int
	// nodes is how many keys and values the file may have with its aliases written out, and
	// work what its regular expressions may cost together. Zero means no limit.
	nodes int
	work  match.Work
}

// The limits of the main files and of a team's file. They are only read.
var (
	mainLimits = limits{aliasedBytes: 16 << 20}
	teamLimits = limits{aliasedBytes: 1 << 20, nodes: 20_000, work: match.MaxWork / 4}
)

const (
	// maxTeamRouteBytes limits the route.Size of a team's routes.
	maxTeamRouteBytes = 4 << 20
	// maxTeamDeliveries limits the notifications that a team's file causes for one alert.
	maxTeamDeliveries = 256
	// maxTeamInhibitRules limits the rules, each of which may file every alert of the team.
	maxTeamInhibitRules = 100
	// maxProblems ends the search for problems in a file, because each one takes time to explain.
	maxProblems = 100
)

// stopped reports whether the walker should look no further. It has then found a problem, so
// that the file does not pass as valid.
func (w *walker) stopped() bool {
	switch {
	case w.gaveUp:
	case w.ctx.Err() != nil:
		w.complain(w.doc.root, "the check was interrupted: %v", context.Cause(w.ctx))
		w.gaveUp = true
	case len(w.problems) >= maxProblems:
		w.complain(w.doc.root, "the check stopped after %d problems; fix them and check again", maxProblems)
		w.gaveUp = true
	}
	return w.gaveUp
}

// limitTeam complains if a team's routes or inhibition rules are too expensive to build or to follow.
func (w *walker) limitTeam(c *amconfig.Config) {
	if n := len(c.InhibitRules); n > maxTeamInhibitRules {
		w.complain(entry(w.doc.root, "inhibit_rules", maxTeamInhibitRules), "there are %d inhibition rules, and a team's file may have %d; combine some of them", n, maxTeamInhibitRules)
	}
	at := lookup(w.doc.root, "route")
	if size := route.EstimateSize(c.Route); size > maxTeamRouteBytes {
		w.complain(at, "these routes need %d bytes, and a team's may need %d: each route repeats the matchers and labels of its parents; use fewer routes or shorter matchers", size, maxTeamRouteBytes)
	}
	integrations := make(map[string]int)
	for _, r := range c.Receivers {
		for field, list := range reflect.ValueOf(r).Fields() {
			if _, ok := integrationKey(yamlName(field)); ok {
				integrations[r.Name] += list.Len()
			}
		}
	}
	if n := deliveries(c.Route, "", integrations); n > maxTeamDeliveries {
		w.complain(at, "one alert can cause %d notifications, and a team's file may cause %d; use fewer integrations, or fewer routes with continue", n, maxTeamDeliveries)
	}
}

// deliveries returns the most integrations that one alert can reach at and below r, if every
// route could match. A receiver without integrations counts as one, because it has a group.
func deliveries(r *amconfig.Route, inherited string, integrations map[string]int) int {
	receiver := cmp.Or(r.Receiver, inherited)
	most, continued := max(1, integrations[receiver]), 0
	for _, child := range r.Routes {
		n := continued + deliveries(child, receiver, integrations)
		if most = max(most, n); child.Continue {
			continued = n
		}
	}
	return most
}

// tryTemplates renders each template of the routes and receivers once, for a sample alert, and
// complains about the first that exceeds its budget. It reads the parsed configuration, because
// the document may have a text in another encoding. The templates of a team's file share one
// budget, which limits the time that its check takes.
func (c *check) tryTemplates(box *sandbox.Sandbox) {
	w, data, seen, failed := c.walker, sampleData(), make(map[string]bool), false
	run := c.running()
	eachText(reflect.ValueOf([]any{run.Route, run.Receivers}), "", func(_, text string) {
		if failed || seen[text] || !strings.Contains(text, "{{") || w.stopped() {
			return
		}
		if seen[text] = true; !c.team {
			data = sampleData()
		}
		if err := box.Check(w.ctx, text, data); errors.Is(err, sandbox.ErrBudget) {
			failed = true
			w.complain(cmp.Or(naming(w.doc.root, text), w.doc.root), "%v for one small alert; simplify it", err)
		}
	})
	w.stopped()
}

// sampleData is a message about one firing alert.
func sampleData() *template.Data {
	labels := template.KV{"alertname": "Sample", "instance": "example.com:9100", "job": "node", "severity": "critical"}
	annotations := template.KV{"summary": "A sample alert", "description": "The configuration check renders templates with this alert."}
	return &template.Data{
		Receiver: "sample", Status: "firing", ExternalURL: "http://example.com",
		GroupLabels: template.KV{"alertname": "Sample"}, CommonLabels: labels, CommonAnnotations: annotations,
		Alerts: template.Alerts{{Status: "firing", Labels: labels, Annotations: annotations, StartsAt: time.Unix(1e9, 0).UTC()}},
	}
}
