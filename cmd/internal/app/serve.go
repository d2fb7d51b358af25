package app

import (
	"context"
	"errors"
	"os"

	"tocsin/cluster/datadir"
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
	var temp *datadir.TempCopy
	for {
		if temp, err = serveOnce(ctx, o, temp, reload, systemd); !errors.Is(err, errRestart) {
			return err
		}
	}
}

// errRestart reports that the node must be opened again.
var errRestart = errors.New("restart the node")

// serveOnce opens a node, runs it and closes it. It returns the temporary copy on which the node ran,
// or nil. After errRestart, the caller must pass that copy as previous.
func serveOnce(
	ctx context.Context, o Options, previous *datadir.TempCopy, reload <-chan os.Signal, systemd *systemdNotifier,
) (*datadir.TempCopy, error) {
	n, err := openOrCopy(ctx, o, previous)
	if cause := ctx.Err(); cause != nil && errors.Is(err, cause) {
		return nil, nil // ctx was canceled during startup
	}
	if err != nil {
		return nil, err
	}
	systemd.ready(n)
	err = n.wait(ctx, reload, systemd)
	if errors.Is(err, errRestart) {
		n.willReopen = true
		systemd.restarting()
		n.quiesceWeb(ctx)
	} else {
		systemd.stopping()
	}
	if cerr := n.Close(context.WithoutCancel(ctx)); cerr != nil {
		o.Logger.Warn("Failed to stop cleanly", "err", cerr)
	}
	return n.opts.temp, err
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
