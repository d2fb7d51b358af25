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

// slowStore takes a minute to store the alert named "slow".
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
		ingester := ingest.New(ingest.Options{
			Decoder:    alert.NewDecoder(alert.DecoderOptions{Stored: s, IsVital: func(a *alert.Alert) bool { return a.Name() == "heartbeat" }}),
			Dispatcher: s, ResolveTimeout: func() time.Duration { return 5 * time.Minute }, Logger: slog.New(slog.DiscardHandler), Now: time.Now,
		})
		alertJSON := func(name, summary string, minutes time.Duration) string {
			return fmt.Sprintf(`{"labels":{"alertname":%q},"annotations":{"summary":%q},"startsAt":"1999-01-01T00:00:00Z","endsAt":%q}`,
				name, summary, start.Add(minutes*time.Minute).Format(time.RFC3339))
		}
		post := func(padding int, alerts ...string) (shed int, took time.Duration) {
			began := time.Now()
			b, err := ingester.Ingest(request(strings.NewReader("["+strings.Join(alerts, ",")+"]"+strings.Repeat(" ", padding)), -1), "v2")
			if err != nil {
				t.Error(err)
			}
			return b.Shed, time.Since(began)
		}
		const large = 20 << 10
		for range 2 {
			if shed, took := post(large, alertJSON("first", "", 4), alertJSON("far", "", 4), alertJSON("near", "", 3), alertJSON("heartbeat", "", 4), alertJSON("changes", "", 4), alertJSON("resolves", "", 4)); shed > 0 || took > 0 {
				t.Errorf("without load: %d alerts shed after %v, want none and no delay", shed, took)
			}
		}
		time.Sleep(time.Minute)
		for range runtime.GOMAXPROCS(0) {
			go post(large, alertJSON("slow", "", 5))
		}
		synctest.Wait()
		if _, took := post(0, alertJSON("small", "", 5)); took > 0 {
			t.Errorf("a small post waited %v, want no delay", took)
		}
		shed, took := post(large, alertJSON("first", "", 5), alertJSON("far", "", 5), alertJSON("near", "", 5), alertJSON("heartbeat", "", 5), alertJSON("changes", "x", 5), alertJSON("resolves", "", 1), alertJSON("new", "", 5))
		if shed != 1 || took == 0 || took >= alert.LateThreshold || s.Len() != 8 {
			t.Errorf("under load: %d alerts shed after %v and %d stored, want 1 shed after a short delay and 8 stored", shed, took, s.Len())
		}
		for r := range s.All() {
			if a := r.Load(); (a.UpdatedAt == start.UnixNano()) != (a.Name() == "far") {
				t.Errorf("%s: UpdatedAt = %v; want only the refresh of the alert named far to be shed", a.Name(), alert.Time(a.UpdatedAt))
			}
		}
		time.Sleep(2 * time.Minute)
	})
}
