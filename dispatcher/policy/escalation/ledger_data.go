package escalation

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"tocsin/fsm/model"
)

// Keys of this package's values in an integration's data. All times are in Unix milliseconds.
const (
	// timerDatum is the start of the timer, or 0 if it was stopped. timerAsOfDatum is the tick at
	// which that was true.
	timerDatum     = "tocsin.timer"
	timerAsOfDatum = "tocsin.timer_as_of"
	// streakDatum is the time from which the levels count, and streakSeenDatum the tick at which that was true.
	streakDatum     = "tocsin.streak"
	streakSeenDatum = "tocsin.streak_seen"
	// streaksDatum holds the streaks, one per line in streakFormat: the alert, from and seen.
	streaksDatum = "tocsin.streaks"
	// escalatedDatum is when a stage was last notified while it was open.
	escalatedDatum = "tocsin.escalated"
	// onCallDatum is when a member of a rotation was first notified in the current shift.
	onCallDatum = "tocsin.on_call"
)

const (
	streakFormat = "%x %d %d\n"
	// maxRecordedStreaks keeps streaksDatum under 1 KiB.
	maxRecordedStreaks = 20
)

func isTimerDatum(d model.Datum) bool {
	return slices.Contains([]string{
		timerDatum, timerAsOfDatum, streakDatum, streakSeenDatum, streaksDatum, escalatedDatum, onCallDatum,
	}, d.Key)
}

func timeDatum(key string, at model.Millis) model.Datum {
	return model.Datum{Key: key, Kind: model.DatumInt, Int: int64(at)}
}

// withTime returns a copy of data in which key has the given time. The copy is not sorted.
func withTime(data model.Data, key string, at model.Millis) model.Data {
	return withDatum(data, timeDatum(key, at))
}

func withDatum(data model.Data, datum model.Datum) model.Data {
	return append(slices.DeleteFunc(slices.Clone(data), func(d model.Datum) bool { return d.Key == datum.Key }), datum)
}

// streaksAsDatum encodes the streaks that are closest to a level. Among equals, it prefers those seen last.
func streaksAsDatum(all streaks) model.Datum {
	alerts := slices.SortedFunc(maps.Keys(all), func(a, b model.AlertHash) int {
		return cmp.Or(cmp.Compare(all[a].from, all[b].from), cmp.Compare(all[b].seen, all[a].seen), cmp.Compare(a, b))
	})
	var text []byte
	for _, h := range alerts[:min(len(alerts), maxRecordedStreaks)] {
		text = fmt.Appendf(text, streakFormat, uint64(h), int64(all[h].from), int64(all[h].seen))
	}
	return model.Datum{Key: streaksDatum, Kind: model.DatumStr, Str: string(text)}
}

// streaksIn returns the streaks that data records.
func streaksIn(data model.Data) streaks {
	i := slices.IndexFunc(data, func(d model.Datum) bool { return d.Key == streaksDatum })
	if i < 0 {
		return nil
	}
	all := make(streaks)
	for line := range strings.Lines(data[i].Str) {
		var (
			h model.AlertHash
			s streak
		)
		if _, err := fmt.Sscanf(line, streakFormat, &h, &s.from, &s.seen); err == nil {
			all[h] = s
		}
	}
	return all
}

// timeIn returns the time under key, or otherwise if there is none.
func timeIn(data model.Data, key string, otherwise model.Millis) model.Millis {
	if i := slices.IndexFunc(data, func(d model.Datum) bool { return d.Key == key }); i >= 0 {
		return model.Millis(data[i].Int)
	}
	return otherwise
}

// WithTimerData returns data with its timer values replaced by those in from. They are left out if
// they don't fit, because the ledger would reject the settlement.
func WithTimerData(data, from model.Data) model.Data {
	if !slices.ContainsFunc(from, isTimerDatum) && !slices.ContainsFunc(data, isTimerDatum) {
		return data
	}
	others := slices.DeleteFunc(slices.Clone(data), isTimerDatum)
	all := slices.Concat(others, slices.DeleteFunc(slices.Clone(from), func(d model.Datum) bool { return !isTimerDatum(d) }))
	if all.Size() > model.MaxDataBytes {
		return others
	}
	slices.SortFunc(all, func(a, b model.Datum) int { return cmp.Compare(a.Key, b.Key) })
	return all
}

// recordedTimer returns the start of the timer according to the last notification in e, or 0, and
// the time at which that was true. If the receiver did not escalate at the time, the timer counts
// from the group's first notification.
func recordedTimer(e *model.Entry) (since, asOf model.Millis) {
	if len(e.Must) == 0 {
		return 0, 0
	}
	return timeIn(e.Data, timerDatum, min(cmp.Or(e.Opened, e.Stamp), e.Stamp)), timeIn(e.Data, timerAsOfDatum, e.Stamp)
}

// newerRecord returns the entry with the later record of the timer, or a if both are as old.
func newerRecord(a, b *model.Entry) model.Entry {
	_, asOfA := recordedTimer(a)
	if _, asOfB := recordedTimer(b); asOfB > asOfA {
		return *b
	}
	return *a
}

// firstFailure returns the time of the first attempt since the last delivery that failed or was
// abandoned, or 0.
func firstFailure(e *model.Entry) model.Millis {
	if len(e.Must) == 0 && e.Opened > e.Stamp {
		return e.Opened
	}
	return e.Failing
}

// escalatedAt returns when the stage of e was last notified as an escalation or a fallback. It
// returns 0 for a member who was notified only as first line. If e has no timer values, for example
// because they did not fit, its last message counts, so that the stage is not notified endlessly.
func escalatedAt(e *model.Entry) model.Millis {
	if timeIn(e.Data, onCallDatum, 0) != 0 {
		return timeIn(e.Data, escalatedDatum, 0)
	}
	return timeIn(e.Data, escalatedDatum, e.Stamp)
}

// notifiedInShift returns when the member of e was first notified in the shift that began at the
// given time, or 0.
func notifiedInShift(e *model.Entry, shiftStart model.Millis) model.Millis {
	if at := timeIn(e.Data, onCallDatum, e.Stamp); len(e.Must) > 0 && at >= shiftStart {
		return at
	}
	return 0
}

// WasEscalated reports whether the receiver of e was notified as an escalation or a fallback.
func WasEscalated(e *model.Entry) bool { return timeIn(e.Data, escalatedDatum, 0) != 0 }
