package history_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/history"
	"tocsin/fsm/model"
	"tocsin/store"
)

// storedLog is a delivery history in memory, oldest first.
type storedLog struct {
	all []model.Delivery
	// read counts the entries that were returned.
	read int
}

func (l *storedLog) deliveries(q model.HistoryQuery) (page []model.Delivery, _ error) {
	for _, d := range slices.Backward(l.all) {
		if len(page) == q.Limit {
			break
		}
		if d.Seq == 0 && q.Before == 0 || d.Seq > q.After && (q.Before == 0 || d.Seq < q.Before) {
			page = append(page, d)
		}
	}
	l.read += len(page)
	return page, nil
}

func (l *storedLog) reader(now time.Time) *history.Reader {
	return history.NewReader(history.Options{
		Deliveries: l.deliveries, Groups: func(dispatcher.GroupFilter) []dispatcher.GroupView { return nil }, Now: func() time.Time { return now },
	})
}

// busyDays returns a history with 10,000 notifications a day in 300 groups, with the labels of
// kube-prometheus. Of five notifications, two begin a run and two are repeats. One run ends with a
// resolved notification, and the other without one.
func busyDays(days int) (all []model.Delivery) {
	const groups, perDay = 300, 10_000
	subjects := make(map[int]*model.Subject)
	for n := range days * perDay {
		g, now := n%groups, model.MillisOf(t0.Add(time.Duration(n)*24*time.Hour/perDay))
		labels := map[string]string{"alertname": "KubePodCrashLooping", "namespace": fmt.Sprint("checkout-", g)}
		inKey := alert.NewLabels(labels)
		d := model.Delivery{
			ID: fmt.Sprintf("%032x", n), Node: "0123456789abcdef", Token: model.Token{1}, Outcome: model.OutcomeSent, Reason: model.ReasonRepeat,
			Key:    model.DeliveryKey{Group: `{}/{severity="warning"}:` + inKey.String(), Receiver: "team-chat", Integration: "slack/4be1c2d3e4"},
			Firing: 1, Tries: 1, At: now, Stamp: now, Took: 120, InLease: true,
		}
		switch n / groups % 5 {
		case 0, 3:
			if subjects[g] == nil {
				a := alert.FromLabels(alert.NewLabels(map[string]string{
					"alertname": labels["alertname"], "namespace": labels["namespace"], "severity": "warning", "cluster": "prod-eu1",
					"container": "checkout-api", "pod": "checkout-api-7d9f8c6b5d-x2x4z", "instance": "10.42.7.19:8080", "job": "kube-state-metrics",
					"prometheus": "monitoring/k8s", "reason": "CrashLoopBackOff", "uid": "6f1c2a9e-8d4b-4c1e-9a57-0b3f5e7d2c18",
				}))
				a.Annotations = alert.NewAnnotations(map[string]string{"summary": "Pod is crash looping."})
				subjects[g] = dispatcher.NewSubject(inKey, []*alert.Alert{&a}, nil)
			}
			d.Reason, d.Subject = model.ReasonFirst, new(*subjects[g])
			d.Subject.Start, d.Subject.First = now-30_000, true
		case 2:
			d.Reason, d.Firing, d.Resolved, d.Ended = model.ReasonAllResolved, 0, 1, now-1000
		}
		all = append(all, d)
		if n/groups%5 == 4 {
			end, _ := (&model.Delivery{At: now + 2000, Ended: now + 1000}).EndOfGroup(d.Key)
			end.Stamp = end.At
			all = append(all, end)
		}
	}
	for i := range all {
		all[i].Seq = uint64(i + 1)
	}
	return all
}

func TestReaderReadsEachDeliveryOnce(t *testing.T) {
	all := busyDays(1)
	l := &storedLog{all: all[:6000]}
	r := l.reader(t0.AddDate(0, 0, 1))
	check := func(step string) {
		t.Helper()
		got, err := r.Read(history.Query{})
		want := &history.Sources{Now: t0.AddDate(0, 0, 1)}
		for i := range l.all {
			want.Deliveries = append(want.Deliveries, &l.all[i])
		}
		if err != nil || summarize(got) != summarize(history.Build(want, history.Query{})) {
			t.Fatalf("%s: the runs differ from those of the whole history (error: %v)", step, err)
		}
	}
	check("first read")
	l.all, l.read = all[:6010], 0
	check("new deliveries")
	if l.read > 100 {
		t.Errorf("%d deliveries were read, although only 10 are new", l.read)
	}
	l.all = slices.Clone(all[:6200])
	for i := 6010; i < len(l.all); i++ {
		l.all[i].Seq = 0
	}
	check("unmerged deliveries")
	l.all = all[:6200]
	check("merged")
	retries := all[6200]
	retries.Outcome, retries.RetriedSince = model.OutcomeFailed, retries.At
	for range 3 {
		retries.Seq++
		retries.At += 60_000
		l.all, l.read = append(all[:6200:6200], retries), 0
		check("replaced retries")
		if l.read > 100 {
			t.Errorf("%d deliveries were read, although only the newest was replaced", l.read)
		}
	}
	l.all = all[:100]
	check("restored from a backup")
}

