package app

import (
	"context"
	"errors"
	"io/fs"

	"tocsin/cluster/clock"
	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// reloadAtStart reloads the configuration file if it was edited before the node started, because
// containers and configuration management restart a service instead of reloading it. atStart is
// the file as it was then, or nil if it could not be read.
//
// It waits for a quorum until ctx ends. It gives up if the file changes meanwhile: that edit may
// be incomplete, and needs a reload of its own.
func (c *configs) reloadAtStart(ctx context.Context, atStart *model.ConfigVersion) {
	ctx = access.WithActor(ctx, model.Actor{Name: access.Local})
	for c.editPending(atStart) {
		if c.caughtUp(ctx) {
			if !c.editPending(atStart) {
				return
			}
			if err := c.Reload(ctx); !model.IsTemporary(err) {
				return // Reload has logged the outcome.
			}
		}
		if !clock.Sleep(ctx, seedEvery) {
			return
		}
	}
}

func (c *configs) caughtUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, reloadWithin)
	defer cancel()
	return c.opts.CatchUp(ctx) == nil
}

// editPending reports whether the file is still atStart, and a reload would propose it or report
// that it is invalid. A member may run without a file, or with a file that a newer version has
// overruled; neither is a failed reload.
func (c *configs) editPending(atStart *model.ConfigVersion) bool {
	active := c.opts.Machine.View().Config()
	if active == nil {
		return false
	}
	file, err := config.Bundle(c.opts.File)
	if err != nil {
		return atStart == nil && !errors.Is(err, fs.ErrNotExist)
	}
	if atStart == nil || file.Sum() != atStart.Sum() || !c.lookAtFile().Differs {
		return false
	}
	next, err := c.edited(active, file)
	return err == nil && next != active
}
