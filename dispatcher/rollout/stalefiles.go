package rollout

import (
	"cmp"
	"log/slog"
	"time"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
)

// ChecksumStore remembers, across restarts, the checksum that each local file had when a version
// arrived. It is implemented by store.Local.
type ChecksumStore interface {
	// ConfigFileAt returns the checksum recorded for the named file and version rev. If there is
	// none, it records and returns currentSum.
	ConfigFileAt(name string, rev uint64, currentSum [32]byte) ([32]byte, error)
	// SetConfigFileAt replaces the recorded checksum.
	SetConfigFileAt(name string, rev uint64, sum [32]byte) error
}

// localFiles distinguishes this node's edited configuration files from stale ones.
//
// A file is edited if it has changed since the active version arrived at this node, or since it
// last matched that version. A file that differs from the active version but is not edited is
// stale. For example, a user edits the file on one node and reloads all nodes; the copies on the
// other nodes are then stale. So is the file of a node that was down during a change, and the
// packaged default file on a new node. Reloading a stale file must not bring the old content back
// for the whole cluster.
//
// Only the fact that a file changed matters, not its content, so a revert in Git is an edit like
// any other. To run a stale file on purpose, use `tocsin config apply`.
//
// The main file and tocsin.yml are tracked separately. Editing one does not bring back an old copy
// of the other. Likewise, a new version that changes only one of them cannot make the other stale.
type localFiles struct {
	paths     config.Paths
	checksums ChecksumStore
	log       *slog.Logger
}

// localFile is this node's copy of either the main file with its templates, or tocsin.yml.
type localFile struct {
	name, path string
	// content is a partial version that holds only this file.
	content *model.ConfigVersion
	// sum is the checksum of content, or zero if the file does not exist or is the starter file.
	sum [32]byte
	// rev is the version in which the cluster's copy of this file last changed.
	rev uint64
}

// split separates onDisk into the main file and tocsin.yml.
func (l localFiles) split(active, onDisk *model.ConfigVersion) []localFile {
	onDisk = l.withoutUneditedStarter(active, onDisk)
	sums := sumsOf(config.WithoutStarter(onDisk))
	main := localFile{
		name: config.MainFile, path: l.paths.Main, sum: sums.Main, rev: cmp.Or(active.MainRev, active.Rev),
		content: &model.ConfigVersion{YAML: onDisk.YAML, Templates: onDisk.Templates},
	}
	extensions := localFile{
		name: config.ExtensionsFile, path: l.paths.ExtensionsPath(), sum: sums.Tocsin, rev: cmp.Or(active.TocsinRev, active.Rev),
		content: &model.ConfigVersion{Tocsin: onDisk.Tocsin},
	}
	return []localFile{main, extensions}
}

// withoutUneditedStarter is like config.WithoutStarter, but keeps a starter file that has replaced
// another text on this node. That is an edit like any other.
func (l localFiles) withoutUneditedStarter(active, onDisk *model.ConfigVersion) *model.ConfigVersion {
	without := config.WithoutStarter(onDisk)
	if without == onDisk {
		return onDisk
	}
	var none [32]byte
	before, err := l.checksums.ConfigFileAt(config.ExtensionsFile, cmp.Or(active.TocsinRev, active.Rev), none)
	if err != nil {
		l.warnUnrecorded(err)
	} else if before != none {
		return onDisk
	}
	return without
}

// mergeEdits returns a copy of the active version in which each edited file is replaced by its
// content in onDisk. If no file is edited, it returns the same pointer that it was given as the
// active version. A stale file counts as edited if accept returns true for it. Otherwise mergeEdits
// returns model.ErrConflict.
func (l localFiles) mergeEdits(active, onDisk *model.ConfigVersion, accept func(stale localFile) bool) (*model.ConfigVersion, error) {
	if active == nil {
		return onDisk, nil
	}
	next := active
	for _, f := range l.split(active, onDisk) {
		edited, err := l.isEdited(active, f)
		switch {
		case err != nil:
			return nil, err
		case edited:
			next = f.content.Over(next)
		case l.reconcile(active, f):
		case accept(f):
			next = f.content.Over(next)
		default:
			return nil, staleFileError(active, f.path)
		}
	}
	return next, nil
}

// isEdited reports whether f differs from the active version and has changed since that version
// arrived.
func (l localFiles) isEdited(active *model.ConfigVersion, f localFile) (bool, error) {
	if f.content.Over(active).SHA256 == active.SHA256 {
		return false, nil
	}
	onArrival, err := l.checksums.ConfigFileAt(f.name, f.rev, f.sum)
	return onArrival != f.sum, err
}

// reconcile reports whether f matches the active version, apart from comments and layout. If so, it
// marks f as unedited, so that the next change to it counts as an edit.
func (l localFiles) reconcile(active *model.ConfigVersion, f localFile) bool {
	if withFile := f.content.Over(active); withFile.SHA256 != active.SHA256 {
		if diff, err := config.Compare(active, withFile); err != nil || !diff.Empty() {
			return false
		}
	}
	l.markUnedited(f)
	return true
}

// recordArrival records the checksums that the local files have when v arrives. Checksums that were
// already recorded for v are kept.
func (l localFiles) recordArrival(v *model.ConfigVersion) {
	onDisk, err := l.paths.Bundle()
	if err != nil {
		return // reportDrift logs the error
	}
	for _, f := range l.split(v, onDisk) {
		if _, err := l.checksums.ConfigFileAt(f.name, f.rev, f.sum); err != nil {
			l.warnUnrecorded(err)
		}
	}
}

// markUnedited makes files count as unedited until they change again.
func (l localFiles) markUnedited(files ...localFile) {
	for _, f := range files {
		if err := l.checksums.SetConfigFileAt(f.name, f.rev, f.sum); err != nil {
			l.warnUnrecorded(err)
		}
	}
}

func (l localFiles) warnUnrecorded(err error) {
	l.log.Warn("Failed to record the configuration file's checksum; the next reload may misjudge whether it was edited", "err", err)
}

// staleFileError returns the error for a reload of the stale file at path. The hint is part of the
// message, because the log and the plain-text response of /-/reload show nothing else.
func staleFileError(active *model.ConfigVersion, path string) error {
	return model.Errorf(model.ErrConflict,
		"%[1]s was not applied: this node got version %[2]d (made %[3]s by %[4]s) after the file was last changed\n"+
			"Hint: to keep version %[2]d, copy its files to this node; to discard it, run `tocsin config apply %[1]s`",
		path, active.Rev, active.Stamp.Time().Format(time.DateTime+" UTC"), cmp.Or(active.Author, "an unknown author"))
}
