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
	statusInterval = time.Second
	// pingsPerTimeout is the number of pings within the watchdog's timeout, so that one health
	// check may fail.
	pingsPerTimeout = 3
)

// systemdNotifier reports the node's state with sd_notify(3). It does nothing unless NOTIFY_SOCKET
// is set.
//
// It sends READY as soon as the API is served, even if the node is still waiting for its cluster.
// Otherwise the nodes of a new cluster could not be started one after the other.
type systemdNotifier struct {
	logger *slog.Logger
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

func newSystemdNotifier(logger *slog.Logger) *systemdNotifier {
	return &systemdNotifier{logger: logger}
}

// notify sends one sd_notify message.
func (s *systemdNotifier) notify(message string) {
	if _, err := daemon.SdNotify(false, message); err != nil {
		s.logger.Warn("Failed to notify systemd", "message", message, "err", err)
	}
}

// ready reports that the node is serving, and starts the status updates and watchdog pings.
func (s *systemdNotifier) ready(n *Node) {
	reported := health.Summarize(n.cluster.Status())
	s.notify(daemon.SdNotifyReady + "\nSTATUS=" + reported)
	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.wg.Go(func() { s.updateStatus(ctx, n, reported) })
	interval, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		s.logger.Warn("Failed to read the settings of systemd's watchdog", "err", err)
	}
	if interval > 0 {
		s.wg.Go(func() { s.pingWatchdog(ctx, n, interval/pingsPerTimeout) })
	}
}

// reload calls do, and reports the reload and its result.
func (s *systemdNotifier) reload(do func() error) {
	s.notify(daemon.SdNotifyReloading + "\nSTATUS=reloading configuration")
	status := ""
	if do() != nil {
		status = "\nSTATUS=the configuration file was not applied, see the log"
	}
	s.notify(daemon.SdNotifyReady + status)
}

// stopping reports that the node is stopping, and ends the updates that ready started.
func (s *systemdNotifier) stopping() {
	s.notify(daemon.SdNotifyStopping + "\nSTATUS=handing over to the other nodes")
	s.endReports()
}

// restarting reports that the node is closed and opened again within this process.
func (s *systemdNotifier) restarting() {
	s.endReports()
	s.notify(daemon.SdNotifyWatchdog + "\nSTATUS=restarting")
}

func (s *systemdNotifier) endReports() {
	if s.cancel != nil {
		s.cancel()
	}
	s.wg.Wait()
}

func (s *systemdNotifier) updateStatus(ctx context.Context, n *Node, reported string) {
	for clock.Sleep(ctx, statusInterval) {
		if status := health.Summarize(n.cluster.Status()); status != reported {
			reported = status
			s.notify("STATUS=" + status)
		}
	}
}

// pingWatchdog pings systemd while the node is alive. If the health check hangs, the pings stop and
// systemd restarts the node.
func (s *systemdNotifier) pingWatchdog(ctx context.Context, n *Node, interval time.Duration) {
	for tick := time.NewTicker(interval); ; {
		if err := n.checkLiveness(ctx); err == nil {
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
const livenessTimeout = 5 * time.Second

// checkLiveness checks that the API responds and that the dispatcher is not deadlocked. It ignores
// the disk and the other nodes, because a node without them still notifies, and a restart would not
// bring them back.
func (n *Node) checkLiveness(ctx context.Context) error {
	n.dispatcher.Groups(dispatcher.GroupFilter{Receiver: func(string) bool { return false }})
	if n.opts.Settings.Web.Server.ConfigFile != "" || n.WebAddress() == "" || n.listeners[0].Addr().Network() != "tcp" {
		return probeHandler(ctx, n.web.Handler(), n.externalURL.Path) // over TLS a client may need a certificate
	}
	return probeListener(ctx, n.listeners[0].Addr(), cmp.Or(n.opts.Settings.Web.Server.RoutePrefix, n.externalURL.Path))
}

// probeHandler calls the API without using the network.
func probeHandler(ctx context.Context, api http.Handler, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, prefix+"/-/healthy", nil)
	if err != nil {
		return err
	}
	api.ServeHTTP(discardWriter{http.Header{}}, req)
	return nil // any response counts
}

// probeListener sends a request to the API over TCP. Any response counts.
func probeListener(ctx context.Context, addr net.Addr, prefix string) error {
	ctx, cancel := context.WithTimeout(ctx, livenessTimeout)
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
type discardWriter struct{ header http.Header }

func (u discardWriter) Header() http.Header       { return u.header }
func (discardWriter) Write(p []byte) (int, error) { return len(p), nil }
func (discardWriter) WriteHeader(int)             {}
