package config

import (
	"cmp"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/alert"
)

const maxRouteTestsBytes = 4 << 20

// RouteTest is one entry of a file for `tocsin config test`. The yaml tags define the valid keys.
type RouteTest struct {
	Name string `yaml:"name"`
	// At is zero only if no expectation depends on a time interval.
	At time.Time `yaml:"at"`
	// Alerts fire together, so they may inhibit each other.
	Alerts []TestAlert `yaml:"alerts"`
}

// TestAlert is an alert of a RouteTest.
type TestAlert struct {
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
	// Notifies holds the expected receivers, sorted and distinct. It is nil if the test expects
	// nothing of the alert, and empty if the alert must notify no one.
	Notifies []string `yaml:"notifies"`
	// Line and Column are the alert's position in the file.
	Line, Column int
}

// ReadRouteTests parses a file of tests for c. If the file is invalid, the error has type Problems.
func (c *Config) ReadRouteTests(name string, text []byte) ([]RouteTest, error) {
	noTests := Problems{{
		File:    name,
		Line:    1,
		Column:  1,
		Message: "the file has no tests; write a list as shown under \"Test the routes\" in `tocsin help config`",
	}}
	if len(text) > maxRouteTestsBytes {
		return nil, Problems{tooLarge(name, len(text), maxRouteTestsBytes)}
	} else if isBlank(text) {
		return nil, noTests
	}
	d, problems := parseTrees(text).resolve(name, ownLimits)
	if d == nil {
		return nil, problems
	} else if d.root.Kind != yaml.SequenceNode || len(d.root.Content) == 0 {
		return nil, noTests
	}
	r := extensionsReader{w: newWalker(context.Background(), d)}
	r.w.decodeAs = map[reflect.Type]reflect.Type{reflect.TypeFor[time.Time](): reflect.TypeFor[string]()}
	r.w.visit(position{node: d.root, typ: reflect.TypeFor[[]RouteTest]()})
	r.w.reportSecondDocument()
	var tests []RouteTest
	for _, n := range elements(d.root) {
		if !r.w.discarded[n] {
			tests = append(tests, r.routeTest(c, n))
		}
	}
	return tests, sortProblems(r.w.problems, name).Err()
}

func (r *extensionsReader) routeTest(c *Config, n *yaml.Node) RouteTest {
	const exampleTime = "2027-01-09T03:00:00+01:00"
	t := RouteTest{Name: valueOf[string](r.required(n, "name", "critical alerts page"))}
	if at := r.optional(n, "at"); at != nil {
		var err error
		if t.At, err = time.Parse(time.RFC3339, strings.Replace(at.Value, " ", "T", 1)); err != nil {
			r.w.report(at, "write a time with its zone, such as %s", exampleTime)
		}
	}
	list := r.required(n, "alerts", "[{labels: {team: db}, notifies: [db]}]")
	for _, item := range r.items(n, "alerts", maxEntries) {
		a := r.testAlert(c, item)
		t.Alerts = append(t.Alerts, a)
		if a.Notifies == nil || r.optional(n, "at") != nil || r.w.failed[n] {
			continue
		}
		for _, rt := range c.Routes.Match(alert.NewLabels(a.Labels)) {
			if len(rt.MuteTimeIntervals)+len(rt.ActiveTimeIntervals) > 0 {
				r.w.report(item, "the route to %s has time intervals, so the result depends on the time; give the test a time, as in at: %s",
					rt.Receiver, exampleTime)
			}
		}
	}
	if list != nil && !r.w.failed[n] && !slices.ContainsFunc(t.Alerts, func(a TestAlert) bool { return a.Notifies != nil }) {
		r.w.report(n, "this test expects nothing; give an alert a list under notifies, or [] for no one")
	}
	return t
}

func (r *extensionsReader) testAlert(c *Config, n *yaml.Node) TestAlert {
	r.required(n, "labels", "{alertname: DiskFull}")
	a := TestAlert{Labels: r.labels(n), Annotations: valueOf[map[string]string](r.optional(n, "annotations")), Line: n.Line, Column: n.Column}
	list := lookup(n, "notifies")
	if list == nil {
		return a
	} else if isNull(list) {
		r.w.report(list, "notifies has no value; write a list of receivers, or [] for no one")
	}
	a.Notifies = []string{}
	for _, e := range r.items(n, "notifies", maxEntries) {
		if !slices.ContainsFunc(c.ReceiverNames, func(known ReceiverName) bool { return known.Name == e.Value }) {
			var names []string
			for _, known := range c.ReceiverNames {
				names = append(names, known.Name)
			}
			r.w.report(e, "there is no receiver %q%s",
				e.Value, cmp.Or(DidYouMean(e.Value, names), "; the receivers of a team's file are named TEAM/NAME, and need the directory or --team"))
		}
		a.Notifies = append(a.Notifies, e.Value)
	}
	slices.Sort(a.Notifies)
	a.Notifies = slices.Compact(a.Notifies)
	return a
}
