package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

const (
	// statusEvery is how often systemd gets the node's status, if that has
	// changed.
	statusEvery = time.Second
	// pingsInTime is how often the node pings systemd in the time after which
	// it takes it for hung: one look may fail.
	pingsInTime = 3
)

// supervisor reports the node's state to systemd by sd_notify(3). Where
// systemd did not ask for it (no NOTIFY_SOCKET) it does nothing.
//
// READY comes when the API answers, also where the node waits for its cluster:
// three machines that start each other's cluster could not start otherwise, one
// after the other. What a node waits for is in the status text.
type supervisor struct {
	logger *slog.Logger
	end    context.CancelFunc
	work   sync.WaitGroup
}

func newSupervisor(logger *slog.Logger) *supervisor { return &supervisor{logger: logger} }

// notify sends one message of sd_notify.
func (s *supervisor) notify(message string) {
	if _, err := daemon.SdNotify(false, message); err != nil {
		s.logger.Warn("could not notify systemd", "message", message, "err", err)
	}
}

// ready says that the node serves, and keeps reporting its status until stopping.
func (s *supervisor) ready(n *Node) {
	reported := s.doing(n)
	s.notify(daemon.SdNotifyReady + "\nSTATUS=" + reported)
	ctx, cancel := context.WithCancel(context.Background())
	s.end = cancel
	s.work.Go(func() { s.keepStatus(ctx, n, reported) })
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.logger.Warn("systemd's watchdog is not fed", "err", err)
	}
	if interval > 0 {
		s.work.Go(func() { s.feedWatchdog(ctx, n, interval/pingsInTime) })
	}
}

// reload says that the configuration is read again, does it, and says what came
// of it.
func (s *supervisor) reload(do func() error) {
	s.notify(daemon.SdNotifyReloading + "\nSTATUS=reads its configuration again")
	status := ""
	if do() != nil {
		status = "\nSTATUS=the configuration file was not applied, see the log"
	}
	s.notify(daemon.SdNotifyReady + status)
}

// stopping says that the node ends, and ends what ready began.
func (s *supervisor) stopping() {
	s.notify(daemon.SdNotifyStopping + "\nSTATUS=hands its work over to the other nodes")
	s.endReports()
}

// restarting reports that the node is closed and opened again within this process.
func (s *supervisor) restarting() {
	s.endReports()
	s.notify(daemon.SdNotifyWatchdog + "\nSTATUS=restarts")
}

func (s *supervisor) endReports() {
	if s.end != nil {
		s.end()
	}
	s.work.Wait()
}

func (s *supervisor) keepStatus(ctx context.Context, n *Node, reported string) {
	every(ctx, statusEvery, func() {
		if now := s.doing(n); now != reported {
			reported = now
			s.notify("STATUS=" + now)
		}
	})
}

// doing is what the node does, in a sentence.
func (s *supervisor) doing(n *Node) string {
	st := n.cluster.Status()
	q := st.Cluster.Quorum
	switch {
	case st.Node.Storage != "":
		return fmt.Sprintf("pages without the cluster: its disk failed: %s", st.Node.Storage)
	case st.Node.State == model.StateRemoved:
		return "was removed from the cluster"
	case st.Node.Waiting != "":
		return "waits for " + st.Node.Waiting
	case !st.Cluster.Enabled:
		return "serves alone"
	case !q.Held:
		return fmt.Sprintf("has no quorum: %d of %d voters reachable", q.Reachable, q.Voters)
	}
	role := "serves"
	if st.Node.State == model.StateLeader {
		role = "leads"
	}
	return fmt.Sprintf("%s: %d of %d voters answer the leader", role, q.Reachable, q.Voters)
}

// feedWatchdog pings systemd as long as the node lives. A look that hangs, pings
// no more.
func (s *supervisor) feedWatchdog(ctx context.Context, n *Node, every time.Duration) {
	for tick := time.NewTicker(every); ; {
		if err := n.alive(ctx); err == nil {
			s.notify(daemon.SdNotifyWatchdog)
		} else if ctx.Err() == nil {
			s.logger.Error("the node does not answer itself: systemd will restart it if that lasts", "err", err)
		}
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
	}
}

// probeTime bounds what one look at the node's own API may take.
const probeTime = 5 * time.Second

// alive looks whether the API answers and the groups can be got at. Neither the
// disk nor the other nodes have a part in it: a node without them still pages,
// and a restart would not bring them back.
func (n *Node) alive(ctx context.Context) error {
	n.dispatch.Groups(dispatcher.GroupFilter{Receiver: func(string) bool { return false }})
	if n.opts.Settings.Web.ConfigFile != "" || n.WebAddress() == "" || n.listeners[0].Addr().Network() != "tcp" {
		return probeHandler(ctx, n.web.Handler(), n.external.Path) // over TLS a client may need a certificate
	}
	return probeListener(ctx, n.listeners[0].Addr(), cmp.Or(n.opts.Settings.Web.RoutePrefix, n.external.Path))
}

// probeHandler asks the API without the network.
func probeHandler(ctx context.Context, api http.Handler, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, prefix+"/-/healthy", nil)
	if err != nil {
		return err
	}
	api.ServeHTTP(unread{http.Header{}}, req)
	return nil // whatever it says, it says something
}

// probeListener asks the API over TCP. Any answer counts.
func probeListener(ctx context.Context, addr net.Addr, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr.String())
	if err != nil {
		return fmt.Errorf("connect to this node's API: %w", err)
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	path := prefix + "/-/healthy"
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\n"+
		"User-Agent: tocsin-watchdog\r\nConnection: close\r\n\r\n", path); err != nil {
		return fmt.Errorf("ask this node's API: %w", err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("read the answer of this node's API: %w", errors.Join(err, ctx.Err()))
	}
	return nil
}

// unread takes an answer that nobody reads.
type unread struct{ header http.Header }

func (u unread) Header() http.Header       { return u.header }
func (unread) Write(p []byte) (int, error) { return len(p), nil }
func (unread) WriteHeader(int)             {}
