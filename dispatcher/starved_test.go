package dispatcher_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/fsm/model"
)

// unluckyLedger makes all claims of the group "unlucky" time out, and handles the rest.
type unluckyLedger struct{ dispatcher.Ledger }

func (l unluckyLedger) Claim(ctx context.Context, req model.ClaimRequest) (model.Grant, error) {
	if strings.Contains(req.Key.Group, "unlucky") {
		<-ctx.Done()
		return model.Grant{}, ctx.Err()
	}
	return l.Ledger.Claim(ctx, req)
}

// On a slow disk, some claims succeed in time and others do not. The successful claims must not
// prolong the wait of a notification whose claims time out (I1, I10).
func TestClaimsOfOneGroupTimeOut(t *testing.T) {
	withRig(t, 3, simple("1s", "5m", "4h"), func(r *rig) {
		r.fire("unlucky job=unlucky")
		for i := range 60 {
			r.fire(fmt.Sprint("other job=", i))
			r.until(time.Duration(i+1) * sec)
		}
		var got []notification
		for _, m := range r.notifications() {
			if m.firing == "unlucky" {
				got = append(got, m)
			}
		}
		// group_wait, the grace period of 17.5 s, and the claim that is in flight when it ends.
		if len(got) != 1 || got[0].at < 18500*time.Millisecond || got[0].at > 21500*time.Millisecond {
			t.Errorf("got %v, want one notification between 18.5 s and 21.5 s", got)
		}
	}, func(o *dispatcher.Options) { o.Ledger = unluckyLedger{o.Ledger} })
}
