package app

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

// A reload proposes this node's file only if the file changed since the active
// version came to this node, or since the two last agreed. Otherwise the version has
// overruled the file: somebody edited the file of one node and reloads all of them, or
// this node was down during the edit, or it is new and has the file of its package.
// Such a reload must not bring the old text back for the whole cluster.
//
// What counts is that the file changed here, not what it says: to go back to an old text, by a
// revert in Git for instance, needs no other steps than any edit. To run an overruled file,
// use `tocsin config apply`.
//
// The main file and tocsin.yml are judged each by itself. So an edit of one does not bring
// an old text of the other back, and a version overrules only the files that it changed.

// fileMemory keeps what the files said, over restarts.
type fileMemory interface {
	ConfigFileAt(name string, rev uint64, now [32]byte) (then [32]byte, err error)
	SetConfigFileAt(name string, rev uint64, sum [32]byte) error
}

// ownFile is the main file with its templates, or tocsin.yml, as this node has it.
type ownFile struct {
	name, path string
	// texts has nothing of the other file. sum is zero if the file is not there.
	texts *model.ConfigVersion
	sum   [32]byte
	// rev is the version in which the cluster's text of this file last changed.
	rev uint64
}

func (c *configs) ownFiles(active, read *model.ConfigVersion) []ownFile {
	main := ownFile{
		name: config.MainFile, path: c.opts.File, rev: cmp.Or(active.MainRev, active.Rev),
		texts: &model.ConfigVersion{YAML: read.YAML, Templates: read.Templates},
	}
	second := ownFile{
		name: config.ExtensionsFile, path: config.ExtensionsPath(c.opts.File), rev: cmp.Or(active.TocsinRev, active.Rev),
		texts: &model.ConfigVersion{Tocsin: read.Tocsin},
	}
	if main.sum = main.texts.Sum(); read.Tocsin != nil {
		second.sum = second.texts.Sum()
	}
	return []ownFile{main, second}
}

// edited is the active version with the files that were changed after it came; active itself
// if none was. Error: model.ErrConflict if it has overruled one of the files.
func (c *configs) edited(active, read *model.ConfigVersion) (*model.ConfigVersion, error) {
	if active == nil {
		return read, nil
	}
	next := active
	for _, f := range c.ownFiles(active, read) {
		then := f.sum
		if f.texts.Over(active).SHA256 != active.SHA256 {
			var err error
			if then, err = c.opts.Said.ConfigFileAt(f.name, f.rev, f.sum); err != nil {
				return nil, err
			}
		}
		if then != f.sum {
			next = f.texts.Over(next)
		} else if !c.agrees(active, f) {
			return nil, overruledBy(active, f.path)
		}
	}
	return next, nil
}

// came notes what the files say when a version comes.
func (c *configs) came(v *model.ConfigVersion) {
	read, err := config.Bundle(c.opts.File)
	if err != nil {
		return // compare says so
	}
	for _, f := range c.ownFiles(v, read) {
		if _, err := c.opts.Said.ConfigFileAt(f.name, f.rev, f.sum); err != nil {
			c.opts.Logger.Warn("the next reload may misjudge whether the configuration file has changed", "err", err)
		}
	}
}

// overruledBy is the answer to a reload of a file that an active version has
// overruled.
func overruledBy(active *model.ConfigVersion, file string) error {
	return &model.Error{Kind: model.ErrConflict, Message: fmt.Sprintf(
		"%s was not applied: this node got version %d (made %s by %s) after the file was last changed, and the cluster goes on with that version. "+
			"If the file is right, run `tocsin config apply %s`; `tocsin config plan %s` shows the difference. "+
			"If version %d is right, copy the file from the node where it was changed",
		file, active.Rev, active.Stamp.Time().Format(time.DateTime+" UTC"), cmp.Or(active.Author, "somebody"),
		file, file, active.Rev)}
}

// agrees reports whether the file says what is active, comments and layout aside,
// and remembers it.
func (c *configs) agrees(active *model.ConfigVersion, f ownFile) bool {
	if with := f.texts.Over(active); with.SHA256 != active.SHA256 {
		if d, err := config.Compare(active, with); err != nil || !d.Empty() {
			return false
		}
	}
	c.remember(f)
	return true
}

