package alert_test

import (
	"testing"
	"time"

	"tocsin/dispatcher/alert"
)

func TestResume(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct{ end, from, now, want time.Duration }{
		"timed out during the suspension":  {20 * s, 15 * s, 45 * s, 65 * s},
		"about to time out":                {20 * s, 12 * s, 17 * s, 25 * s},
		"enough time left for a refresh":   {240 * s, 10 * s, 20 * s, 240 * s},
		"timed out before the suspension":  {20 * s, 21 * s, 45 * s, 20 * s},
		"resolved by its source":           {0, -s, 45 * s, 0},
		"extended by at most five minutes": {time.Hour, 0, 2 * time.Hour, 2*time.Hour + 5*time.Minute},
	} {
		store := alert.NewStore(alert.Options{})
		store.Put(base, []alert.Alert{newInstanceAlert("x", "1", times{start: -time.Hour, end: c.end})})
		store.Resume(base.Add(c.from), base.Add(c.now))
		if got, _ := onlyAlert(store).ExpiresAt(); !got.Equal(base.Add(c.want)) {
			t.Errorf("%s: ends after %v, want %v", name, got.Sub(base), c.want)
		}
	}
}
