package alert_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/go-openapi/strfmt"
	upstream "github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/api/v2/models"
	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
)

// FuzzDecode compares the decoder with Alertmanager's pipeline: encoding/json, schema validation,
// defaults and Validate. Unlike in Alertmanager, each alert is validated separately, after
// repairing its URL and start time.
func FuzzDecode(f *testing.F) {
	for _, body := range []string{
		`[{"labels":{"a":"1"},"endsAt":"2026-03-01T12:04:00.000Z"},{"labels":{"a":"2"},"endsAt":"2026-03-01T23:59:59.999Z"}]`,
		`[{"labels":{"alertname":"x","a":"","b":"\ud83d\ude00"},"annotations":{"s":"t"},"startsAt":"2026-03-01T11:00:00Z"}]`,
		`[{"labels":{"a":"b"},"LABELS":{"c":"d","a":"e"},"labels":{"ſ":"\ud800"}},{"labels":null,"endsAt":"2026-03-01"}]`,
		`[{"endsAt":"2026-03-01T11:00:00.5+02:00","startsAt":"","generatorURL":"http://x#y","labels":{"":""}}] x`,
		`[{"labels":{"a":"b"},"generatorURL":"x"},{"annotations":{"a":null,"":"x"},"labels":{"a":"\u0000"}}]`,
		"[{\"labels\":{\"a\xff\":\"\xc3\x28\"}}]", `null`, `[null]`, `{}`, ``, `[1,`, `[{"labels":{"a":1}}]`, `[{"generatorURL":null}]`,
	} {
		f.Add([]byte(body))
	}
	f.Fuzz(decodesAsAlertmanager)
}

func decodesAsAlertmanager(t *testing.T, body []byte) {
	s := alert.NewStore(alert.Options{})
	d := alert.NewDecoder(alert.DecoderOptions{Stored: s})
	got, err := d.Decode(body, arrival)
	want := decodeByAlertmanager(body)
	if code := codeOf(t, err); code != want.code {
		t.Fatalf("Decode(%q): code = %d (%v), want %d (%v)", body, code, err, want.code, want.bodyErr)
	}
	want.compare(t, got)
	// Decoding again, with the labels in the store, gives the same result.
	s.Put(base, slices.Clone(got.Alerts))
	again, _ := d.Decode(body, arrival)
	want.compare(t, again)
	// The result is also the same if every lookup in the store returns a similar but wrong alert.
	similar := alert.FromLabels(alert.NewLabels(map[string]string{"a": "0123456789", "b": `"ü`}))
	similar.Annotations = alert.NewAnnotations(map[string]string{"s": "t"})
	withCollision, _ := alert.NewDecoder(alert.DecoderOptions{Stored: collidingFinder{alert.NewRecord(similar)}}).Decode(body, arrival)
	want.compare(t, withCollision)
}

func codeOf(t *testing.T, err error) alert.Code {
	var bodyErr *alert.BodyError
	if err != nil && !errors.As(err, &bodyErr) {
		t.Fatalf("error is not a BodyError: %v", err)
	}
	if bodyErr == nil {
		return 0
	}
	return bodyErr.Code
}

// upstreamResult is Alertmanager's result for a body.
type upstreamResult struct {
	code    alert.Code
	bodyErr error
	alerts  []*upstream.Alert
	invalid []error
}

func decodeByAlertmanager(body []byte) upstreamResult {
	var elements []json.RawMessage
	err := json.NewDecoder(bytes.NewReader(body)).Decode(&elements)
	switch {
	case errors.Is(err, io.EOF):
		return upstreamResult{code: alert.CodeRequired, bodyErr: err}
	case err != nil:
		return upstreamResult{code: alert.CodeParse, bodyErr: err}
	}
	var x upstreamResult
	for _, raw := range elements {
		var fields struct {
			Labels, Annotations models.LabelSet
			StartsAt, EndsAt    strfmt.DateTime
			GeneratorURL        any
		}
		if json.Unmarshal(raw, &fields) != nil || fields.Labels == nil {
			x.invalid = append(x.invalid, errSchema)
			continue
		}
		link, _ := fields.GeneratorURL.(string)
		p := &models.PostableAlert{Annotations: fields.Annotations, StartsAt: fields.StartsAt, EndsAt: fields.EndsAt}
		p.Labels, p.GeneratorURL = fields.Labels, strfmt.URI(link)
		if p.Validate(strfmt.Default) != nil {
			p.GeneratorURL = ""
		}
		a := convert(p)
		if err := a.Validate(); err != nil {
			x.invalid = append(x.invalid, err)
			continue
		}
		x.alerts = append(x.alerts, a)
	}
	return x
}

