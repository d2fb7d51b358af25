package snapshot

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// The record that the schedule is in, and its bounds.
const (
	scheduleRecord  = "schedule"
	shortestBackup  = time.Minute
	mostBackups     = 1000
	defaultKeep     = 24
	defaultFolder   = "backups"
	mostRecipients  = 32
	backupRetry     = time.Minute
	backupSuffix    = ".snapshot"
	backupTimestamp = "20060102T150405Z"
)

// scheduled is the cluster's schedule; zero if there is none.
func scheduled(v *fsm.View) (s model.BackupSchedule) {
	if r, ok := v.Record(model.RecordBackup, scheduleRecord); ok {
		_ = json.Unmarshal(r.Body, &s) // what cannot be read makes no backups
	}
	return s
}

// Run makes backups when they are due, until ctx ends.
func (s *Service) Run(ctx context.Context) {
	wake := make(chan struct{}, 1)
	cancel := s.opts.Machine.Observe(func(c fsm.Change) {
		if c.Records {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
	})
	defer cancel()
	for {
		timer := time.NewTimer(s.due())
		select {
		case <-ctx.Done():
			timer.Stop()
			return
		case <-wake:
			timer.Stop()
		case <-timer.C:
			s.back(ctx)
		}
	}
}

// idle is the wait when no backups are scheduled.
const idle = time.Hour

// due is how long until the next backup.
func (s *Service) due() time.Duration {
	plan := scheduled(s.opts.Machine.View())
	if plan.EverySeconds <= 0 {
		s.metrics.lastSuccess.Set(0)
		return idle
	}
	files := s.files(s.folder(plan))
	if len(files) == 0 {
		return s.pause(0)
	}
	newest, err := os.Stat(files[len(files)-1])
	if err != nil {
		return s.pause(0)
	}
	s.metrics.lastSuccess.Set(float64(newest.ModTime().Unix()))
	s.metrics.lastSize.Set(float64(newest.Size()))
	every := time.Duration(plan.EverySeconds) * time.Second
	return s.pause(min(every, every-time.Since(newest.ModTime())))
}

// pause is d, and longer after a failure.
func (s *Service) pause(d time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last.Error != "" {
		d = max(d, backupRetry)
	}
	return max(d, time.Second)
}

func (s *Service) folder(plan model.BackupSchedule) string {
	dir := cmp.Or(plan.Dir, defaultFolder)
	if filepath.IsAbs(dir) {
		return dir
	}
	return filepath.Join(s.opts.DataDir, dir)
}

// prefix is how this node's files begin, so that nodes may share a folder.
func (s *Service) prefix() string {
	safe := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '-' {
			return r
		}
		return '_'
	}, s.opts.Node.Name())
	return "tocsin-" + safe + "-"
}

// files are this node's backups in dir, oldest first.
func (s *Service) files(dir string) []string {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	var out []string
	for _, e := range entries {
		stamp, mine := strings.CutPrefix(strings.TrimSuffix(e.Name(), backupSuffix), s.prefix())
		if _, err := time.Parse(backupTimestamp, stamp); mine && err == nil && strings.HasSuffix(e.Name(), backupSuffix) {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	slices.Sort(out)
	return out
}

// back makes a backup if one is due.
func (s *Service) back(ctx context.Context) {
	plan := scheduled(s.opts.Machine.View())
	if plan.EverySeconds <= 0 || s.opts.Machine.View().Cluster() == "" || ctx.Err() != nil {
		return
	}
	saved, err := s.save(plan)
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.metrics.failures.Inc()
		s.last.Error = err.Error()
		s.opts.Logger.Error("a backup could not be made; it will be tried again in a minute", "err", err)
		return
	}
	now := s.opts.Node.Now()
	s.last = model.LastBackup{At: now.UTC().Format(time.RFC3339), File: saved.Path, Bytes: saved.Bytes}
	s.opts.Logger.Info("a backup is made", "file", saved.Path, "bytes", saved.Bytes, "index", saved.Manifest.Index)
}

func (s *Service) save(plan model.BackupSchedule) (backup.Saved, error) {
	dir := s.folder(plan)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return backup.Saved{}, err
	}
	name := s.prefix() + s.opts.Node.Now().UTC().Format(backupTimestamp) + backupSuffix
	saved, err := backup.Save(filepath.Join(dir, name), backup.Key{Recipients: plan.Recipients}, s.writeState)
	if err != nil {
		return saved, err
	}
	// Only now, when there is a new one, may old ones go.
	for _, old := range slices.Concat(surplus(s.files(dir), saved.Path, plan.Keep), s.litter(dir)) {
		if err := os.Remove(old); err != nil {
			s.opts.Logger.Warn("an old backup could not be removed", "file", old, "err", err)
		}
	}
	return saved, nil
}