// A sender of alerts decides how long a group key is.
func TestReaderLimitsItsMemory(t *testing.T) {
	const rows, keyBytes = 400, 250 << 10
	text := strings.Repeat("x", keyBytes+rows)
	for name, c := range map[string]struct {
		key     func(i int) string
		wantAll bool
	}{
		"one group":   {func(int) string { return text }, true},
		"many groups": {func(i int) string { return text[i:] }, false},
	} {
		l := new(storedLog)
		r := l.reader(at(rows))
		var h *history.History
		for i := range rows {
			l.all = append(l.all, model.Delivery{
				Seq: uint64(i + 1), Key: model.DeliveryKey{Group: c.key(i)}, Outcome: model.OutcomeSent, Firing: 1, At: ms(i), Stamp: ms(i),
			})
			if i%200 == 199 {
				h, _ = r.Read(history.Query{From: at(rows - 1)})
			}
		}
		if len(h.Runs) != 1 || h.CompleteFrom.IsZero() != c.wantAll || h.CompleteFrom.After(at(rows/2)) {
			t.Errorf("%s: got %d runs, complete from %v", name, len(h.Runs), h.CompleteFrom)
		}
	}
}

func TestReaderKnowsWhereHistoryBegins(t *testing.T) {
	const day, now = 24 * time.Hour, 40
	onDay := func(n int) time.Time { return t0.Add(time.Duration(n) * day) }
	for name, c := range map[string]struct {
		// deleted counts the entries before those of the days in stored.
		deleted            uint64
		stored             []int
		started, retention int
		want               int
	}{
		"new cluster":               {0, nil, 39, 35, 5},
		"nothing deleted":           {0, []int{38}, 39, 35, 5},
		"retention raised":          {7, []int{35, 38}, 39, 35, 35},
		"everything deleted":        {7, nil, 39, 35, 39},
		"first entry since raising": {7, []int{40}, 39, 35, 39},
		"raised long ago":           {7, []int{6, 38}, 1, 35, 5},
		"quiet cluster":             {7, nil, 20, 5, 35},
	} {
		l := new(storedLog)
		for i, n := range c.stored {
			stamp := model.MillisOf(onDay(n))
			l.all = append(l.all, model.Delivery{Seq: c.deleted + uint64(i) + 1, Key: model.DeliveryKey{Group: model.PingGroup}, At: stamp, Stamp: stamp})
		}
		clock := onDay(c.started)
		r := history.NewReader(history.Options{
			Deliveries: l.deliveries, LastSeq: func() uint64 { return c.deleted + uint64(len(l.all)) }, Retention: time.Duration(c.retention) * day,
			Groups: func(dispatcher.GroupFilter) []dispatcher.GroupView { return nil }, Now: func() time.Time { return clock },
		})
		clock = onDay(now)
		for _, read := range []string{"first", "second"} {
			h, err := r.Read(history.Query{})
			if err != nil {
				t.Fatal(err)
			}
			if !h.CompleteFrom.Equal(onDay(c.want)) {
				t.Errorf("%s, %s read: CompleteFrom = %v, want %v", name, read, h.CompleteFrom, onDay(c.want))
			}
		}
	}
}

// Five days with 10,000 notifications each add less than 20 MB to the state.
func TestHistorySize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.db")
	state, err := store.OpenState(path, store.Options{NoSync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	for batch := range slices.Chunk(busyDays(5), 1000) {
		err := state.Update(func(tx *store.Tx) error {
			for i := range batch {
				if err := tx.PutDelivery(&batch[i]); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := state.Sync(); err != nil {
		t.Fatal(err)
	}
	size, free, err := state.Size()
	if err != nil {
		t.Fatal(err)
	}
	used := size - free
	t.Logf("%.1f MB", float64(used)/1e6)
	if used < 1e6 || used > 20e6 {
		t.Errorf("the state has %d bytes, want 1 to 20 MB", used)
	}
}

// BenchmarkRead builds the model from five days with 10,000 notifications each.
func BenchmarkRead(b *testing.B) {
	now := t0.AddDate(0, 0, 5)
	r := (&storedLog{all: busyDays(5)}).reader(now)
	for _, hours := range []time.Duration{24, 120} {
		b.Run(fmt.Sprintf("%dh", hours), func(b *testing.B) {
			q := history.Query{From: now.Add(-hours * time.Hour)}
			r.Read(q)
			for b.Loop() {
				if _, err := r.Read(q); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
