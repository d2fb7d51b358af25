package config

import (
	"sync"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/notify"
)

// unroutedReceiver is an inactive receiver, which is built on demand.
type unroutedReceiver struct {
	build    func() *notify.Receiver
	identity func(kind string, index int) string
}

// keepUnrouted prepares an inactive receiver to be built on demand. Like Alertmanager, Load does
// not build it, so a broken one is no defect. It is still needed, because a receiver that
// has lost its route may have open incidents to resolve.
func (l *loader) keepUnrouted(rc amconfig.Receiver, o notify.Options) {
	build := sync.OnceValue(func() *notify.Receiver { return notify.Build(rc, o) })
	l.config.unrouted[rc.Name] = unroutedReceiver{build: build, identity: o.Identities}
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
