package ingest_test

import (
	"fmt"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/ingest"
)

// slowStore takes a minute for the alert "slow".
type slowStore struct{ *alert.Store }

func (s slowStore) Post(as []alert.Alert) alert.PutResult {
	if as[0].Name() == "slow" {
		time.Sleep(time.Minute)
	}
	return s.Put(time.Now(), as)
}

func TestOverloadShedsOnlyRefreshesThatCanWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, start := slowStore{alert.NewStore(alert.Options{})}, time.Now()
		door := ingest.New(ingest.Options{
			Decoder:    alert.NewDecoder(alert.DecoderOptions{Stored: s, IsVital: func(a *alert.Alert) bool { return a.Name() == "heartbeat" }}),
			Dispatcher: s, ResolveTimeout: func() time.Duration { return 5 * time.Minute }, Logger: slog.New(slog.DiscardHandler), Now: time.Now,
		})
		one := func(name, summary string, minutes time.Duration) string {
			return fmt.Sprintf(`{"labels":{"alertname":%q},"annotations":{"summary":%q},"startsAt":"1999-01-01T00:00:00Z","endsAt":%q}`,
				name, summary, start.Add(minutes*time.Minute).Format(time.RFC3339))
		}
		post := func(padding int, alerts ...string) (shed int, took time.Duration) {
			began := time.Now()
			b, err := door.Ingest(request(strings.NewReader("["+strings.Join(alerts, ",")+"]"+strings.Repeat(" ", padding)), -1), "v2")
			if err != nil {
				t.Error(err)
			}
			return b.Shed, time.Since(began)
		}
		const large = 20 << 10
		for range 2 {
			if shed, took := post(large, one("first", "", 4), one("far", "", 4), one("near", "", 3), one("heartbeat", "", 4), one("changes", "", 4), one("resolves", "", 4)); shed > 0 || took > 0 {
				t.Errorf("without load %d are shed after %v", shed, took)
			}
		}
		time.Sleep(time.Minute)
		for range runtime.GOMAXPROCS(0) {
			go post(large, one("slow", "", 5))
		}
		synctest.Wait()
		if _, took := post(0, one("small", "", 5)); took > 0 {
			t.Errorf("a small post waits %v", took)
		}
		shed, took := post(large, one("first", "", 5), one("far", "", 5), one("near", "", 5), one("heartbeat", "", 5), one("changes", "x", 5), one("resolves", "", 1), one("new", "", 5))
		if shed != 1 || took == 0 || took >= alert.LateThreshold || s.Len() != 8 {
			t.Errorf("%d are shed after %v, %d are stored", shed, took, s.Len())
		}
		for r := range s.All() {
			if a := r.Load(); (a.UpdatedAt == start.UnixNano()) != (a.Name() == "far") {
				t.Errorf("%s was last updated at %v", a.Name(), alert.Time(a.UpdatedAt))
			}
		}
		time.Sleep(2 * time.Minute)
	})
}
