package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// reloadWithin bounds a reload.
const reloadWithin = 30 * time.Second

// Reload proposes the file if it has changed, and restarts the groups' timers if
// it says what runs already. It returns without an error when this node's
// dispatcher runs what the file says, and never otherwise: a script that copies a
// file and reloads must notice that something else runs.
//
// Errors: model.ErrConflict for a file that the active version has overruled, errUnconfirmed
// without a quorum, those of proposals.
func (c *configs) Reload(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, reloadWithin)
	defer cancel()
	c.opts.Logger.Info("Loading configuration file", "file", c.opts.File)
	err := c.reload(ctx)
	if !errors.Is(err, model.ErrConflict) && !errors.Is(err, errUnconfirmed) { // else the file is good, and so is what runs
		c.metrics.reloaded(err == nil)
	}
	if err != nil {
		c.opts.Logger.Error("Loading configuration file failed", "file", c.opts.File, "err", err)
		return err
	}
	c.opts.Logger.Info("Completed loading of configuration file", "file", c.opts.File)
	return nil
}

// errUnconfirmed reports a reload whose outcome depends on a version that may be out of date.
var errUnconfirmed = errors.New("cannot compare the file with the cluster's configuration")

func (c *configs) reload(ctx context.Context) error {
	checkedWith := c.opts.Machine.View().Config()
	file, err := readNewConfig(c.opts.File, checkedWith, c.opts.Load, c.opts.Logger)
	if err != nil {
		return err
	}
	if c.opts.Machine.View().Cluster() == "" {
		if err := c.runFile(file); !errors.Is(err, model.ErrConflict) {
			return err
		}
	}
	for {
		stale := c.opts.CatchUp(ctx)
		active := c.opts.Machine.View().Config()
		next, err := c.edited(active, file)
		switch {
		case stale != nil && !model.IsTemporary(stale):
			return fmt.Errorf("%w: %w", errUnconfirmed, stale)
		case stale != nil && (next == active || errors.Is(err, model.ErrConflict)):
			return fmt.Errorf("%w: %w", errUnconfirmed, stale)
		case err != nil:
			return err
		case next == active:
			return c.restart(ctx, active.Rev)
		case active != checkedWith:
			if err := config.CheckVersion(c.opts.File, next, withFiles(c.opts.Load)).Err(); err != nil {
				return err
			}
		}
		if err := c.proposeFile(ctx, active, next, file); !errors.Is(err, model.ErrConflict) {
			return err
		}
	}
}

// proposeFile makes next, which has the changes of this node's files, the version after
// active. Error: model.ErrConflict if another one was first.
func (c *configs) proposeFile(ctx context.Context, active, next, file *model.ConfigVersion) error {
	next.Follow(active)
	if next.Comment = "reload of " + filepath.Base(c.opts.File); next.MainRev != next.Rev {
		next.Comment = "reload of " + config.ExtensionsFile
	}
	rev, err := c.put(ctx, command.PutConfig{Seed: active == nil, BaseRev: revOf(active), Token: newToken(), Version: *next})
	if errors.Is(err, model.ErrConflict) {
		return err
	}
	if err != nil {
		return fmt.Errorf("propose the configuration file to the cluster: %w", spelledOut(err, c.opts.File))
	}
	c.remember(c.ownFiles(next, file)...) // and not what was written to it since it was read
	return c.waitLoaded(ctx, rev)
}

// restart loads the active version again. Like Alertmanager's reload, that rebuilds the
// receivers and restarts the groups' timers on this node.
func (c *configs) restart(ctx context.Context, rev uint64) error {
	if err := c.waitLoaded(ctx, rev); err != nil {
		return err
	}
	c.applying.Lock()
	defer c.applying.Unlock()
	running, active := c.running.Load(), c.opts.Machine.View().Config()
	if active == nil || active.Rev != running.Rev {
		return c.opts.Apply(running) // follow is about to load the newer version
	}
	_, err := c.load(active)
	return err
}

// file reads the configuration file with its templates and checks it.
func (c *configs) file() (*model.ConfigVersion, error) {
	return readConfig(c.opts.File, nil, c.opts.Load)
}

// readConfig reads a configuration file with its templates and tocsin.yml. The error has all
// that is wrong with what they make of active, which may be nil, each with file, line and column.
func readConfig(file string, active *model.ConfigVersion, load config.Options) (*model.ConfigVersion, error) {
	v, err := config.Bundle(file)
	if err != nil {
		return nil, err
	}
	if err := config.CheckVersion(file, v.Over(active), load).Err(); err != nil {
		return nil, err
	}
	return v, nil
}

// readNewConfig is readConfig for a file that is to run from now on: those that it names
// have to be there, and what is valid and cannot work is logged.
func readNewConfig(file string, active *model.ConfigVersion, load config.Options, log *slog.Logger) (*model.ConfigVersion, error) {
	v, err := readConfig(file, active, withFiles(load))
	if err != nil {
		return nil, err
	}
	for _, w := range config.Warnings(file, v.Over(active)) {
		log.Warn("A part of the configuration cannot work", "place", w.Place(), "problem", w.Message)
	}
	return v, nil
}

// compare says whether the file is what the cluster runs.
func (c *configs) compare() {
	active := c.opts.Machine.View().Config()
	if active == nil {
		return
	}
	file := c.lookAtFile()
	if !c.metrics.differ(file.Differs || file.Error != "") {
		return
	}
	facts := []any{"file", file.Path, "rev", active.Rev}
	if file.Error != "" {
		facts = append(facts, "err", file.Error)
	}
	c.opts.Logger.Warn("the configuration file is not what the cluster runs: `tocsin config apply FILE` has the cluster run it, `tocsin config show` shows what runs", facts...)
}

// examineFile is lookAtFile, and also checks a file that differs.
func (c *configs) examineFile() doctor.ConfigFile {
	f := c.lookAtFile()
	if f.Differs {
		if _, err := readConfig(c.opts.File, c.opts.Machine.View().Config(), c.opts.Load); err != nil {
			f.Path, f.Invalid = c.opts.File, true
		}
	}
	return f
}

// lookAtFile compares the file with the active version, if there is one.
func (c *configs) lookAtFile() doctor.ConfigFile {
	f := doctor.ConfigFile{Path: c.opts.File, LeftOut: c.teams().SkippedFiles()}
	active := c.opts.Machine.View().Config()
	file, err := config.Bundle(c.opts.File)
	switch {
	case err != nil:
		f.Error = err.Error()
	case active != nil:
		for _, own := range c.ownFiles(active, file) {
			if !c.agrees(active, own) && !f.Differs {
				f.Path, f.Differs = own.path, true
			}
		}
	}
	return f
}
