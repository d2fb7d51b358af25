package app

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/prometheus/alertmanager/matcher/compat"
	"github.com/prometheus/client_golang/prometheus"
	versioncollector "github.com/prometheus/client_golang/prometheus/collectors/version"
	prommodel "github.com/prometheus/common/model"
	"github.com/prometheus/common/version"

	"tocsin/cluster/ledgerview"
	"tocsin/cluster/members"
	"tocsin/dispatcher/ack"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/oncall"
	"tocsin/dispatcher/rollout"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi"
	"tocsin/httpapi/access"
	"tocsin/httpapi/backend"
	"tocsin/httpapi/intake"
)

// drainTimeout is how long requests in flight may take when the node stops.
const drainTimeout = 5 * time.Second

// openListeners binds the API's addresses. It runs first, because other steps need the port, and a
// port in use is the most common mistake.
func (n *Node) openListeners() error {
	s := &n.opts.Settings
	n.listeners = n.opts.Overrides.Listeners
	if n.listeners == nil && !n.opts.Overrides.NoWeb {
		ls, err := n.opts.web.open(s.Web)
		if err != nil {
			return err
		}
		n.listeners = ls
		n.closers.push("HTTP listeners", closeTimeout, func(context.Context) error {
			closeListeners(ls)
			return nil
		})
	}
	external, err := externalURL(s.Web.ExternalURL, n.WebAddress())
	if err != nil {
		return err
	}
	n.externalURL = external
	return nil
}

// startWeb starts serving the HTTP API.
func (n *Node) startWeb(ctx context.Context) error {
	web, err := httpapi.New(n.webOptions())
	if err != nil {
		return err
	}
	n.web = web
	if len(n.listeners) == 0 {
		return nil
	}
	n.awaitConfig(ctx)
	socket, err := n.openAdminSocket()
	if err != nil {
		return err
	}
	n.serveWeb(socket)
	return nil
}

// webOptions connects the HTTP API to the node's services.
func (n *Node) webOptions() httpapi.Options {
	svc := &backend.Services{
		Alerts:     n.alerts,
		Dispatcher: n.dispatcher,
		Silences:   oncall.NewSilences(n.silences, n.proposer.CatchUp, n.opts.Settings.Silences.MaxSizeBytes, n.cluster.Now),
		Acks:       oncall.NewAcks(n.acks, n.silences, n.proposer.CatchUp, n.cluster.Now),
		Notes:      oncall.NewNotes(func() ack.RecordView { return n.machine.View() }, n.silences, n.cluster.Now),
		Config:     n.apiConfig.Load,
		Status:     n.reporter.Status,
		Versions:   n.rollout,
		Planner:    rollout.NewPlanner(n.rollout, n.alerts, n.dispatcher, n.acks),
		Members:    members.NewAdmin(n.cluster.Members, n.audit, n.requestStop),
		CatchUp:    n.proposer.CatchUp,
		LacksState: n.cluster.LacksState,
		Joining:    n.cluster.CA,
		Admit:      n.cluster.Members.Admit,
		Join:       n.joiner.Join,
		Ledger:     ledgerview.NewHistory(n.machine, n.cluster.Offline.All),
		Revision:   func() uint64 { return n.dispatcher.Revision() + n.machine.View().Index() },
		Partner:    func(sums []byte) (any, error) { return n.partner.Report(sums) },
		Doctor:     func(ctx context.Context) any { return n.Examine(ctx) },
		Audit:      n.audit,
		Receivers:  oncall.NewReceivers(n.dispatcher, n.audit),
		Heartbeats: oncall.NewHeartbeats(n.dispatcher, n.audit),
		Access:     n.newAccessStore(),
		Posters:    n.posters,
		Backups:    n.backups,
		Reload:     n.Reload,
		Ready:      n.reporter.Ready,
	}
	svc.Ingester = intake.New(intake.Options{
		Decoder: n.newDecoder(), Dispatcher: n.dispatcher, ResolveTimeout: svc.ResolveTimeout, Changes: n.changes, Losses: n.losses,
		Registerer: n.opts.Registerer, Logger: n.opts.Logger, Now: n.cluster.Now,
	})
	svc.Why = why.New(why.Options{
		Dispatcher: n.dispatcher, Silence: svc.Silences.Silence, Acks: svc.Acks.Of, Notes: svc.Notes.Of, Teams: svc.Teams,
		History: svc.Ledger.Deliveries, Entries: svc.Ledger.Entries, Changes: n.changes, Losses: n.losses.Recent,
		Status: svc.Status, Logger: n.opts.Logger, Now: n.cluster.Now,
	})
	return httpapi.Options{
		Web: n.webSettings(), Services: svc,
		Gatherer: n.opts.Gatherer, Registerer: n.opts.Registerer, Logger: n.opts.Logger, Now: n.cluster.Now,
	}
}

