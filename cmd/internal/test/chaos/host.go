//go:build linux

package chaos

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Host is a network namespace with one interface.
type Host struct {
	Name string
	// Octet is the last byte of the host's IP and MAC addresses.
	Octet byte

	ns string // name for ip netns
}

// network is the first three bytes of all addresses.
const network = "10.231.0."

// Addr returns the host's IP address.
func (h *Host) Addr() string { return addr(h.Octet) }

func addr(octet byte) string { return fmt.Sprintf("%s%d", network, octet) }

// newHost creates a host and connects it to the switch. octet is the last byte of the host's IP and
// MAC addresses. The host gets static ARP entries for the hosts in peerOctets.
func (sw *Switch) newHost(ctx context.Context, prefix, name string, octet byte, peerOctets []byte) (*Host, error) {
	h := &Host{Name: name, Octet: octet, ns: prefix + name}
	if err := ip(ctx, "", "netns", "add", h.ns); err != nil {
		return nil, err
	}
	tap, err := h.openTAP()
	if err != nil {
		h.remove()
		return nil, fmt.Errorf("make the interface of %s: %w", h.ns, err)
	}
	sw.plug(octet, tap)
	var script bytes.Buffer
	fmt.Fprintf(&script, "link set lo up\nlink set eth0 address %s\n"+
		"addr add %s/24 dev eth0\nlink set eth0 up\n", mac(octet), h.Addr())
	for _, o := range peerOctets {
		// With static entries, no ARP requests are needed, so a partition causes timeouts rather
		// than "host unreachable" errors.
		fmt.Fprintf(&script, "neigh replace %s lladdr %s dev eth0 nud permanent\n", addr(o), mac(o))
	}
	if err := ip(ctx, script.String(), "-n", h.ns, "-batch", "-"); err != nil {
		h.remove()
		return nil, err
	}
	return h, nil
}

func mac(octet byte) string { return fmt.Sprintf("02:00:00:00:00:%02x", octet) }

// remove deletes the host's namespace. The kernel keeps the namespace until its last process exits.
func (h *Host) remove() {
	_ = ip(context.Background(), "", "netns", "del", h.ns) // the suite's mount namespace cleans up anyway
}

// command returns the command line that runs argv on the host. The ip command replaces itself with
// the program, so the child's PID is the program's PID.
func (h *Host) command(argv ...string) []string {
	return append([]string{"ip", "netns", "exec", h.ns}, argv...)
}

// Listen listens on a port of the host.
func (h *Host) Listen(port int) (l net.Listener, err error) {
	err = h.inNamespace(func() (err error) {
		l, err = net.Listen("tcp4", fmt.Sprintf("%s:%d", h.Addr(), port))
		return err
	})
	return l, err
}

// Dial connects from the host to a numeric address.
func (h *Host) Dial(ctx context.Context, _, address string) (c net.Conn, err error) {
	err = h.inNamespace(func() (err error) {
		c, err = (&net.Dialer{}).DialContext(ctx, "tcp4", address)
		return err
	})
	return c, err
}

// inNamespace runs f on a thread in the host's network namespace. Sockets that f creates stay in
// that namespace.
func (h *Host) inNamespace(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		originalNS, err := os.Open("/proc/thread-self/ns/net")
		if err != nil {
			done <- err
			return
		}
		defer originalNS.Close()
		hostNS, err := os.Open("/run/netns/" + h.ns)
		if err != nil {
			done <- err
			return
		}
		defer hostNS.Close()
		if err := unix.Setns(int(hostNS.Fd()), unix.CLONE_NEWNET); err != nil {
			done <- fmt.Errorf("enter %s: %w", h.ns, err)
			return
		}
		done <- f()
		if unix.Setns(int(originalNS.Fd()), unix.CLONE_NEWNET) == nil {
			runtime.UnlockOSThread() // otherwise the thread exits with this goroutine
		}
	}()
	return <-done
}

// openTAP creates eth0 and returns its user-space end.
func (h *Host) openTAP() (tap *os.File, err error) {
	err = h.inNamespace(func() error {
		fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		var req struct {
			name  [unix.IFNAMSIZ]byte
			flags uint16
			_     [22]byte
		}
		copy(req.name[:], "eth0")
		req.flags = unix.IFF_TAP | unix.IFF_NO_PI
		if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.TUNSETIFF, uintptr(unsafe.Pointer(&req))); errno != 0 {
			_ = unix.Close(fd)
			return errno
		}
		tap = os.NewFile(uintptr(fd), h.ns)
		return nil
	})
	return tap, err
}

// ip runs ip(8).
func ip(ctx context.Context, stdin string, args ...string) error {
	cmd := exec.CommandContext(ctx, "ip", args...)
	if stdin != "" {
		cmd.Stdin = bytes.NewBufferString(stdin)
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("ip %v: %w: %s", args, err, out)
	}
	return nil
}
