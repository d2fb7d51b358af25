package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/coreos/go-systemd/v22/activation"
	"github.com/mdlayher/vsock"

	"tocsin/httpapi/doctor"
)

// ErrNoListeners says that systemd was to hand over sockets and did not.
var ErrNoListeners = errors.New("systemd handed over no sockets: is there a .socket unit?")

// listenWeb opens the API's listeners. On an error none stays open.
func listenWeb(w WebSettings) ([]net.Listener, error) {
	if w.SystemdSocket {
		ls, err := activation.Listeners()
		// A descriptor that is not a stream socket comes as nil.
		ls = slices.DeleteFunc(ls, func(l net.Listener) bool { return l == nil })
		if err == nil && len(ls) == 0 {
			err = ErrNoListeners
		}
		if err != nil {
			return nil, fmt.Errorf("--web.systemd-socket: %w", err)
		}
		return ls, nil
	}
	var open []net.Listener
	for _, address := range w.ListenAddresses {
		l, err := listenOne(address)
		if err != nil {
			closeListeners(open)
			return nil, listenError("--web.listen-address", address, err)
		}
		open = append(open, l)
	}
	return open, nil
}

func listenOne(address string) (net.Listener, error) {
	if !strings.HasPrefix(address, "vsock://") {
		return net.Listen("tcp", address)
	}
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(u.Port(), 10, 32)
	if err != nil {
		return nil, fmt.Errorf("port %q is not a number", u.Port())
	}
	return vsock.Listen(uint32(port), nil)
}

// listenError names the flag that would help.
func listenError(flag, address string, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("listen on %s=%s: %w: stop the other program, or give another address with %s", flag, address, err, flag)
	}
	return fmt.Errorf("listen on %s=%s: %w", flag, address, err)
}

func closeListeners(ls []net.Listener) {
	for _, l := range ls {
		l.Close() // nothing was served on it
	}
}

// resolvePeers bounds looking up the peers' names at the start.
const resolvePeers = 3 * time.Second

// findAddress advertises an address of this machine that the others reach, where the
// flags do not say one. It is looked for at each start, so that machines may get other
// addresses.
func (o *Options) findAddress() {
	c := &o.Settings.Cluster
	interfaces, err := net.InterfaceAddrs()
	if err != nil || len(c.Peers) == 0 || advertisedHost(c.AdvertiseAddress, c.ListenAddress, nil) != "" || o.Replace.Transports.Stream != nil {
		return
	}
	found := facing(addressesOf(c.Peers), addresses(interfaces), sourceTo)
	_, port, err := net.SplitHostPort(c.AdvertiseAddress)
	if err != nil {
		port = "0" // the one that it listens on
	}
	if found.IsValid() {
		c.AdvertiseAddress = net.JoinHostPort(found.String(), port)
		o.Logger.Info("Advertising this address to the other nodes", "address", found)
	}
}

// facing is the address of this machine that its peers see: the one of a peer that is this
// machine itself, else the one from which it reaches a peer. It is the zero value if no
// peer says one.
func facing(peers, own []netip.Addr, source func(netip.Addr) netip.Addr) netip.Addr {
	peers = slices.DeleteFunc(slices.Clone(peers), netip.Addr.IsLoopback)
	for _, p := range peers {
		if slices.Contains(own, p) {
			return p
		}
	}
	for _, p := range peers {
		if from := source(p); from.IsValid() && !from.IsLoopback() {
			return from
		}
	}
	return netip.Addr{}
}

// sourceTo is the address that packets to another one come from. Nothing is sent.
func sourceTo(to netip.Addr) netip.Addr {
	c, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, 9)))
	if err != nil {
		return netip.Addr{}
	}
	defer c.Close()
	return c.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap()
}

// addressesOf are those that the hosts of peers have, in the order of the peers. A name
// that is not known has none.
func addressesOf(peers []string) []netip.Addr {
	ctx, cancel := context.WithTimeout(context.Background(), resolvePeers)
	defer cancel()
	found := make([][]netip.Addr, len(peers))
	var lookups sync.WaitGroup
	for i, p := range peers {
		if host, _, err := net.SplitHostPort(p); err == nil {
			lookups.Go(func() { found[i], _ = net.DefaultResolver.LookupNetIP(ctx, "ip", host) })
		}
	}
	lookups.Wait()
	out := slices.Concat(found...)
	for i := range out {
		out[i] = out[i].Unmap()
	}
	return out
}

// addresses are those of interfaces.
func addresses(interfaces []net.Addr) (ips []netip.Addr) {
	for _, a := range interfaces {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			ips = append(ips, p.Addr().Unmap())
		}
	}
	return ips
}

// advertisedHost is the host to advertise: given's, or bind's, or
// where bind means every interface a private address of this machine. The
// empty string means that there is none to advertise.
func advertisedHost(given, bind string, interfaces []net.Addr) string {
	if host, _, err := net.SplitHostPort(given); err == nil && host != "" {
		return host
	}
	host, _, err := net.SplitHostPort(bind)
	if err != nil {
		return ""
	}
	if ip, err := netip.ParseAddr(host); host != "" && (err != nil || !ip.IsUnspecified()) {
		return host
	}
	return privateHost(interfaces)
}

// privateHost picks the address of this machine that others most likely reach:
// private IPv4 first, then private IPv6, then loopback where there is nothing
// else, as on a machine without a network.
func privateHost(interfaces []net.Addr) string {
	ips := addresses(interfaces)
	for _, fits := range []func(netip.Addr) bool{
		func(ip netip.Addr) bool { return ip.Is4() && ip.IsPrivate() },
		func(ip netip.Addr) bool { return ip.IsPrivate() },
		func(ip netip.Addr) bool { return ip.Is4() && ip.IsLoopback() },
	} {
		if i := slices.IndexFunc(ips, fits); i >= 0 {
			return ips[i].String()
		}
	}
	return ""
}

// externalURL is where people reach the node: what was given, or the host name
// with the port that the node listens on. Its path has no slash at the end.
func externalURL(given, listen string) (*url.URL, error) {
	if given == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("find host name for --web.external-url: %w", err)
		}
		given = "http://" + host + "/"
		if _, port, err := net.SplitHostPort(listen); err == nil {
			given = "http://" + net.JoinHostPort(host, port) + "/"
		}
	}
	u, err := url.Parse(given)
	if err != nil {
		return nil, fmt.Errorf("%w: --web.external-url: %w", ErrSettings, err)
	}
	if u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("%w: --web.external-url %q must begin with http:// or https://", ErrSettings, given)
	}
	u.Path = cleanPrefix(u.Path)
	return u, nil
}

func cleanPrefix(path string) string {
	path = strings.Trim(path, "/")
	if path == "" {
		return ""
	}
	return "/" + path
}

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