func (n *Node) webSettings() httpapi.Web {
	w := n.opts.Settings.Web.Server
	w.ExternalURL, w.MaxConnections = n.externalURL, maxConnections()
	return w
}

// maxConnections returns the limit of HTTP connections. It leaves half of the process's file
// descriptors to notifications, other nodes and the disk.
func maxConnections() int {
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return httpapi.DefaultMaxConnections
	}
	return int(min(uint64(files.Cur)/2, httpapi.DefaultMaxConnections))
}

// firstConfigTimeout limits how long a starting node waits for a configuration before it serves
// requests.
const firstConfigTimeout = 3 * time.Second

// awaitConfig waits briefly for the configuration, so that the first response is as complete as any
// later one. A node that finds no cluster runs its own file by then.
func (n *Node) awaitConfig(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, firstConfigTimeout)
	defer cancel()
	if err := n.rollout.WaitLoaded(ctx, 0); err != nil {
		n.opts.Logger.Warn("No configuration yet; accepting alerts, but not sending notifications", "err", err)
	}
}

func (n *Node) newDecoder() *alert.Decoder {
	return alert.NewDecoder(alert.DecoderOptions{
		Stored:    n.alerts,
		IsVital:   n.dispatcher.Heartbeats().IsBeat,
		ValidName: func(name string) bool { return compat.IsValidLabelName(prommodel.LabelName(name)) },
		MaxBytes:  int(n.opts.Settings.Web.Server.MaxBodyBytes),
	})
}

// serveWeb serves requests on all listeners, and on the admin socket unless it is nil.
func (n *Node) serveWeb(socket net.Listener) {
	var serving sync.WaitGroup
	serve := func(f func() error) {
		serving.Go(func() {
			if err := f(); err != nil && !errors.Is(err, net.ErrClosed) {
				n.fail(err)
			}
		})
	}
	serve(func() error { return n.web.Serve(n.listeners...) })
	if socket != nil {
		serve(func() error { return n.web.ServeSocket(socket) })
	}
	n.closers.push("HTTP server", drainTimeout, func(ctx context.Context) error {
		err := n.web.Shutdown(ctx)
		serving.Wait()
		if err != nil {
			return fmt.Errorf("requests were aborted: %w", err)
		}
		return nil
	})
}

// Version returns the version of Tocsin, or "0.0.0" if the build did not set one.
func Version() string { return cmp.Or(version.Version, "0.0.0") }

func buildInfo() model.Build {
	return model.Build{
		Version:   Version(),
		Revision:  version.GetRevision(),
		Branch:    version.Branch,
		BuildUser: version.BuildUser,
		BuildDate: version.BuildDate,
		GoVersion: runtime.Version(),
	}
}

// Serve runs a node until ctx is done, the node leaves its cluster, or it fails. It restarts the
// node when the node asks for that. Each value received from reload, which may be nil, reloads the
// configuration file.
func Serve(ctx context.Context, o Options, reload <-chan os.Signal) error {
	o.setDefaults()
	features, err := UseFeatures(o.Settings.Features, o.Logger)
	if err != nil {
		return err
	}
	o.Features = features
	if o.Settings.MemLimit || features.EnableAutoGOMEMLIMIT() {
		limitMemory(ctx, o.Settings, o.Logger)
	}
	if o.Registerer != nil {
		if err := registerBuildInfo(o.Registerer); err != nil {
			return err
		}
	}
	systemd := newSystemdNotifier(o.Logger)
	systemd.notify("STATUS=opening files")
	o.web = new(sharedListeners)
	defer o.web.close()
	for wait := probeInterval; ; {
		onCopy, err := serveOnce(ctx, o, wait, reload, systemd)
		if !errors.Is(err, errRestart) {
			return err
		}
		if wait = probeInterval; onCopy {
			wait = probeBackoff
		}
	}
}

