package app

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"time"
	"unicode"
)

// ErrSettings is wrapped by every error about an invalid flag.
var ErrSettings = errors.New("bad flag")

// IsClustered reports whether the node listens for other nodes.
func (s *Settings) Clustered() bool { return s.Cluster.ListenAddress != "" }

// Validate returns all problems of the settings, each with the name of its flag. It performs no
// I/O.
func (s *Settings) Validate() error {
	var bad complaints
	bad.positive("--data.retention", s.Retention)
	bad.positive("--data.maintenance-interval", s.MaintenanceInterval)
	bad.positive("--alerts.gc-interval", s.Alerts.GCInterval)
	bad.positive("--dispatch.maintenance-interval", s.Dispatch.MaintenanceInterval)
	if s.DataDir == "" {
		bad.say("--storage.path must not be empty")
	}
	if s.MemLimitRefresh < 0 {
		bad.say("--auto-gomemlimit.refresh-interval must not be negative")
	}
	if s.MemLimitRatio <= 0 || s.MemLimitRatio > 1 {
		bad.say("--auto-gomemlimit.ratio must be greater than 0 and at most 1, not %v", s.MemLimitRatio)
	}
	if _, err := regexp.Compile(s.Web.Server.CORSOrigin); err != nil {
		bad.say("--web.cors.origin: %w", err)
	}
	bad.browserNames(&s.Web)
	if s.Web.Server.MaxBodyBytes <= 0 {
		bad.say("--web.max-body-bytes must be greater than 0, not %d", s.Web.Server.MaxBodyBytes)
	}
	if !s.Web.SystemdSocket && len(s.Web.ListenAddresses) == 0 {
		bad.say("--web.listen-address must name an address, unless --web.systemd-socket is set")
	}
	s.validateCluster(&bad)
	return errors.Join(bad...)
}

func (s *Settings) validateCluster(bad *complaints) {
	c, r := &s.Cluster, &s.Raft
	if r.BootstrapExpect < 0 {
		bad.say("--raft.bootstrap-expect must not be negative, not %d", r.BootstrapExpect)
	}
	if !s.Clustered() {
		if len(c.Peers) > 0 || r.BootstrapExpect > 1 {
			bad.say("--cluster.peer and --raft.bootstrap-expect need a --cluster.listen-address")
		}
		return
	}
	bad.positive("--cluster.peer-timeout", c.PeerTimeout)
	bad.positive("--cluster.peers-resolve-timeout", c.Gossip.PeersResolveTimeout)
	bad.positive("--cluster.gossip-interval", c.Gossip.GossipInterval)
	bad.positive("--cluster.pushpull-interval", c.Gossip.PushPullInterval)
	bad.positive("--cluster.tcp-timeout", c.Gossip.TCPTimeout)
	bad.positive("--cluster.probe-timeout", c.Gossip.ProbeTimeout)
	bad.positive("--cluster.probe-interval", c.Gossip.ProbeInterval)
	bad.positive("--cluster.reconnect-interval", c.Gossip.ReconnectInterval)
	bad.positive("--cluster.reconnect-timeout", c.Gossip.ReconnectTimeout)
	bad.hostPort("--cluster.listen-address", c.ListenAddress)
	bad.ipPort("--cluster.advertise-address", c.AdvertiseAddress)
	bad.hostPort("--raft.listen-address", r.ListenAddress)
	bad.hostPort("--raft.advertise-address", r.AdvertiseAddress)
	if strings.ContainsFunc(c.PeerName, unicode.IsControl) {
		bad.say("--cluster.peer-name %q has a control character", c.PeerName)
	}
	for _, p := range c.Peers {
		bad.hostPort("--cluster.peer", p)
	}
	if r.BootstrapExpect > 1 && len(c.Peers) == 0 {
		bad.say("--raft.bootstrap-expect=%d needs --cluster.peer to find the other nodes", r.BootstrapExpect)
	}
}

// flagErrors collects errors, so that the operator sees all of them at once.
type complaints []error

func (c *complaints) say(format string, args ...any) {
	*c = append(*c, fmt.Errorf("%w: "+format, append([]any{ErrSettings}, args...)...))
}

func (c *complaints) positive(flag string, d time.Duration) {
	if d <= 0 {
		c.say("%s must be greater than 0, not %s", flag, d)
	}
}

func (c *complaints) hostPort(flag, address string) {
	if address == "" {
		return
	}
	if _, _, err := net.SplitHostPort(address); err != nil {
		c.say("%s %q is not host:port", flag, address)
	}
}

func (c *complaints) ipPort(flag, address string) {
	if address == "" {
		return
	}
	if host, _, err := net.SplitHostPort(address); err == nil && host == "" {
		return // only the port is given; the host is detected
	}
	if _, err := netip.ParseAddrPort(address); err != nil {
		c.say("%s %q is not IP:port (a host name is not enough: peers need an address)", flag, address)
	}
}

var (
	hostAndPort = regexp.MustCompile(`^[A-Za-z0-9.-]{1,200}:[0-9]{1,5}$`)
	domainName  = regexp.MustCompile(`^\.?([A-Za-z0-9][A-Za-z0-9-]*\.)+[A-Za-z][A-Za-z0-9-]*$`)
)

// checkBrowserNames checks the names under which browsers reach the nodes.
func (c *complaints) browserNames(w *WebSettings) {
	if w.AdvertiseAddress != "" && !hostAndPort.MatchString(w.AdvertiseAddress) {
		c.say("--web.advertise-address must be a host with its port, such as node1.example.com:9093, not %q", w.AdvertiseAddress)
	}
	if w.Server.CookieDomain != "" && !domainName.MatchString(w.Server.CookieDomain) {
		c.say("--web.cookie-domain must be a domain such as tocsin.example.com, not %q", w.Server.CookieDomain)
	}
}
