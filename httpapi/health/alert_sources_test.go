package health

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/httpapi/doctor"
)

func newAlert(t *testing.T, source string, pairs ...string) *alert.Alert {
	t.Helper()
	labels := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		labels[pairs[i]] = pairs[i+1]
	}
	return &alert.Alert{Labels: alert.NewLabels(labels), GeneratorURL: source}
}

func TestSources(t *testing.T) {
	s := NewSources()
	start := time.Unix(1_800_000_000, 0)
	for i := range 5 {
		s.Record(newAlert(t, "http://prom1:9090/graph?g0.expr=up", "alertname", "x"), start.Add(time.Duration(i)*time.Minute))
	}
	s.Record(newAlert(t, "https://user:secret@prom2.test/prometheus/graph", "alertname", "x"), start)
	s.Record(newAlert(t, "", "alertname", "x"), start)
	s.Record(&alert.Alert{}, start)
	s.Record(newAlert(t, "nonsense", "alertname", "x"), start)
	want := []doctor.Source{
		{Name: "", Posts: 3, First: start, Last: start},
		{Name: "prom1:9090", Posts: 5, First: start, Last: start.Add(4 * time.Minute)},
		{Name: "prom2.test", Posts: 1, First: start, Last: start},
	}
	if got := s.List(); !slices.Equal(got, want) {
		t.Errorf("List() = %+v, want %+v", got, want)
	}
	for i := range 2000 {
		s.Record(newAlert(t, fmt.Sprintf("http://p%d/", i), "alertname", "x"), start.Add(time.Hour+time.Duration(i)*time.Second))
	}
	if got := s.List(); len(got) > 512 || slices.ContainsFunc(got, func(x doctor.Source) bool { return x.Name == "prom2.test" }) {
		t.Errorf("List() has %d sources, want at most 512 and the oldest evicted", len(got))
	}
}

func BenchmarkRecord(b *testing.B) {
	s := NewSources()
	a := &alert.Alert{GeneratorURL: "http://prom1:9090/graph?g0.expr=up"}
	at := time.Now()
	b.ReportAllocs()
	for b.Loop() {
		s.Record(a, at)
	}
}