// errRestart reports that the node must be opened again.
var errRestart = errors.New("restart the node")

// withOwnRegistry returns o with a new registry for one node. A node's collectors stay registered
// when it closes.
func (o Options) withOwnRegistry() Options {
	if o.Registerer != nil && o.Gatherer != nil {
		own := prometheus.NewRegistry()
		o.Registerer, o.Gatherer = own, prometheus.Gatherers{o.Gatherer, own}
	}
	return o
}

// serveOnce opens a node, runs it and closes it. onCopy reports whether the node ran on a temporary
// copy of its data directory.
func serveOnce(ctx context.Context, o Options, firstProbe time.Duration, reload <-chan os.Signal, systemd *systemdNotifier) (onCopy bool, err error) {
	n, err := openOrCopy(ctx, o, firstProbe)
	if cause := ctx.Err(); cause != nil && errors.Is(err, cause) {
		return false, nil // asked to stop while it was starting
	}
	if err != nil {
		return false, err
	}
	n.startTask("GC tuning", closeTimeout, func(ctx context.Context) error {
		tuneGC(ctx, n.alerts.Len)
		return nil
	})
	systemd.ready(n)
	err = n.wait(ctx, reload, systemd)
	if errors.Is(err, errRestart) {
		systemd.restarting()
		n.quiesceWeb(ctx)
	} else {
		systemd.stopping()
	}
	if cerr := n.Close(context.WithoutCancel(ctx)); cerr != nil {
		o.Logger.Warn("Failed to stop cleanly", "err", cerr)
	}
	return n.opts.temp != nil, err
}

// wait handles reloads until the node must stop. It returns errRestart, the error that made the
// node fail, or nil.
func (n *Node) wait(ctx context.Context, reload <-chan os.Signal, systemd *systemdNotifier) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-n.failed:
			return err
		case <-n.left:
			n.opts.Logger.Info("This node has left its cluster; stopping")
			return nil
		case <-n.Restart():
			return errRestart
		case <-reload:
			asLocal := access.WithActor(ctx, model.Actor{Name: access.Local})
			systemd.reload(func() error { return n.Reload(asLocal) }) // Reload logs its error
		}
	}
}

// registerBuildInfo registers the version of Tocsin, and the version of Alertmanager that it is
// compatible with.
func registerBuildInfo(r prometheus.Registerer) error {
	for program, version := range map[string]string{"tocsin": Version(), "alertmanager": backend.AlertmanagerVersion} {
		labels := versioncollector.WithExtraConstLabels(prometheus.Labels{"version": version})
		if err := r.Register(versioncollector.NewCollector(program, labels)); err != nil {
			return err
		}
	}
	return nil
}

// openAdminSocket opens the admin socket, or returns nil if there is none. Failing to open the
// default socket is not fatal, because the data directory's path may be too long for a socket.
func (n *Node) openAdminSocket() (net.Listener, error) {
	settings := n.opts.Settings
	settings.DataDir = n.opts.storagePath() // where clients look for the socket
	path := settings.AdminSocket()
	if path == "" || n.opts.Overrides.Listeners != nil {
		return nil, nil
	}
	l, err := httpapi.ListenSocket(path)
	if err == nil {
		n.opts.Logger.Info("Listening on admin socket", "socket", path)
		return l, nil
	}
	if n.opts.Settings.Web.AdminSocket != DefaultAdminSocket {
		return nil, err
	}
	n.opts.Logger.Warn("Failed to open admin socket", "err", err, "next", "use a loopback address, or set another path with --web.admin-socket")
	return nil, nil
}

// AdminSocket returns the path of the admin socket, or "" if it is disabled.
func (s *Settings) AdminSocket() string {
	path := s.Web.AdminSocket
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.DataDir, path)
}
