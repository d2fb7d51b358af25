package app

import (
	"context"
	"errors"
	"os"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// Serve runs a node until ctx is done, the node leaves its cluster, or the node fails. It restarts
// the node whenever the node requests it. Each signal on the reload channel, which may be nil,
// reloads the configuration file.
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
	o.maxSends = adaptToCPULimit(os.DirFS("/"), o.Logger)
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
		wait = probeInterval
		if onCopy {
			wait = probeBackoff
		}
	}
}

// errRestart reports that the node must be opened again.
var errRestart = errors.New("restart the node")

// serveOnce opens a node, runs it and closes it. onCopy reports whether the node ran on a temporary
// copy of its data directory.
func serveOnce(ctx context.Context, o Options, firstProbe time.Duration, reload <-chan os.Signal, systemd *systemdNotifier) (onCopy bool, err error) {
	n, err := openOrCopy(ctx, o, firstProbe)
	if cause := ctx.Err(); cause != nil && errors.Is(err, cause) {
		return false, nil // ctx was canceled during startup
	}
	if err != nil {
		return false, err
	}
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
			n.opts.Logger.Info("Received shutdown signal, exiting gracefully...")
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
