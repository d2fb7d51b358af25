//go:build linux

package fault

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Gate is a TCP listener that starts out shut. While it is shut, connections are neither accepted
// nor refused, as if their SYN were lost. The client's kernel retransmits the SYN after 1 s, 3 s, 7
// s and so on. A dial therefore completes some time after Open, even if the dialing process is
// stopped.
type Gate struct {
	net.Listener
	addr    netip.AddrPort
	fillers []net.Conn // connections that fill the backlog
	open    chan struct{}
}

// gateBacklog is the smallest listen backlog. The kernel admits one more connection than this.
const gateBacklog = 0

// NewGate returns a shut gate on an IPv4 address. Accept blocks until Open.
func NewGate(address string) (*Gate, error) {
	addr, err := netip.ParseAddrPort(address)
	if err != nil {
		return nil, fmt.Errorf("make a gate: %w", err)
	}
	l, err := listenWithMinBacklog(addr)
	if err != nil {
		return nil, fmt.Errorf("make a gate on %s: %w", address, err)
	}
	g := &Gate{Listener: l, addr: l.Addr().(*net.TCPAddr).AddrPort(), open: make(chan struct{})}
	for range 4 {
		c, err := net.DialTimeout("tcp4", g.addr.String(), 200*time.Millisecond)
		if isTimeout(err) {
			return g, nil
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("shut a gate: %w", err), g.Close())
		}
		g.fillers = append(g.fillers, c)
	}
	return nil, errors.Join(unsupported("shut a gate", errors.New("the kernel accepts connections beyond the backlog")), g.Close())
}

// listenWithMinBacklog listens with gateBacklog. It makes the system calls itself, because package
// net always uses the maximum backlog.
func listenWithMinBacklog(at netip.AddrPort) (net.Listener, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	f := os.NewFile(uintptr(fd), "gate")
	defer f.Close()
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.Bind(fd, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()}),
		unix.Listen(fd, gateBacklog),
	)
	if err != nil {
		return nil, err
	}
	return net.FileListener(f)
}

func isTimeout(err error) bool {
	var ne net.Error
	return errors.As(err, &ne) && ne.Timeout()
}

// Open admits connections. It must be called at most once.
func (g *Gate) Open() {
	for _, c := range g.fillers {
		_ = c.Close() // Accept will see that they are closed
	}
	close(g.open)
}

// Accept waits until the gate is open and returns the next connection.
func (g *Gate) Accept() (net.Conn, error) {
	<-g.open
	return g.Listener.Accept()
}

// Close closes the listener. Open must not be called afterwards.
func (g *Gate) Close() error {
	select {
	case <-g.open:
	default:
		g.Open()
	}
	return g.Listener.Close()
}

// Dialing returns the first of the given processes that is trying to connect to the gate, or 0 if
// there is none.
func (g *Gate) Dialing(pids ...int) (pid int, err error) {
	for _, pid := range pids {
		dialing, err := isDialing(pid, g.addr)
		if dialing || err != nil {
			return pid, err
		}
	}
	return 0, nil
}

// synSent is the SYN_SENT state in /proc/net/tcp.
const synSent = "02"

func isDialing(pid int, to netip.AddrPort) (bool, error) {
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/net/tcp", pid))
	if err != nil {
		return false, fmt.Errorf("list the connections of process %d: %w", pid, err)
	}
	var inodes []string
	for line := range bytes.Lines(table) {
		words := strings.Fields(string(line))
		if len(words) > 9 && words[3] == synSent && words[2] == procNetAddr(to) {
			inodes = append(inodes, "socket:["+words[9]+"]")
		}
	}
	if len(inodes) == 0 {
		return false, nil
	}
	dir := fmt.Sprintf("/proc/%d/fd", pid)
	entries, err := os.ReadDir(dir)
	if err != nil {
		return false, fmt.Errorf("list the files of process %d: %w", pid, err)
	}
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		target, err := os.Readlink(dir + "/" + e.Name())
		return err == nil && slices.Contains(inodes, target)
	}), nil
}

// procNetAddr formats an address as in /proc/net/tcp, with the IP in native byte order.
func procNetAddr(a netip.AddrPort) string {
	ip := a.Addr().As4()
	return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(ip[:]), a.Port())
}
