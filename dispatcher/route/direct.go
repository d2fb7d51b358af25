package route

import (
	"strconv"

	"tocsin/dispatcher/alert"
)

// Direct returns a route outside of the tree, by which an alert of Tocsin's own goes to one
// receiver. Keys of the tree begin with "{}", so its key is none of theirs. The caller sets
// the intervals.
func Direct(alertname, receiver string) *Route {
	r := &Route{Key: "{alertname=" + strconv.Quote(alertname) + "}", Receiver: receiver, Own: alertname}
	r.ID = r.Key + "/" + receiver
	r.setGroupBy([]string{"alertname"})
	return r
}

// StormName is the name of the alert which tells a receiver that it is at its limit.
const StormName = "AlertStorm"

// StormLabels are the labels of that alert.
func StormLabels(receiver string) alert.Labels {
	return alert.NewLabels(map[string]string{"alertname": StormName, "receiver": receiver, alert.SeverityLabel: "warning"})
}

// IsStorm reports whether these are the StormLabels of some receiver.
func IsStorm(ls alert.Labels) bool {
	return len(ls) > 0 && ls[0].Value() == StormName && ls.Equal(StormLabels(ls.Get("receiver")))
}

// WithStorms returns the tree with a direct route for the storm alert of each receiver. They
// have the intervals of the root.
func (t *Tree) WithStorms(receivers []string) *Tree {
	with := *t
	with.storms = make(map[string]*Route, len(receivers))
	for i, name := range receivers {
		r := Direct(StormName, name)
		r.Idx = len(t.routes) + i
		r.GroupWait, r.GroupInterval, r.RepeatInterval = t.root.GroupWait, t.root.GroupInterval, t.root.RepeatInterval
		with.storms[name] = r
	}
	return &with
}

// storm returns the route of a storm alert; nil for all other alerts.
func (t *Tree) storm(ls alert.Labels) *Route {
	if !IsStorm(ls) {
		return nil
	}
	return t.storms[ls.Get("receiver")]
}
