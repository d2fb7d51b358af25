package join_test

import (
	"context"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"tocsin/cluster/datadir"
	"tocsin/cluster/join"
	"tocsin/fsm/model"
)

// The previous cluster's files are missing here, which must not stop the join.
func TestPendingJoinHoldsAlertsBack(t *testing.T) {
	for phase, record := range map[string]datadir.Join{
		"never moved": {}, "importing": {KeptIn: "previous"}, "imported": {KeptIn: "previous", Import: &model.JoinImport{}},
	} {
		wantPending := phase == "importing"
		var inherited atomic.Pointer[model.Inherited]
		s := join.NewState(record, join.StateOptions{
			DataDir: t.TempDir(), Inherited: &inherited, Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		})
		dialed := false
		_, err := s.GateDial(func(context.Context, string) (net.Conn, error) {
			dialed = true
			return nil, nil
		})(t.Context(), "peer:9094")
		if s.IsPending() != wantPending || dialed == wantPending || (inherited.Load() != nil) != wantPending {
			t.Errorf("phase %q: pending = %t, dialed = %t (%v), inherited = %v; want pending = %t, and a blocked dial and inherited data only while pending",
				phase, s.IsPending(), dialed, err, inherited.Load(), wantPending)
		}
	}
}