// surplus are the oldest of files, without which keep are left, and never newest,
// which was just made. What is named after a later time was made while the clock
// was ahead, and is older all the same.
func surplus(files []string, newest string, keep int) []string {
	i := slices.Index(files, newest)
	byAge := slices.Concat(files[i+1:], files[:i+1])
	return byAge[:max(0, len(byAge)-max(1, keep))]
}

// litterAge is when what a backup was written to is left over from a crash.
const litterAge = 24 * time.Hour

// litter is what crashes in the middle of a backup have left in dir.
func (s *Service) litter(dir string) (out []string) {
	entries, _ := os.ReadDir(dir) // what cannot be listed is not removed
	for _, e := range entries {
		info, err := e.Info()
		if err == nil && backup.Partial(e.Name()) && strings.HasPrefix(e.Name(), "."+s.prefix()) && time.Since(info.ModTime()) > litterAge {
			out = append(out, filepath.Join(dir, e.Name()))
		}
	}
	return out
}

// Schedule is the cluster's schedule and how this node did by it.
func (s *Service) Schedule() (model.BackupSchedule, model.LastBackup) {
	plan := scheduled(s.opts.Machine.View())
	s.mu.Lock()
	last := s.last
	s.mu.Unlock() // the folder may be on a disk that hangs
	if files := s.files(s.folder(plan)); last.File == "" && plan.EverySeconds > 0 && len(files) > 0 {
		newest := files[len(files)-1]
		if info, err := os.Stat(newest); err == nil {
			last.At, last.File, last.Bytes = info.ModTime().UTC().Format(time.RFC3339), newest, info.Size()
		}
	}
	return plan, last
}

// SetSchedule changes the schedule of all nodes.
func (s *Service) SetSchedule(ctx context.Context, actor model.Actor, plan model.BackupSchedule) error {
	if plan.EverySeconds > 0 {
		plan.Keep, plan.Dir = cmp.Or(plan.Keep, defaultKeep), cmp.Or(plan.Dir, defaultFolder)
	}
	if err := checkSchedule(plan); err != nil {
		return &model.Error{Kind: model.ErrInvalid, Message: err.Error()}
	}
	body, err := json.Marshal(plan)
	if err != nil {
		return err
	}
	detail := "no backups by schedule"
	if plan.EverySeconds > 0 {
		detail = fmt.Sprintf("every %v, keep %d, in %s", time.Duration(plan.EverySeconds)*time.Second, plan.Keep, plan.Dir)
	}
	put := command.PutRecord{Record: model.RecordBackup, Name: scheduleRecord, BaseRev: model.AnyRev, Body: body}
	results, err := s.opts.Proposer.Propose(ctx, actor, command.As(put, "backup.schedule", scheduleRecord, detail))
	if err != nil {
		return err
	}
	return command.FirstError(results)
}

func checkSchedule(plan model.BackupSchedule) error {
	switch every := time.Duration(plan.EverySeconds) * time.Second; {
	case plan.EverySeconds == 0:
		return nil
	case plan.EverySeconds < 0 || plan.EverySeconds > 366*24*3600:
		return errors.New("the time between two backups must be from a minute to a year, or 0 for none")
	case every < shortestBackup:
		return errors.New("the time between two backups must be at least a minute, or 0 for none")
	case plan.Keep < 1 || plan.Keep > mostBackups:
		return fmt.Errorf("keep from 1 to %d backups", mostBackups)
	case len(plan.Dir) > 1024 || !filepath.IsAbs(plan.Dir) && !filepath.IsLocal(plan.Dir):
		return errors.New("the folder must be a whole path, or one below the data folder")
	case len(plan.Recipients) > mostRecipients:
		return fmt.Errorf("there may be %d recipients", mostRecipients)
	}
	return backup.Key{Recipients: plan.Recipients}.Check()
}