var errSchema = errors.New("violates the schema")

func convert(p *models.PostableAlert) *upstream.Alert {
	a := upstream.New(prommodel.Alert{Labels: labelSet(p.Labels), Annotations: labelSet(p.Annotations)}, base, false)
	a.StartsAt, a.EndsAt = representable(p.StartsAt), representable(p.EndsAt)
	a.GeneratorURL = string(p.GeneratorURL)
	if a.StartsAt.IsZero() {
		a.StartsAt = a.EndsAt
	}
	if a.StartsAt.IsZero() {
		a.StartsAt = base
	}
	if a.EndsAt.IsZero() {
		a.Timeout, a.EndsAt = true, base.Add(5*time.Minute)
	}
	if startAfterEnd := a.StartsAt.Sub(a.EndsAt); startAfterEnd > 0 && (startAfterEnd <= time.Minute || base.Sub(a.StartsAt) <= time.Minute) {
		a.StartsAt = slices.MinFunc([]time.Time{a.EndsAt, base}, time.Time.Compare)
	}
	for n, v := range a.Labels {
		if v == "" {
			delete(a.Labels, n)
		}
	}
	return upstream.New(a.Alert, a.UpdatedAt, a.Timeout) // New computes the fingerprint
}

// representable clamps a time to the range of an Alert. The epoch becomes the zero time.
func representable(d strfmt.DateTime) time.Time { return alert.Time(alert.Nanos(time.Time(d))) }

func (x upstreamResult) compare(t *testing.T, got alert.Batch) {
	t.Helper()
	if len(got.Alerts) != len(x.alerts) || got.Rejected() != len(x.invalid) {
		t.Fatalf("%d alerts and %v invalid, want %d and %v", len(got.Alerts), got.Invalid, len(x.alerts), x.invalid)
	}
	for i := range x.alerts {
		g, w := got.Alerts[i].ToUpstream(), x.alerts[i]
		if !g.Labels.Equal(w.Labels) || !g.Annotations.Equal(w.Annotations) || !g.StartsAt.Equal(w.StartsAt) ||
			!g.EndsAt.Equal(w.EndsAt) || !g.UpdatedAt.Equal(w.UpdatedAt) || g.Timeout != w.Timeout || g.GeneratorURL != w.GeneratorURL {
			t.Fatalf("alert %d is\n%#v, want\n%#v", i, g, w)
		}
		// Equal labels must have equal text, however the body encoded them.
		if a := got.Alerts[i]; a.Labels != alert.NewLabels(a.Labels.Map()) || !a.Annotations.Equal(alert.NewAnnotations(a.Annotations.Map())) {
			t.Fatalf("alert %d differs from the alert rebuilt from its label and annotation maps: %#v", i, a)
		}
		if prommodel.Fingerprint(got.Alerts[i].Fingerprint) != w.Fingerprint() || got.Alerts[i].Hash != got.Alerts[i].Labels.Hash() {
			t.Fatalf("alert %d has fingerprint %x and hash %x, want those of its labels", i, got.Alerts[i].Fingerprint, got.Alerts[i].Hash)
		}
	}
	for i := range got.Invalid {
		if _, schema := errors.AsType[*alert.BodyError](got.Invalid[i]); schema && errors.Is(x.invalid[i], errSchema) {
			continue
		}
		// If several names are invalid, Alertmanager reports an arbitrary one.
		if g, w := got.Invalid[i].Error(), x.invalid[i].Error(); g != w && !bothInvalidName(g, w) {
			t.Fatalf("invalid %d: %q, want %q", i, g, w)
		}
	}
}

// bothInvalidName reports whether both messages are about an invalid label name, or both about an
// invalid annotation name.
func bothInvalidName(a, b string) bool {
	for _, prefix := range []string{"invalid label set: invalid name ", "invalid annotations: invalid name "} {
		if len(a) > len(prefix) && len(b) > len(prefix) && a[:len(prefix)] == prefix && b[:len(prefix)] == prefix {
			return true
		}
	}
	return false
}
