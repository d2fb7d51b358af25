package amimport

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/silence/silencepb"

	"tocsin/fsm/command"
	"tocsin/fsm/model"
	"tocsin/store/atomicfile"
)

// refreshOnFullDisk runs one refresh in which no file can be written.
func (v *volume) refreshOnFullDisk() {
	v.t.Helper()
	v.node.write = func(string, []byte, fs.FileInfo) error { return syscall.ENOSPC }
	if err := v.refresh(); !errors.Is(err, syscall.ENOSPC) {
		v.t.Errorf("Refresh() = %v, want %v", err, syscall.ENOSPC)
	}
	v.node.write = atomicfile.WriteLike
}

// edit changes the silence s1 in the cluster.
func (v *volume) edit(change func(*model.Silence)) {
	v.t.Helper()
	time.Sleep(time.Second)
	old, _ := v.Log.Machine.View().Silence("s1")
	put := command.PutSilence{Silence: *old, BaseRev: old.Rev}
	put.Silence.UpdatedAt = model.MillisOf(time.Now())
	change(&put.Silence)
	v.must(command.ProposeInBatches(v.t.Context(), v.Log.Propose, []command.Command{put}))
}

func expire(s *model.Silence) { s.EndsAt = s.UpdatedAt }

// expectVisible checks the files in which Alertmanager would find any data.
func (v *volume) expectVisible(want ...string) {
	v.t.Helper()
	got := slices.DeleteFunc([]string{silencesFile, notificationLogFile}, func(name string) bool {
		text, _ := os.ReadFile(v.path(name))
		return len(text) == 0
	})
	if !slices.Equal(got, want) {
		v.t.Errorf("Alertmanager would find %q, want %q", got, want)
	}
}

func TestFullDiskWithdrawsOnlySilencesThatMuteMore(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*model.Silence)
		want   []string
	}{
		"expired":        {change: expire},
		"shortened":      {change: func(s *model.Silence) { s.EndsAt-- }},
		"postponed":      {change: func(s *model.Silence) { s.StartsAt = s.EndsAt - 1 }},
		"other matchers": {change: func(s *model.Silence) { s.MatcherSets = [][]model.Matcher{{{Name: "a", Value: "c"}}} }},
		"until resolved": {change: func(s *model.Silence) { s.Annotations = []model.Pair{untilResolved} }},
		"extended":       {change: func(s *model.Silence) { s.EndsAt++ }, want: []string{silencesFile}},
		"other comment":  {change: func(s *model.Silence) { s.Comment = "second" }, want: []string{silencesFile}},
	} {
		t.Run(name, func(t *testing.T) {
			withVolume(t, func(_ *testing.T, v *volume) {
				v.start()
				v.silence("s2")
				v.edit(c.change)
				v.refreshOnFullDisk()
				v.expectVisible(c.want...) // Alertmanager's own log is always withdrawn
			})
		})
	}
}

// The node's own log holds back nothing, and lets Alertmanager resolve incidents.
func TestFullDiskKeepsTheNodesLog(t *testing.T) {
	withVolume(t, func(_ *testing.T, v *volume) {
		v.start()
		v.handovers = []model.Handover{{Group: "{}:{}", Receiver: "a", Integration: v.config.Integrations("a")[0].Identity(), Open: true}}
		v.must(v.refresh())
		v.handovers[0].Open = false
		v.refreshOnFullDisk()
		v.expectVisible(silencesFile, notificationLogFile)
	})
}

