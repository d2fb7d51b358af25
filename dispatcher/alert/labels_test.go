package alert_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	upstream "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/nflog"
	"github.com/prometheus/alertmanager/nflog/nflogpb"
	"github.com/prometheus/alertmanager/notify"
	prommodel "github.com/prometheus/common/model"
	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
	"tocsin/fsm/model"
)

func TestFingerprintIsAlertmanagers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.OneOf(
			rapid.Custom(func(t *rapid.T) map[string]string { return drawLabelMap(t, 6) }),
			rapid.MapOf(rapid.String(), rapid.String()),
		).Draw(t, "map")
		got, want := alert.NewLabels(m).Fingerprint(), uint64(labelSet(m).Fingerprint())
		if got != want {
			t.Fatalf("fingerprint of %v is %016x, want %016x", m, got, want)
		}
	})
}

func TestImportedHashIsAlertmanagers(t *testing.T) {
	long := map[string]string{"alertname": "x", "path": strings.Repeat("/very/long", 200)}
	if got, want := alert.NewLabels(long).ImportedHash(), hashByAlertmanager(t, long); got != want {
		t.Errorf("hash of long labels is %x, want %x", got, want)
	}
	rapid.Check(t, func(rt *rapid.T) {
		m := drawLabelMap(rt, 6)
		if got, want := alert.NewLabels(m).ImportedHash(), hashByAlertmanager(t, m); got != want {
			rt.Fatalf("hash of %v is %x, want %x", m, got, want)
		}
	})
}

// hashByAlertmanager returns the hash from the stage that computes it for the notification log.
func hashByAlertmanager(t *testing.T, m map[string]string) model.AlertHash {
	t.Helper()
	ctx := notify.WithGroupKey(context.Background(), "key")
	ctx = notify.WithRepeatInterval(ctx, time.Hour)
	stage := notify.NewDedupStage(resolvedSender{}, emptyLog{}, &nflogpb.Receiver{})
	ctx, _, err := stage.Exec(ctx, nil, upstream.New(prommodel.Alert{Labels: labelSet(m)}, time.Time{}, false))
	if err != nil {
		t.Fatalf("DedupStage.Exec() failed: %v", err)
	}
	firing, ok := notify.FiringAlerts(ctx)
	if !ok || len(firing) != 1 {
		t.Fatalf("upstream has firing alerts %v, want one", firing)
	}
	return model.ImportedHash(firing[0])
}

type resolvedSender struct{}

func (resolvedSender) SendResolved() bool { return true }

type emptyLog struct{}

func (emptyLog) Log(*nflogpb.Receiver, string, []uint64, []uint64, []uint64, *nflog.Store, time.Duration) error {
	return nil
}

func (emptyLog) Query(...nflog.QueryParam) ([]*nflogpb.Entry, error) { return nil, nil }

func TestLabelsAreSortedAndFound(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawLabelMap(t, 6)
		ls := alert.NewLabels(m)
		if !maps.Equal(ls.Map(), m) {
			t.Fatalf("NewLabels(%v).Map() = %v, want the same map", m, ls.Map())
		}
		var names []string
		for n := range ls.All() {
			names = append(names, n)
		}
		if !slices.IsSorted(names) {
			t.Fatalf("names are not ascending: %q", names)
		}
		for n, v := range m {
			if got, ok := ls.Lookup(n); got != v || !ok {
				t.Fatalf("label %q is %q (%v), want %q", n, got, ok, v)
			}
		}
		if v, ok := ls.Lookup("absent"); ok || v != "" || ls.Get("absent") != "" {
			t.Fatalf("%s: Lookup(absent) = %q, %v and Get(absent) = %q; want no such label", ls, v, ok, ls.Get("absent"))
		}
		if got, want := ls.String(), labelSet(m).String(); got != want {
			t.Fatalf("string is %s, want %s", got, want)
		}
	})
}

func TestWith(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawLabelMap(t, 6)
		ls := alert.NewLabels(m)
		pairs := []string{"twice", "first", "twice", "second"}
		m["twice"] = "second"
		for n, v := range drawLabelMap(t, 6) {
			pairs, m[n] = append(pairs, n, v), v
		}
		if got, want := ls.With(pairs...), alert.NewLabels(m); got != want {
			t.Fatalf("%v.With(%q) = %v, want %v", ls, pairs, got, want)
		}
	})
}

func TestSelect(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.OneOf(someText, rapid.Just(""))
		m := rapid.MapOf(text, text).Draw(t, "labels")
		all, keep := alert.NewLabels(m), func(name string) bool { return len(name)%3 < 2 }
		maps.DeleteFunc(m, func(name, _ string) bool { return !keep(name) })
		got, want := all.Select(keep), alert.NewLabels(m)
		if got != want || got.Len() != len(m) || !maps.Equal(got.Map(), m) || all.HashSelected(keep) != want.Hash() {
			t.Fatalf("%s.Select() = %s, want %q", all, got, m)
		}
	})
}

func TestAnnotationsRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.MapOf(rapid.String(), rapid.OneOf(rapid.String(),
			rapid.Map(rapid.IntRange(0, 40000), func(n int) string { return strings.Repeat("v", n) }),
		)).Draw(t, "annotations")
		as := alert.NewAnnotations(m)
		if !maps.Equal(as.Map(), m) || as.Len() != len(m) {
			t.Fatalf("NewAnnotations(%v).Map() = %v, want the same map", m, as.Map())
		}
		var names []string
		for n, v := range as.All() {
			names = append(names, n)
			if as.Get(n) != v {
				t.Fatalf("annotation %q is %q, want %q", n, as.Get(n), v)
			}
		}
		if !slices.IsSorted(names) {
			t.Fatalf("names are not ascending: %q", names)
		}
		if !as.Equal(alert.NewAnnotations(maps.Clone(m))) {
			t.Fatalf("Equal() = false for annotations built from the same map")
		}
	})
}
