package amimport

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/prometheus/alertmanager/nflog/nflogpb"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// outdatedSuffix ends the name of a withdrawn file. Alertmanager doesn't find such a file, but the node still reads it.
// So the receipt stays valid, and the silences that were skipped or are not yet imported survive a restart.
const outdatedSuffix = ".outdated"

// locate returns the path of one of Alertmanager's files, or of its withdrawn predecessor if there is only that.
func locate(dir, name string) string {
	path := filepath.Join(dir, name)
	if !exists(path) && exists(path+outdatedSuffix) {
		return path + outdatedSuffix
	}
	return path
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// Withdraw takes the place of Refresh for a node that runs on a copy of dir. It takes each file out of Alertmanager's
// reach that could hold back a notification. That needs no free space.
func (ex *Exporter) Withdraw(dir string) error {
	ex.mu.Lock()
	defer ex.mu.Unlock()
	return ex.withdraw(dir)
}

// withdraw implements Withdraw. The caller must hold ex.mu.
func (ex *Exporter) withdraw(dir string) error {
	return errors.Join(ex.withdrawIf(dir, silencesFile, ex.mutesMore), ex.withdrawIf(dir, notificationLogFile, listsAlerts))
}

func (ex *Exporter) withdrawIf(dir, name string, isHarmful func(text []byte) bool) error {
	path := filepath.Join(dir, name)
	text, err := readFile(path)
	if err != nil || checksum(text) != ex.owned.sums[name] || !isHarmful(text) {
		return nil // a file that the node can't read may be another program's too
	}
	if name == notificationLogFile && ex.owned.receipt == nil {
		// Before the import, the old log would also mislead the node's next start.
		if err := os.Truncate(path, 0); err != nil {
			return err
		}
		ex.owned.sums[name] = checksum(nil)
	} else if err := os.Rename(path, path+outdatedSuffix); err != nil {
		return err
	}
	ex.opts.Logger.Warn("Withdrew an outdated file, so that Alertmanager would start without it", "file", path)
	return atomicfile.SyncDir(dir)
}

// mutesMore reports whether a silences file would mute anything that the node's own silences don't.
func (ex *Exporter) mutesMore(text []byte) bool {
	now := model.MillisOf(ex.opts.Now())
	current := make(map[string]*model.Silence)
	for s := range ex.opts.Silences() {
		current[s.ID] = s
	}
	listed, _, _ := readSilences(bytes.NewReader(text), now, 0) // Alertmanager could not read past a corrupt record either
	return slices.ContainsFunc(listed, func(old model.Silence) bool {
		s := current[old.ID]
		switch {
		case old.IsOver(now):
			return false
		case s == nil: // the import has skipped it, or it ended long ago
			return command.Validate(command.PutSilence{Silence: old}) == nil
		default:
			return isOmitted(s, now) || s.EndsAt < old.EndsAt || s.StartsAt > max(old.StartsAt, now) ||
				!slices.EqualFunc(s.MatcherSets, old.MatcherSets, slices.Equal)
		}
	})
}

// listsAlerts reports whether a notification log lists an alert as delivered, as only Alertmanager's own log does.
// That log would hold back an alert that has resolved since, and returns.
func listsAlerts(text []byte) (found bool) {
	newEntry := func() *nflogpb.MeshEntry { return new(nflogpb.MeshEntry) }
	_ = forEachRecord(bytes.NewReader(text), newEntry, func(m *nflogpb.MeshEntry) { // as for the silences
		found = found || slices.ContainsFunc(m.GetEntry().GetFiringAlerts(), func(hash uint64) bool { return hash != noAlert })
	})
	return found
}
