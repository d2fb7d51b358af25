package route

import "tocsin/dispatcher/alert"

// StormAlertName is the name of the alert that Tocsin sends to a receiver when the receiver reaches
// its notification limit.
const StormAlertName = "AlertStorm"

// StormLabels returns the labels of the storm alert for a receiver.
func StormLabels(receiver string) alert.Labels {
	return alert.NewLabels(map[string]string{"alertname": StormAlertName, "receiver": receiver, alert.SeverityLabel: "warning"})
}

// IsStorm reports whether ls are the StormLabels of some receiver.
func IsStorm(ls alert.Labels) bool {
	return ls.Get("alertname") == StormAlertName && ls.Equal(StormLabels(ls.Get("receiver")))
}

// WithStormRoutes returns a copy of the tree with a direct route for each receiver's storm alert.
// These routes use the intervals of the root.
func (t *Tree) WithStormRoutes(receivers []string) *Tree {
	clone := *t
	clone.storms = make(map[string]*Route, len(receivers))
	for i, name := range receivers {
		r := NewDirect(StormAlertName, name)
		r.Idx = len(t.routes) + i
		r.GroupWait = t.root.GroupWait
		r.GroupInterval = t.root.GroupInterval
		r.RepeatInterval = t.root.RepeatInterval
		clone.storms[name] = r
	}
	return &clone
}

// stormRoute returns the route of a storm alert, or nil for any other alert.
func (t *Tree) stormRoute(ls alert.Labels) *Route {
	if !IsStorm(ls) {
		return nil
	}
	return t.storms[ls.Get("receiver")]
}
