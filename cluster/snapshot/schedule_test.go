package snapshot

import (
	"errors"
	"slices"
	"testing"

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
