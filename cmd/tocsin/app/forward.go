package app

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"tocsin/cmd/tocsin/doctor"
)

// ownURL returns a function that reports whether a URL leads to this node, as far as that shows
// without the network. Every voter checks a new configuration, so all of them are covered.
func ownURL(external *url.URL, listeners []net.Listener) func(*url.URL) bool {
	return func(u *url.URL) bool {
		if u.Host == external.Host && strings.Trim(u.Path, "/") == strings.Trim(external.Path, "/") {
			return true
		}
		return slices.ContainsFunc(listeners, func(l net.Listener) bool { return listensAt(l, u) })
	}
}

func listensAt(l net.Listener, u *url.URL) bool {
	host, port, err := net.SplitHostPort(l.Addr().String())
	if err != nil || port != cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]) {
		return false
	}
	names := []string{host}
	if net.ParseIP(host).IsUnspecified() {
		machine, _ := os.Hostname() // without a name its addresses are left
		names = append(doctor.OwnAddresses(), machine)
	}
	if slices.Contains(names, "127.0.0.1") {
		names = append(names, "localhost")
	}
	return slices.Contains(names, u.Hostname())
}

// askTargetsTime bounds the posts of doctor to other clusters.
const askTargetsTime = 4 * time.Second

// forwards asks all addresses that alerts are forwarded to.
func (e examiner) forwards(ctx context.Context) []doctor.Forward {
	running := e.configs.running.Load()
	if running == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, askTargetsTime)
	defer cancel()
	out := make([][]doctor.Forward, len(running.Receivers))
	var probes sync.WaitGroup
	for at, name := range slices.Sorted(maps.Keys(running.Receivers)) {
		probes.Go(func() {
			for _, i := range running.Receivers[name].Integrations {
				for _, p := range i.Probe(ctx, e.cluster.Now) {
					out[at] = append(out[at], doctor.Forward{
						Receiver: name, Address: p.Host, Status: p.Status, Error: doctor.Explain(p.Err),
						Ahead: p.Ahead.Seconds(), Valid: i.Valid().Seconds(),
					})
				}
			}
		})
	}
	probes.Wait()
	return slices.Concat(out...)
}
