package alert_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

func TestResume(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ end, from, now, want time.Duration }{
		"timed out meanwhile":      {20 * s, 15 * s, 45 * s, 65 * s},
		"about to time out":        {20 * s, 12 * s, 17 * s, 25 * s},
		"time enough for a post":   {240 * s, 10 * s, 20 * s, 240 * s},
		"timed out before":         {20 * s, 21 * s, 45 * s, 20 * s},
		"resolved by its source":   {0, -s, 45 * s, 0},
		"five minutes at the most": {time.Hour, 0, 2 * time.Hour, 2*time.Hour + 5*time.Minute},
	} {
		store := alert.NewStore(alert.Options{})
		store.Put(base, []alert.Alert{member("x", "1", times{start: -time.Hour, end: c.end})})
		store.Resume(base.Add(c.from), base.Add(c.now))
		if got, _ := only(store).ExpiresAt(); !got.Equal(base.Add(c.want)) {
			t.Errorf("%s: ends after %v, want %v", name, got.Sub(base), c.want)
		}
	}
}
