package cli

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/install"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

const (
	defaultAddress  = "http://127.0.0.1:9093"
	addressVariable = "TOCSIN_ADDRESS"
	socketScheme    = "unix://"
)

// resolveAddress returns the addresses to call. --address is used as it is. If TOCSIN_ADDRESS lists
// the node on this machine, that node is called first, through its admin socket. Without either
// setting, the result is the admin socket if one is reachable, and the default address otherwise.
// The socket is never chosen with --http.config.file, which it would ignore.
func (r *remote) resolveAddress(cmd *cobra.Command) string {
	switch {
	case r.usesVariableAnonymously(cmd):
		return preferAdminSocket(cmd.Context(), r.address, findAdminSocket(isSocketReachable))
	case isAddressFlagSet(cmd) || os.Getenv(addressVariable) != "" || r.address != defaultAddress || r.httpConfigFile != "":
		return r.address
	}
	return cmp.Or(findAdminSocket(isSocketReachable), r.address)
}

// withoutPasswords returns a comma-separated list of addresses with their passwords masked.
func withoutPasswords(list string) string {
	addresses := strings.Split(list, ",")
	for i, address := range addresses {
		if u, err := client.ParseAddress(strings.TrimSpace(address)); err == nil && u.User != nil {
			addresses[i] = u.Redacted()
		}
	}
	return strings.Join(addresses, ",")
}

func isAddressFlagSet(cmd *cobra.Command) bool {
	f := cmd.Flag("address")
	return f != nil && f.Changed
}

// usesVariableAnonymously reports whether the addresses come from TOCSIN_ADDRESS, and requests
// carry no credentials. Credentials rule out the admin socket, because they may restrict the caller
// to a team.
func (r *remote) usesVariableAnonymously(cmd *cobra.Command) bool {
	return !isAddressFlagSet(cmd) && r.address == os.Getenv(addressVariable) && r.tokenFile == "" && r.httpConfigFile == "" &&
		!strings.Contains(r.address, "@") && !strings.Contains(r.address, socketScheme)
}

// localLookupTimeout limits the search for the local node in a list of addresses.
const localLookupTimeout = time.Second

// preferAdminSocket replaces the address of the socket's node in a comma-separated list with the
// socket, and moves it to the front. It returns the list unchanged if the socket is "" or its node
// is not listed, because the list may then belong to another cluster.
func preferAdminSocket(ctx context.Context, list, socket string) string {
	if socket == "" {
		return list
	}
	ctx, cancel := context.WithTimeout(ctx, localLookupTimeout)
	defer cancel()
	c, err := client.New(socket, client.Options{})
	if err != nil {
		return list
	}
	status, err := c.Status(ctx)
	self := slices.IndexFunc(status.Peers, func(p model.Peer) bool { return p.Self })
	if err != nil || self < 0 {
		return list
	}
	addresses := strings.Split(list, ",")
	i := slices.IndexFunc(addresses, func(a string) bool { return isLocalAPI(ctx, strings.TrimSpace(a), status.Peers[self].API) })
	if i < 0 {
		return list
	}
	return strings.Join(slices.Insert(slices.Delete(addresses, i, i+1), 0, socket), ",")
}

// isLocalAPI reports whether address leads to the node on this machine, whose advertised API address
// is given as host:port. A loopback address is not proof of that, because it may be a tunnel.
func isLocalAPI(ctx context.Context, address, advertised string) bool {
	u, err := client.ParseAddress(address)
	if err != nil {
		return false
	}
	host, port, err := net.SplitHostPort(advertised)
	if err != nil || u.Port() != port {
		return false
	}
	// Many systems resolve their own name to a loopback address, so compare the names first.
	if machine, _ := os.Hostname(); strings.EqualFold(u.Hostname(), host) || strings.EqualFold(u.Hostname(), machine) {
		return true
	}
	ips, err := net.DefaultResolver.LookupHost(ctx, u.Hostname())
	return err == nil && slices.Contains(ips, host)
}

// addAddressHint replaces the hint of a denial if a setting has kept the caller from the admin socket's
// role: TOCSIN_ADDRESS, or a token. Other errors are returned unchanged.
func (r *remote) addAddressHint(cmd *cobra.Command, c *client.Client, err error) error {
	apiErr, ok := errors.AsType[*client.Error](err)
	if ok && isDenied(apiErr) && r.usesVariableAnonymously(cmd) {
		apiErr.Hint = addressVariable + " sent this command to " + c.Address() + " without a token; set TOCSIN_TOKEN_FILE, " +
			"or run it on a node with sudo and without " + addressVariable
	}
	if ok && isDenied(apiErr) && r.tokenFile != "" && strings.HasPrefix(c.Address(), socketScheme) {
		apiErr.Hint = "the token in " + r.tokenFile + " limits this command; for the admin socket's admin role, " +
			"unset TOCSIN_TOKEN_FILE and omit --token-file"
	}
	return err
}

func isDenied(err *client.Error) bool {
	return err.Status == http.StatusUnauthorized || err.Status == http.StatusForbidden
}

// findAdminSocket returns the address of the first reachable admin socket in one of the usual
// directories, or "" if there is none. The service's own come first.
func findAdminSocket(isReachable func(path string) bool) string {
	const (
		ansibleDir = "/var/lib/alertmanager"
		debianDir  = "/var/lib/prometheus/alertmanager"
		imageDir   = "/alertmanager"
	)
	for _, dir := range []string{install.DataDir, install.RuntimeDir, app.DefaultSettings().DataDir, ansibleDir, debianDir, imageDir} {
		path, err := filepath.Abs(filepath.Join(dir, app.DefaultAdminSocket))
		if err == nil && isReachable(path) {
			return socketScheme + path
		}
	}
	return ""
}

// isSocketReachable reports whether the current user can connect to the Unix socket at path.
func isSocketReachable(path string) bool {
	c, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return false
	}
	_ = c.Close()
	return true
}
