package formats_test

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"testing"

	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/policy/escalation"
	"tocsin/fsm"
	"tocsin/fsm/backup"
	"tocsin/fsm/command"
	"tocsin/fsm/model"
)

// Some formats are embedded in the text or the number of another field, so the filler cannot produce them.

// sampleData returns the data of a ledger entry, with each key that Tocsin sets itself.
func sampleData(t *testing.T) model.Data {
	listed, err := model.NewAlertSet(1).MarshalBinary()
	check(t, err)
	at := model.MillisOf(sampleTime)
	var data model.Data
	for key, text := range map[string]string{
		"tocsin.later":         "ann@example.com bob@example.com",
		"tocsin.open.issues":   "OPS-7",
		"tocsin.open.keys":     "q7ccIVJ1/95VopJCewdtbXfejWy0PwZKYdkf+CesRtThAw", // db and web, for {{ .GroupLabels.team }}
		"tocsin.open.labels":   "critical db",
		"tocsin.open.listed":   base64.RawStdEncoding.EncodeToString(listed),
		"tocsin.open.projects": "DB,OPS",
		"tocsin.open.server":   "66eee7dc4df6c1ee",
		"tocsin.streaks":       fmt.Sprintf("1 %d %d\n", at, at+1),
	} {
		data = append(data, model.Datum{Key: key, Kind: model.DatumStr, Str: text})
	}
	for i, key := range strings.Fields("tocsin.escalated tocsin.on_call tocsin.streak tocsin.streak_seen tocsin.timer tocsin.timer_as_of") {
		data = append(data, model.Datum{Key: key, Kind: model.DatumInt, Int: int64(at) + int64(i)})
	}
	slices.SortFunc(data, func(a, b model.Datum) int { return strings.Compare(a.Key, b.Key) })
	return data.WithAddress(sampleFingerprint).WithLate(model.NewAlertSet(2)).WithTick(at)
}

// addEmbedded adds a ledger entry with sampleData, a note on an earlier run, and an override that keeps a shift.
func (l *sampleLog) addEmbedded() {
	q := l.claim("data", model.NewAlertSet(1, 2), nil)
	settlement := model.Settlement{Key: q.Key, Token: q.Token, Node: q.Node, Firing: q.Firing, Data: sampleData(l.t)}
	settlement.Delivery = filled[model.Delivery](&l.filler)
	settlement.Delivery.Resend = nil // so the command has version 1
	l.ok(command.Settle{Settlement: settlement})

	note := model.Note{ID: "earlier-run", At: l.now()}
	note.AddGroup("group", model.MillisOf(sampleTime))
	override := model.Override{ID: "kept-shift", At: 2, Until: model.MillisOf(sampleTime.AddDate(0, 0, 1))}
	for _, r := range []model.Record{note.Record(), override.Record()} {
		l.ok(command.PutRecord{Record: r.Kind, Name: r.Name, Body: r.Body})
	}
}

// addEmbedded describes what today's code reads from the samples of sampleLog.addEmbedded, and from the list of
// former nodes. The oldest formats lack these samples.
func (d *description) addEmbedded(t *testing.T, v *fsm.View) {
	t.Helper()
	if e, ok := v.Entry(sampleKey("data")); ok {
		d.add("address", e.Address())
		d.add("late alerts", e.Late())
		d.add("tick", e.Tick())
		d.add("unlisted alerts", notify.Unlisted(e.Data, e.Must))
		d.add("has pending recipients", notify.HasPendingRecipients(e.Data))
		d.add("was escalated", escalation.WasEscalated(e))
	}
	if r, ok := v.Record(model.RecordNote, "earlier-run"); ok {
		note, err := model.NoteOf(r)
		check(t, err)
		d.add("note's groups and run", []any{note.GroupIDs(), note.RunOf("group")})
	}
	if r, ok := v.Record(model.RecordOverride, "kept-shift"); ok {
		override, err := model.OverrideOf(r)
		check(t, err)
		d.add("override keeps a shift", override.KeepsShift())
	}
	addAll(d, "former node", backup.FormerNodes(v))
}

func TestEachDataKeyHasASample(t *testing.T) {
	data := sampleData(t)
	for _, line := range declarations(t) {
		name, key, _ := strings.Cut(line, " = ")
		isSampled := slices.ContainsFunc(data, func(d model.Datum) bool { return key == fmt.Sprintf("%q", d.Key) })
		if strings.HasSuffix(name, "Datum") && key != "" && !isSampled {
			t.Errorf("%s has no sample: add one to sampleData", line)
		}
	}
}