// remember has files count as unchanged as long as they stay as they are.
func (c *configs) remember(files ...ownFile) {
	for _, f := range files {
		if err := c.opts.Said.SetConfigFileAt(f.name, f.rev, f.sum); err != nil {
			c.opts.Logger.Warn("the next reload may misjudge whether the configuration file has changed", "err", err)
		}
	}
}

// keepsTemplates refuses a version that lost the templates of the active one because
// the folder is missing where it was read. What ran before may run again.
func (c *configs) keepsTemplates(v *model.ConfigVersion) error {
	lost := config.LostTemplates(proposedName, c.opts.Load.BaseDir, v, c.opts.Machine.View().Config())
	if len(lost) == 0 {
		return nil
	}
	all, err := c.opts.Machine.ConfigHistory(0)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(old *model.ConfigVersion) bool { return old.Sum() == v.Sum() }) {
		return nil
	}
	return &config.InvalidError{Problems: lost}
}

// A node that knows no version of a cluster runs its own file, as version 0, so that
// it pages. The cluster's version takes its place as soon as the state has one.

// standIn runs the file if there is nothing else to run.
func (c *configs) standIn() {
	if c.running.Load() != nil || c.opts.Machine.View().Config() != nil {
		return
	}
	if c.opts.Previous != nil {
		previous := *c.opts.Previous
		previous.Rev = 0
		if c.runFile(&previous) == nil {
			c.opts.Logger.Info("Running the previous configuration until the join completes")
			return
		}
	}
	file, err := c.file()
	if err == nil {
		err = c.runFile(file)
	}
	switch {
	case errors.Is(err, model.ErrConflict):
	case err != nil:
		if c.settled(err) {
			return // and said
		}
		c.settle(0, err)
		c.opts.Logger.Error("this node has no configuration and notifies nobody: its file cannot be loaded", "file", c.opts.File, "err", err)
	default:
		c.opts.Logger.Info("this node knows no configuration of a cluster yet, so it runs its own file", "file", c.opts.File)
	}
}

// settled reports whether loading ended with this error last.
func (c *configs) settled(err error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.failure != nil && c.failure.Error() == err.Error()
}

// runFile has the dispatcher run a file that is in no cluster. Error: model.ErrConflict, if
// the state has a version meanwhile.
func (c *configs) runFile(file *model.ConfigVersion) error {
	c.applying.Lock()
	defer c.applying.Unlock()
	if c.opts.Machine.View().Config() != nil {
		return model.ErrConflict
	}
	loaded, err := c.load(file)
	if err != nil {
		return fmt.Errorf("load %s: %w", c.opts.File, err)
	}
	file.Comment = "this node's own file, until it has a cluster"
	c.own.Store(file)
	c.shown.Store(showConfig(loaded))
	c.metrics.runs(loaded, 0)
	c.metrics.reloaded(true)
	c.settle(0, nil)
	return nil
}

// The nodes compare the files that the configuration names, such as passwords, without showing
// them. The node that examines the cluster sends all nodes a new random key, and each answers
// with marks of its files under that key. The key never leaves the nodes, so the marks in an
// answer of the API help nobody to guess what is in a file. A node learns nothing that it
// could not have sent to itself by a configuration.

// fileKeyBytes is the size of such a key.
const fileKeyBytes = 32

// markFiles marks the files that the running configuration names. Marks can be compared
// within a round, which is named after the key.
func (e examiner) markFiles(key []byte) (round string, marks []doctor.LocalFile) {
	running := e.configs.running.Load()
	if len(key) != fileKeyBytes || running == nil {
		return "", nil
	}
	for _, f := range running.Files {
		m := doctor.LocalFile{Path: f.Path, Name: f.Name}
		mark, err := f.MAC(key)
		switch {
		case err != nil:
			m.Error = err.Error()
		case !f.Own:
			m.Digest = mark
		}
		marks = append(marks, m)
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8]), marks
}
