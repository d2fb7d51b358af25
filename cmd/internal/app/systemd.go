package app

import (
	"context"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"tocsin/dispatcher/loop"
	"tocsin/httpapi/health"
)

const (
	// statusInterval is how often a changed status is sent to systemd.
	statusInterval = time.Second
	// pingsPerTimeout is the number of pings per watchdog timeout. It is high enough that a single
	// slow liveness check does not cause a restart.
	pingsPerTimeout = 3
)

// systemdNotifier reports the node's state with sd_notify(3). It does nothing unless NOTIFY_SOCKET
// is set.
//
// It sends READY as soon as the API is served, even if the node is still waiting for its cluster.
// Otherwise, when the nodes of a new cluster are started one after the other, starting the first
// would block forever.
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
	if os.Getenv("NOTIFY_SOCKET") == "" {
		return
	}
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

// reload calls apply, and reports the start and the result of the reload to systemd.
func (s *systemdNotifier) reload(apply func() error) {
	// Type=notify-reload needs the time.
	s.notify(daemon.SdNotifyReloading + "\n" + daemon.SdNotifyMonotonicUsec() + "STATUS=reloading configuration")
	status := ""
	if apply() != nil {
		status = "\nSTATUS=the configuration file was not applied, see the log"
	}
	s.notify(daemon.SdNotifyReady + status)
}

// stopping reports that the node is stopping, and ends the status updates and watchdog pings.
func (s *systemdNotifier) stopping() {
	s.notify(daemon.SdNotifyStopping + "\nSTATUS=handing over to the other nodes")
	s.endReports()
}

// restarting reports that the node is about to be closed and reopened within this process.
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
	for loop.Tick(ctx, statusInterval) {
		if status := health.Summarize(n.cluster.Status()); status != reported {
			reported = status
			s.notify("STATUS=" + status)
		}
	}
}

// pingWatchdog pings systemd after each liveness check. If the check hangs,
// the pings stop and systemd restarts the node.
func (s *systemdNotifier) pingWatchdog(ctx context.Context, n *Node, interval time.Duration) {
	for tick := time.NewTicker(interval); ; {
		n.checkLiveness(ctx)
		s.notify(daemon.SdNotifyWatchdog)
		select {
		case <-ctx.Done():
			tick.Stop()
			return
		case <-tick.C:
		}
	}
}
