package install

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/netaddr"
)

// resolveTimeout limits the total time spent resolving peer names.
const resolveTimeout = 5 * time.Second

// Facts describes a machine before any step has run.
type Facts struct {
	Layout Layout
	// Env is the content of EnvFile, or the default content if the file does not exist.
	Env string
	// DefaultConfig is set if ConfigFile is missing or still has the default content. The default
	// configuration notifies no one.
	DefaultConfig bool
	// HasData is set if DataDir holds a node's data. Backups, data that was set aside and Alertmanager's files do not count.
	HasData bool
	// HasSystemd is set if systemd is running, which is required to start the service.
	HasSystemd bool
	Firewall   Firewall
	// Addresses holds the machine's own IP addresses.
	Addresses []netip.Addr
	// Resolved maps peer host names to their addresses. It omits names that did not resolve.
	Resolved map[string][]netip.Addr
}

// Inspect gathers the facts about m. executable is the path of the running binary.
func Inspect(ctx context.Context, m *Machine, o *Options, executable string) (Facts, error) {
	f := Facts{Layout: LocalLayout()}
	if _, err := os.Stat(m.Path("/etc/passwd")); m.Root != "" && errors.Is(err, fs.ErrNotExist) {
		return f, fmt.Errorf("--root: %s has no /etc/passwd\nHint: pass the root directory of an unpacked system image", m.Root)
	}
	if _, err := os.Stat(m.Path(PackageLayout().UnitPath())); err == nil {
		f.Layout = PackageLayout()
		if executable != m.Path(f.Layout.Binary) {
			return f, errors.New("a Tocsin package is installed on this machine\nHint: upgrade the package, and use " + f.Layout.Binary)
		}
	}
	var err error
	if f.Env, err = m.ReadEnv(); err != nil {
		return f, err
	}
	config, err := os.ReadFile(m.Path(ConfigFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	f.DefaultConfig = err != nil || string(config) == configText
	f.HasData = datadir.HasData(m.Path(DataDir))
	if m.Root != "" {
		return f, nil // the remaining facts would describe the host, not the image
	}
	_, err = os.Stat("/run/systemd/system")
	f.HasSystemd = err == nil
	f.Firewall = detectFirewall(ctx, m)
	interfaces, _ := net.InterfaceAddrs() // after an error, no peer is recognized as this machine
	f.Addresses = netaddr.InterfaceIPs(interfaces)
	f.Resolved = resolveHosts(ctx, append(hostsOf(o.Peers), hostsOf(peersOf(clusterFlags(f.Env)))...))
	return f, nil
}

// hostsOf returns the host part of each host:port address.
func hostsOf(addresses []string) []string {
	var out []string
	for _, a := range addresses {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out = append(out, host)
		}
	}
	return out
}

func resolveHosts(ctx context.Context, names []string) map[string][]netip.Addr {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	out := map[string][]netip.Addr{}
	for _, name := range names {
		if _, known := out[name]; known {
			continue
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		if err != nil {
			continue // the plan reports unresolved names
		}
		for _, ip := range ips {
			out[name] = append(out[name], ip.Unmap())
		}
	}
	return out
}
