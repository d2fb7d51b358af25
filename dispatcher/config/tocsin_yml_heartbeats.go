package config

import (
	"cmp"
	"slices"

	"gopkg.in/yaml.v3"
)

func (r *extensionsReader) heartbeat(n *yaml.Node) Heartbeat {
	h := Heartbeat{
		Name: r.name(r.required(n, "name", "prometheus")), Labels: r.labels(n),
		After: r.duration(r.optional(n, "after"), defaultHeartbeatAfter),
	}
	if lookup(n, "matchers") != nil {
		h.Matchers = r.requiredMatchers(n, "matchers", `[alertname="Watchdog"]`)
	} else if key, _ := pair(n, "by"); key != nil {
		r.w.report(key, "a heartbeat without matchers is sent over HTTP and has no labels; add matchers or remove by")
	}
	names := slices.Clone(r.items(n, "by", maxLabels))
	for _, label := range names {
		h.By = append(h.By, r.label(label))
	}
	for label := range r.pairs(n, "labels", maxLabels) {
		names = append(names, label)
	}
	r.checkUnique(names)
	for _, label := range names {
		if label.Value == "alertname" || label.Value == HeartbeatLabel {
			r.w.report(label, "the alert %s sets the label %s itself; remove it here", HeartbeatLost, label.Value)
		}
	}
	return h
}

func (r *extensionsReader) ping(n *yaml.Node, heartbeats []string) Ping {
	p := Ping{Receiver: r.target(r.required(n, "receiver", "RECEIVER")), Every: r.duration(r.optional(n, "every"), defaultPingEvery)}
	for _, name := range r.items(n, "heard", maxEntries) {
		if !slices.Contains(heartbeats, name.Value) {
			r.w.report(name, "there is no heartbeat %q%s", name.Value, cmp.Or(DidYouMean(name.Value, heartbeats), "; add it under heartbeats"))
		}
		p.Heard = append(p.Heard, name.Value)
	}
	for _, name := range r.items(n, "delivers", maxEntries) {
		if name.Value == p.Receiver {
			r.w.report(name, "after one outage of %s its pings would never start again; remove it from delivers", name.Value)
		}
		p.Delivers = append(p.Delivers, r.target(name))
	}
	return p
}