func TestWithdrawnFilesReturn(t *testing.T) {
	for name, restarts := range map[string]bool{"while the node runs": false, "after a restart": true} {
		t.Run(name, func(t *testing.T) {
			withVolume(t, func(t *testing.T, v *volume) {
				limited := v.records()[0]
				limited.ExpiresAt, limited.Silence.Id = limited.Silence.EndsAt, "limited"
				limited.Silence.ReceiverMatcherSets = []*silencepb.MatcherSet{{Matchers: limited.Silence.Matchers}}
				writeRecords(t, v.path(silencesFile), limited, v.records()[0])
				v.must(os.Chmod(v.path(silencesFile), 0o640))
				v.must(os.Chmod(v.path(notificationLogFile), 0o640))
				v.start()
				v.silence("s2")
				v.silence("until", untilResolved)
				v.edit(expire)
				v.refreshOnFullDisk()
				v.expectVisible()
				if !HasFiles(v.dir) {
					t.Error("HasFiles() = false, so a restarted node would not keep the files")
				}
				if restarts {
					v.start()
				}
				v.must(v.refresh())
				v.expectInFile("limited", "s1", "s2")
				v.expectInEffect("s2", "until")
				for _, name := range []string{silencesFile, notificationLogFile} {
					if info, err := os.Stat(v.path(name)); err != nil || info.Mode().Perm() != 0o640 || exists(v.path(name+outdatedSuffix)) {
						t.Errorf("Stat(%s) = %v, %v; want mode 0640, and no withdrawn copy", name, info, err)
					}
				}
			})
		})
	}
}

// A restart on a full disk loses an expiry, so the node's silences can equal those of the withdrawn file.
func TestRestartWithWithdrawnFilesEndsNoSilence(t *testing.T) {
	withVolume(t, func(_ *testing.T, v *volume) {
		v.start()
		v.silence("until", untilResolved)
		v.must(v.refresh())
		v.must(os.Rename(v.path(silencesFile), v.path(silencesFile+outdatedSuffix)))
		time.Sleep(2 * time.Hour)
		v.start()
		v.expectInEffect("s1", "until")
		v.must(v.refresh())
		v.expectInFile("s1")
	})
}

// A nearly full disk can take the log but not the receipt, so that the next start imports the withdrawn file.
func TestImportOfWithdrawnFileEndsNoSilence(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.silence("s2")
		v.edit(expire)
		v.node.write = func(path string, text []byte, like fs.FileInfo) error {
			if path == v.path(silencesFile) {
				return syscall.ENOSPC
			}
			return atomicfile.WriteLike(path, text, like)
		}
		if err := v.refresh(); !errors.Is(err, syscall.ENOSPC) {
			t.Errorf("Refresh() = %v, want %v", err, syscall.ENOSPC)
		}
		v.must(os.Remove(v.path(notificationLogFile)))
		time.Sleep(time.Minute)
		v.start()
		v.expectInEffect("s2")
	})
}

func TestSecondMigrationAfterFullDiskRevivesNoSilence(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		// The node has withdrawn the file because s1 was expired, but could not save that expiry.
		v.must(os.Rename(v.path(silencesFile), v.path(silencesFile+outdatedSuffix)))
		v.silence("later") // on another node
		writeRecords(t, v.path(silencesFile))
		v.start()
		v.expectInEffect("later")
	})
}

// The next start would take an emptied file for that of an Alertmanager that has forgotten all silences.
func TestWithdrawKeepsAFileThatItCannotRename(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.must(os.Mkdir(v.path(silencesFile+outdatedSuffix), 0o700))
		v.edit(expire)
		if err := v.node.Withdraw(v.dir); err == nil {
			t.Error("Withdraw has returned no error, so nothing would be logged")
		}
		v.expectInFile("s1")
	})
}

func TestWithdrawKeepsAnotherProgramsFiles(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.start()
		v.edit(expire)
		dir := alertmanagerDir(t, time.Now(), "second", 2)
		v.must(v.node.Withdraw(dir))
		v.dir = dir
		v.expectVisible(silencesFile, notificationLogFile)
	})
}

// The file is the only copy of the silences, whereas the log would mislead the next start.
func TestWithdrawBeforeTheImport(t *testing.T) {
	withVolume(t, func(t *testing.T, v *volume) {
		v.open()
		v.node.own(mustFiles(t, v.importer), nil)
		v.must(v.node.Withdraw(v.dir)) // the node doesn't have s1
		v.expectVisible()
		if log := mustFiles(t, v.importer)[notificationLogFile]; len(log) > 0 {
			t.Errorf("the next start would import a log of %d bytes, want none", len(log))
		}
		v.start()
		v.expectInEffect("s1")
	})
}
