//go:build linux

package chaos

import "context"

// Scenario describes how the sources reach the nodes, which faults happen when, and the expected
// result.
type Scenario struct {
	Name string
	// Kind names the kind of fault, under which [Summary] adds up the results.
	Kind string
	// Plan sets the timers, and when the alerts fire.
	Plan Plan
	// Workload, if set, replaces the standard workload.
	Workload func(Plan) Workload
	// Balanced makes the sources post through a load balancer.
	Balanced bool
	// Prepare runs before the nodes start. Arrange runs once they have formed a cluster, before the
	// workload starts.
	Prepare, Arrange func(context.Context, *Testbed) error
	// Steps inject and remove faults. They must be sorted by time.
	Steps []Step
	// Want is the result expected of Tocsin.
	Want Want
	// Check, if set, returns further violations.
	Check func(*Testbed) []string
	// Short is set for the scenarios that run by default.
	Short bool
	// Alone is set if Want holds only with CPU time to spare. Such scenarios run last, one at a time.
	Alone bool
}

// Step is an action that happens At seconds after the start of the workload.
type Step struct {
	At          float64
	Description string
	Do          func(context.Context, *Testbed) error
}
