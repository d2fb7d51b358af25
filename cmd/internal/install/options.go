package install

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// defaultClusterPort is used for peers given without a port.
const defaultClusterPort = "9094"

const maxPeers = 64

// ErrInvalidOptions is wrapped by the errors of [Options.Normalize].
var ErrInvalidOptions = errors.New("invalid options")

// Options configures an installation.
type Options struct {
	// Peers holds the cluster address (host or host:port) of each node, and may include this
	// machine. If it is empty, the existing peers are kept.
	Peers []string
	// Advertise is the IP or IP:port to advertise. If it is empty, an earlier address is kept.
	// Without one, the node detects its address.
	Advertise string
	// Token is the join token, if any.
	Token string
	// NoStart and NoFirewall skip starting the service and changing the firewall.
	NoStart, NoFirewall bool
}

// Normalize validates o, adds the default port to its addresses, and removes duplicate peers.
func (o *Options) Normalize() error {
	if len(o.Peers) > maxPeers {
		return fmt.Errorf("%w: got %d peers, but at most %d are allowed", ErrInvalidOptions, len(o.Peers), maxPeers)
	}
	peers := make([]string, 0, len(o.Peers))
	for _, p := range o.Peers {
		address, err := parseHostPort(p)
		if err != nil {
			return fmt.Errorf("%w: --peers: %w", ErrInvalidOptions, err)
		}
		if !slices.Contains(peers, address) {
			peers = append(peers, address)
		}
	}
	o.Peers = peers
	return o.normalizeAdvertise()
}

func (o *Options) normalizeAdvertise() error {
	if o.Advertise == "" {
		return nil
	}
	address, err := parseHostPort(o.Advertise)
	if err != nil {
		return fmt.Errorf("%w: --advertise: %w", ErrInvalidOptions, err)
	}
	host, _, _ := net.SplitHostPort(address)
	if _, err := netip.ParseAddr(host); err != nil {
		return fmt.Errorf("%w: --advertise: %q is not an IP address", ErrInvalidOptions, host)
	}
	o.Advertise = address
	return nil
}

// parseHostPort returns text as host:port, adding the default port if needed. It rejects characters
// that are special to systemd or a shell, because the result is written to EnvFile.
func parseHostPort(text string) (string, error) {
	address := text
	if ip, err := netip.ParseAddr(text); err == nil {
		address = net.JoinHostPort(ip.String(), defaultClusterPort)
	} else if !strings.Contains(text, ":") {
		address = net.JoinHostPort(text, defaultClusterPort)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return "", fmt.Errorf("%q is not host:port", text)
	}
	isUnsafe := func(r rune) bool {
		return (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && (r < '0' || r > '9') && !strings.ContainsRune(".-_:", r)
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if host == "" || len(host) > 253 || strings.ContainsFunc(host, isUnsafe) || err != nil || n == 0 {
		return "", fmt.Errorf("%q is not host:port", text)
	}
	return address, nil
}
