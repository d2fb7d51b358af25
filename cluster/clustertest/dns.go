package clustertest

import (
	"slices"
	"time"
)

// record is what a name has resolved to from some time on.
type record struct {
	since time.Time
	ips   []string
}

// dnsCache delays the changes of names that were made from some time on.
type dnsCache struct {
	since time.Time
	lag   time.Duration
}

// Name makes a host name resolve to ips. Hosts see that at once, unless LagDNS delays it.
func (n *Network) Name(host string, ips ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.names[host] = append(n.names[host], record{time.Now(), ips})
}

// LagDNS gives a host its own DNS cache, which shows each further change of a name only after lag.
func (n *Network) LagDNS(ip string, lag time.Duration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.caches[ip] = dnsCache{time.Now(), lag}
}

// lookUp returns the addresses of a name, as the host at ip sees them.
func (n *Network) lookUp(ip, name string) []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	cache := n.caches[ip]
	for _, r := range slices.Backward(n.names[name]) {
		if r.since.Before(cache.since) || time.Since(r.since) >= cache.lag {
			return r.ips
		}
	}
	return nil
}
