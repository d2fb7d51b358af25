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

	"tocsin/cluster/clock"
	"tocsin/dispatcher"
	"tocsin/httpapi/health"
)

const (
	// statusInterval is how often a changed status is sent to systemd.
	statusEvery = time.Second
	// pingsPerTimeout is the number of pings within the watchdog's timeout, so that one health
	// check may fail.
	pingsInTime = 3
)

// systemdNotifier reports the node's state with sd_notify(3). It does nothing unless NOTIFY_SOCKET
// is set.
//
// It sends READY as soon as the API is served, even if the node is still waiting for its cluster.
// Otherwise the nodes of a new cluster could not be started one after the other.
type supervisor struct {
	logger *slog.Logger
	end    context.CancelFunc
	work   sync.WaitGroup
}

func newSupervisor(logger *slog.Logger) *supervisor { return &supervisor{logger: logger} }

// notify sends one sd_notify message.
func (s *supervisor) notify(message string) {
	if _, err := daemon.SdNotify(false, message); err != nil {
		s.logger.Warn("Failed to notify systemd", "message", message, "err", err)
	}
}

// ready reports that the node is serving, and starts the status updates and watchdog pings.
func (s *supervisor) ready(n *Node) {
	reported := health.Summarize(n.cluster.Status())
	s.notify(daemon.SdNotifyReady + "\nSTATUS=" + reported)
	ctx, cancel := context.WithCancel(context.Background())
	s.end = cancel
	s.work.Go(func() { s.keepStatus(ctx, n, reported) })
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.logger.Warn("Failed to read the settings of systemd's watchdog", "err", err)
	}
	if interval > 0 {
		s.work.Go(func() { s.feedWatchdog(ctx, n, interval/pingsInTime) })
	}
}

// reload calls do, and reports the reload and its result.
func (s *supervisor) reload(do func() error) {
	s.notify(daemon.SdNotifyReloading + "\nSTATUS=reloading configuration")
	status := ""
	if do() != nil {
		status = "\nSTATUS=the configuration file was not applied, see the log"
	}
	s.notify(daemon.SdNotifyReady + status)
}

// stopping reports that the node is stopping, and ends the updates that ready started.
func (s *supervisor) stopping() {
	s.notify(daemon.SdNotifyStopping + "\nSTATUS=handing over to the other nodes")
	s.endReports()
}

// restarting reports that the node is closed and opened again within this process.
func (s *supervisor) restarting() {
	s.endReports()
	s.notify(daemon.SdNotifyWatchdog + "\nSTATUS=restarting")
}

func (s *supervisor) endReports() {
	if s.end != nil {
		s.end()
	}
	s.work.Wait()
}

func (s *supervisor) keepStatus(ctx context.Context, n *Node, reported string) {
	for clock.Sleep(ctx, statusEvery) {
		if status := health.Summarize(n.cluster.Status()); status != reported {
			reported = status
			s.notify("STATUS=" + status)
		}
	}
}

// pingWatchdog pings systemd while the node is alive. If the health check hangs, the pings stop and
// systemd restarts the node.
func (s *supervisor) feedWatchdog(ctx context.Context, n *Node, every time.Duration) {
	for tick := time.NewTicker(every); ; {
		if err := n.alive(ctx); err == nil {
			s.notify(daemon.SdNotifyWatchdog)
		} else if ctx.Err() == nil {
			s.logger.Error("Liveness check failed; systemd will restart the node if this persists", "err", err)
		}
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
	}
}

// livenessTimeout limits one request to the node's own API.
const probeTime = 5 * time.Second

// checkLiveness checks that the API responds and that the dispatcher is not deadlocked. It ignores
// the disk and the other nodes, because a node without them still notifies, and a restart would not
// bring them back.
func (n *Node) alive(ctx context.Context) error {
	n.dispatch.Groups(dispatcher.GroupFilter{Receiver: func(string) bool { return false }})
	if n.opts.Settings.Web.Server.ConfigFile != "" || n.WebAddress() == "" || n.listeners[0].Addr().Network() != "tcp" {
		return probeHandler(ctx, n.web.Handler(), n.external.Path) // over TLS a client may need a certificate
	}
	return probeListener(ctx, n.listeners[0].Addr(), cmp.Or(n.opts.Settings.Web.Server.RoutePrefix, n.external.Path))
}

// probeHandler calls the API without using the network.
func probeHandler(ctx context.Context, api http.Handler, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, prefix+"/-/healthy", nil)
	if err != nil {
		return err
	}
	api.ServeHTTP(unread{http.Header{}}, req)
	return nil // any response counts
}

// probeListener sends a request to the API over TCP. Any response counts.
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
		return fmt.Errorf("send a request to this node's API: %w", err)
	}
	if _, err := conn.Read(make([]byte, 1)); err != nil {
		return fmt.Errorf("read the response of this node's API: %w", errors.Join(err, ctx.Err()))
	}
	return nil
}

// discardWriter is an http.ResponseWriter that discards the response.
type unread struct{ header http.Header }

func (u unread) Header() http.Header       { return u.header }
func (unread) Write(p []byte) (int, error) { return len(p), nil }
func (unread) WriteHeader(int)             {}
