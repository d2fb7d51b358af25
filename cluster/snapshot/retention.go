package snapshot

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// A scheduled backup is named tocsin-NODE-TIME.snapshot.
const (
	fileSuffix     = ".snapshot"
	fileTimeLayout = "20060102T150405Z"
)

// backupDir returns this node's directory for scheduled backups.
func (s *Service) backupDir(schedule model.BackupSchedule) string {
	dir := cmp.Or(schedule.Dir, defaultDir)
	if filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(s.opts.DataDir, dir)
}

// filePrefix returns the prefix of this node's backup files. It includes the node's name, so that
// nodes can share a directory.
func (s *Service) filePrefix() string {
	safe := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' {
			return r
		}
		return '_'
	}, s.opts.Node.Name())
	return "tocsin-" + safe + "-"
}

// listBackups returns the paths of this node's backups in dir, sorted by the time in their names.
func (s *Service) listBackups(dir string) []string {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	var out []string
	for _, e := range entries {
		stamp, hasPrefix := strings.CutPrefix(strings.TrimSuffix(e.Name(), fileSuffix), s.filePrefix())
		if _, err := time.Parse(fileTimeLayout, stamp); hasPrefix && err == nil && strings.HasSuffix(e.Name(), fileSuffix) {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(out)
	return out
}

// saveAndPrune writes a backup file and then removes the files that are no longer needed.
func (s *Service) saveAndPrune(schedule model.BackupSchedule) (backup.Saved, error) {
	dir := s.backupDir(schedule)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return backup.Saved{}, err
	}
	name := s.filePrefix() + s.opts.Node.Now().UTC().Format(fileTimeLayout) + fileSuffix
	saved, err := backup.Save(filepath.Join(dir, name), backup.Key{Recipients: schedule.Recipients}, s.writeState)
	if err != nil {
		return saved, err
	}
	// Old backups are removed only once the new one is safely on disk.
	for _, old := range slices.Concat(expiredBackups(s.listBackups(dir), saved.Path, schedule.Keep), s.staleTempFiles(dir)) {
		if err := os.Remove(old); err != nil {
			s.opts.Logger.Warn("Failed to remove old backup", "file", old, "err", err)
		}
	}
	return saved, nil
}

// expiredBackups returns the backups to delete so that keepCount remain. The paths must be sorted
// by name. The justWritten backup is always kept. If a file sorts after justWritten, it was written
// while the clock was ahead, so it counts as older.
func expiredBackups(files []string, justWritten string, keepCount int) []string {
	i := slices.Index(files, justWritten)
	byAge := slices.Concat(files[i+1:], files[:i+1])
	return byAge[:max(0, len(byAge)-max(1, keepCount))]
}

// tempFileTTL is the age at which a partial backup is assumed to be left over from a crash.
const tempFileTTL = 24 * time.Hour

// staleTempFiles returns the partial backups that crashes of this node have left in dir.
func (s *Service) staleTempFiles(dir string) (out []string) {
	entries, _ := os.ReadDir(dir) // on error there is nothing to remove
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && backup.IsPartial(e.Name()) &&
			strings.HasPrefix(e.Name(), "."+s.filePrefix()) && time.Since(info.ModTime()) > tempFileTTL {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	return out
}
