package snapshot

import (
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/fsm/backup"
	"tocsin/fsm/model"
)

// The schedule is replicated as JSON, so its encoding must not change.
func TestSetScheduleStoresDefaults(t *testing.T) {
	n := newTestNode(t, "c1")
	if err := n.service.SetSchedule(t.Context(), admin, model.BackupSchedule{EverySeconds: 3600}); err != nil {
		t.Fatal(err)
	}
	const want = `{"every_seconds":3600,"keep":24,"dir":"backups"}`
	if r, ok := n.log.Machine.View().Record(model.RecordBackup, "schedule"); !ok || string(r.Body) != want {
		t.Errorf("the record is %+v, want the body %s", r, want)
	}
}

func TestSetScheduleRejectsInvalidValues(t *testing.T) {
	n := newTestNode(t, "c1")
	for _, schedule := range []model.BackupSchedule{
		{EverySeconds: -1},
		{EverySeconds: 59},
		{EverySeconds: 60, Keep: maxKeep + 1},
		{EverySeconds: 60, Dir: "../elsewhere"},
		{EverySeconds: 60, Recipients: []string{"not a key"}},
	} {
		if err := n.service.SetSchedule(t.Context(), admin, schedule); !errors.Is(err, model.ErrInvalid) {
			t.Errorf("SetSchedule(%+v) = %v, want ErrInvalid", schedule, err)
		}
	}
}

func TestExpiredBackups(t *testing.T) {
	// Backup "9" was written while the clock was ahead, so it is the oldest.
	files := []string{"1", "2", "3", "9"}
	if got, want := expiredBackups(files, "3", 2), []string{"9", "1"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// A returning node must not save its old state as the newest backup. A node that stays cut off may have the last copy.
func TestScheduledBackupWaitsToCatchUp(t *testing.T) {
	for cutOff, wantWait := range map[time.Duration]time.Duration{0: 0, 10 * time.Second: 10 * time.Second, time.Hour: catchUpTimeout} {
		synctest.Test(t, func(t *testing.T) {
			n := newTestNode(t, "c1")
			if err := n.service.SetSchedule(t.Context(), admin, model.BackupSchedule{EverySeconds: 3600}); err != nil {
				t.Fatal(err)
			}
			start := time.Now()
			n.catchUp = func() error {
				if time.Since(start) < cutOff {
					return model.NoQuorum("")
				}
				n.configure("missed")
				return nil
			}
			n.service.runBackup(t.Context())
			_, last := n.service.Schedule()
			f, err := os.Open(last.File)
			if err != nil {
				t.Fatalf("cut off for %s: the last backup is %+v: %v", cutOff, last, err)
			}
			defer f.Close()
			m, err := backup.Check(f, backup.Key{})
			if wait, index := time.Since(start), n.log.Machine.View().Index(); err != nil || wait != wantWait || m.Index != index {
				t.Errorf("cut off for %s: saved index %d after %s (%v), want %d after %s", cutOff, m.Index, wait, err, index, wantWait)
			}
		})
	}
}
