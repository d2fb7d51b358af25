package config

import (
	"sync"

	"tocsin/dispatcher/notify"
)

// keepUnrouted prepares the inactive receivers to be built on demand. Like Alertmanager, Load does
// not build them, so a broken one is no defect. They are still needed, because a receiver that
// has lost its route may have open incidents to resolve.
func (l *loader) keepUnrouted() {
	c := l.config
	c.unrouted = make(map[string]func() *notify.Receiver)
	for _, rc := range c.Upstream.Receivers {
		if c.Receivers[rc.Name] == nil {
			o := l.buildOptions(rc.Name)
			c.unrouted[rc.Name] = sync.OnceValue(func() *notify.Receiver { return notify.Build(rc, o) })
		}
	}
}

// Integrations returns the integrations of a receiver, even an inactive one. It returns nil if the
// receiver does not exist. It is safe for concurrent use.
func (c *Config) Integrations(receiver string) []*notify.Integration {
	r := c.Receivers[receiver]
	if build := c.unrouted[receiver]; r == nil && build != nil {
		r = build()
	}
	if r == nil {
		return nil
	}
	return r.Integrations
}
