package config

import (
	"sync"

	"tocsin/dispatcher/notify"
)

// unroutedReceiver is an inactive receiver, which is built on demand.
type unroutedReceiver struct {
	build    func() *notify.Receiver
	identity func(kind string, index int) string
}

// keepUnrouted prepares the inactive receivers to be built on demand. Like Alertmanager, Load does
// not build them, so a broken one is no defect. They are still needed, because a receiver that
// has lost its route may have open incidents to resolve.
func (l *loader) keepUnrouted() {
	c := l.config
	c.unrouted = make(map[string]unroutedReceiver)
	for _, rc := range c.Upstream.Receivers {
		if c.Receivers[rc.Name] == nil {
			o := l.buildOptions(rc.Name)
			build := sync.OnceValue(func() *notify.Receiver { return notify.Build(rc, o) })
			c.unrouted[rc.Name] = unroutedReceiver{build: build, identity: o.Identities}
		}
	}
}

// Integrations returns the integrations of a receiver, even an inactive one. It returns nil if the
// receiver does not exist. It is safe for concurrent use.
func (c *Config) Integrations(receiver string) []*notify.Integration {
	r := c.Receivers[receiver]
	if build := c.unrouted[receiver].build; r == nil && build != nil {
		r = build()
	}
	if r == nil {
		return nil
	}
	return r.Integrations
}
