package alert_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"pgregory.net/rapid"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/match"
)

// plainAlert is an alert made of maps.
type plainAlert struct {
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	EndsAt      time.Time         `json:"endsAt"`
}

// storeModel is a store and its decoder, with a map of the alerts that they should contain.
type storeModel struct {
	store *alert.Store
	now   time.Time
	want  map[string]plainAlert
}

// someText generates strings that often repeat, and that cover both kinds of entry in Labels.
var someText = rapid.OneOf(
	rapid.SampledFrom([]string{"a", "b", `a":"b`, `\`, "ü", "a long line\n<&>", strings.Repeat("n", 255), strings.Repeat("n", 257)}),
	rapid.SampledFrom([]string{"a", "b"}),
	rapid.StringN(1, 20, -1),
)

func toJSON(v any) []byte {
	b, _ := json.Marshal(v) // maps of strings cannot fail
	return b
}

func (m *storeModel) Post(t *rapid.T) {
	m.now = m.now.Add(time.Second)
	p := plainAlert{
		Labels:      rapid.MapOfN(someText, someText, 1, 2).Draw(t, "labels"),
		Annotations: rapid.MapOfN(someText, someText, 0, 2).Draw(t, "annotations"),
		EndsAt:      m.now.Add(time.Duration(rapid.IntRange(0, 20).Draw(t, "seconds")) * time.Second),
	}
	b, err := alert.NewDecoder(alert.DecoderOptions{Stored: m.store}).Decode(toJSON([]plainAlert{p}), alert.Arrival{Now: m.now})
	if err != nil || b.Err() != nil {
		t.Fatal(err, b.Err())
	}
	m.store.Put(m.now, b.Alerts)
	m.want[string(toJSON(p.Labels))] = p
}

func (m *storeModel) Collect(*rapid.T) {
	m.store.GC(m.now)
	maps.DeleteFunc(m.want, func(_ string, p plainAlert) bool { return !p.EndsAt.After(m.now) })
}

func (m *storeModel) Copy(t *rapid.T) {
	to := alert.NewStore(alert.Options{})
	for r := range m.store.All() {
		a, err := alert.ReadWire(alert.AppendWire(nil, r.Load()))
		if err != nil {
			t.Fatal(err)
		}
		to.Merge(m.now, []alert.Alert{a})
	}
	m.store = to
}

func (m *storeModel) Search(t *rapid.T) {
	searchMatcher := &labels.Matcher{
		Type: rapid.SampledFrom([]labels.MatchType{labels.MatchEqual, labels.MatchNotEqual}).Draw(t, "type"),
		Name: someText.Draw(t, "name"), Value: rapid.OneOf(someText, rapid.Just("")).Draw(t, "value"),
	}
	want := maps.Clone(m.want)
	maps.DeleteFunc(want, func(_ string, p plainAlert) bool { return !searchMatcher.Matches(p.Labels[searchMatcher.Name]) })
	m.compare(t, match.NewFilter([]*labels.Matcher{searchMatcher}), want)
}

func (m *storeModel) Check(t *rapid.T) { m.compare(t, alert.Filter{}, m.want) }

func (m *storeModel) compare(t *rapid.T, f alert.Filter, want map[string]plainAlert) {
	got, n := map[string]plainAlert{}, 0
	for _, r := range sortedCandidates(t, m.store, f) {
		if a := r.Load(); f.Match(a.Labels) {
			p := plainAlert{Annotations: a.Annotations.Map(), EndsAt: alert.Time(a.EndsAt)}
			if err := json.Unmarshal(a.Labels.AppendJSON(nil), &p.Labels); err != nil || mustGetRecord(t, m.store, *a) != r {
				t.Fatalf("%s does not encode as valid JSON, or has two records: %v", a.Labels, err)
			}
			got[string(toJSON(a.Labels.Map()))], n = p, n+1
		}
	}
	if !reflect.DeepEqual(got, want) || n != len(want) || m.store.Len() != len(m.want) {
		t.Fatalf("listed %d of %d stored alerts: %v, want %v", n, m.store.Len(), got, want)
	}
}

// sortedCandidates returns the candidates, and checks that they are sorted by fingerprint.
func sortedCandidates(t rapid.TB, s *alert.Store, f alert.Filter) []*alert.Record {
	records := slices.Collect(s.Candidates(f))
	if !slices.IsSortedFunc(records, func(a, b *alert.Record) int { return alert.CompareFingerprint(a.Load(), b.Load()) }) {
		t.Fatal("the records are not in the order of their fingerprints")
	}
	return records
}

func storeAgainstMaps(t *rapid.T) {
	t.Repeat(rapid.StateMachineActions(&storeModel{alert.NewStore(alert.Options{}), base, map[string]plainAlert{}}))
}

func TestStoreAgainstMaps(t *testing.T) {
	t.Parallel()
	rapid.Check(t, storeAgainstMaps)
}

func FuzzStore(f *testing.F) {
	// rapid skips an input that ends before the last draw, so the fuzzer needs long seeds.
	for i := range byte(4) {
		seed := make([]byte, 32<<10)
		_, _ = rand.NewChaCha8([32]byte{i}).Read(seed) // never fails
		f.Add(seed)
	}
	f.Fuzz(rapid.MakeFuzz(storeAgainstMaps))
}

// Every body that differs from a typical one by one byte is decoded as in Alertmanager.
func TestSingleByteMutationsOfABody(t *testing.T) {
	t.Parallel()
	const typicalBody = `[{"annotations":{"s":"t"},"endsAt":"2026-03-01T12:04:00Z","generatorURL":"/g\u0026","labels":{"a":"0123456789","b":"\"ü"}}, {"annotations":{},"generatorURL":"/g\u0026","endsAt":"2026-03-01T12:04:00Z","labels":{"c":""}}]`
	for i := range len(typicalBody) {
		decodesAsAlertmanager(t, []byte(typicalBody[:i]))
		for _, c := range append(strings.Split("\"\\,:{}[] \n\x1f\x7f\xffx", ""), "") {
			decodesAsAlertmanager(t, []byte(typicalBody[:i]+c+typicalBody[i:]))
			decodesAsAlertmanager(t, []byte(typicalBody[:i]+c+typicalBody[i+1:]))
		}
	}
}

// The decoder caches only valid names.
func TestInvalidNameIsRejectedEveryTime(t *testing.T) {
	t.Parallel()
	d := alert.NewDecoder(alert.DecoderOptions{ValidName: func(name string) bool { return name == "a" }})
	b, err := d.Decode([]byte(`[{"labels":{"":"0"}},{"labels":{"a":"1"}},{"labels":{"b":"2"}},{"labels":{"b":"3"}},{"labels":{"a":"4"}}]`), arrival)
	if err != nil || len(b.Alerts) != 2 || len(b.Invalid) != 3 {
		t.Errorf("got %d valid alerts, invalid: %v, error: %v; want 2 valid and 3 invalid", len(b.Alerts), b.Invalid, err)
	}
}

// While the indexes grow and shrink, each alert is found by hash and by JSON until it is collected.
func TestIndexesGrowAndShrink(t *testing.T) {
	t.Parallel()
	s := alert.NewStore(alert.Options{})
	var all []alert.Alert
	for i := range 5000 {
		all = append(all, newAlert(fmt.Sprint(i), "", times{end: time.Duration(1 + i%3)}))
	}
	for chunk := range slices.Chunk(all, 1000) {
		sortedCandidates(t, s, alert.Filter{})
		s.Put(base, chunk)
	}
	for d := range time.Duration(4) {
		s.GC(base.Add(d))
		if n := len(sortedCandidates(t, s, alert.Filter{})); n != s.Len() {
			t.Fatalf("after %v, %d of %d alerts are listed", d, n, s.Len())
		}
		for _, a := range all {
			_, found := s.Get(a.Hash)
			if want := a.EndsAt > at(d); found != want {
				t.Fatalf("after %v, %s: Get found it = %v, want %v", d, a.Labels, found, want)
			}
		}
	}
}
