package model

import "time"

// Time is a time that is encoded in JSON in UTC, with millisecond precision. Tag optional fields
// with omitzero.
type Time struct{ time.Time }

// At converts t to a Time.
func At(t time.Time) Time { return Time{t} }

// MinTime returns the earlier of two times. The zero time is earlier than all others.
func MinTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// Sooner is like MinTime, but the zero time means never.
func Sooner(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// MaxTime returns the later of two times.
func MaxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// MillisOf returns t, rounded down to milliseconds.
func MillisOf(t time.Time) Millis { return Millis(t.UnixMilli()) }

// Time returns m in UTC. 0 gives the Unix epoch; use AtMillis where 0 means "not set".
func (m Millis) Time() time.Time { return time.UnixMilli(int64(m)).UTC() }

// AtMillis converts m to a Time. 0 becomes the zero Time.
func AtMillis(m Millis) Time {
	if m == 0 {
		return Time{}
	}
	return Time{time.UnixMilli(int64(m))}
}

// String formats t as in JSON.
func (t Time) String() string { return t.UTC().Format("2006-01-02T15:04:05.000Z") }

// MarshalJSON implements json.Marshaler.
func (t Time) MarshalJSON() ([]byte, error) { return []byte(`"` + t.String() + `"`), nil }

// Seconds is a duration that is encoded in JSON as a number of seconds.
type Seconds float64

// Duration converts s to a time.Duration.
func (s Seconds) Duration() time.Duration { return time.Duration(float64(s) * float64(time.Second)) }

// Millis is a point in time in milliseconds since the Unix epoch; 0 means
// "never" or "not set".
type Millis int64

// LeaseTTL is how long the holder of a claim may send after its last renewal. The leader waits twice as long
// before it grants the key to another node (I9).
const LeaseTTL = 5 * time.Second

// MaxClockSkew is how far apart two nodes' clocks may be, in milliseconds, before one counts as wrong.
const MaxClockSkew = 60_000

// IsAhead reports whether m is so far after now that one of them comes from a wrong clock.
func (m Millis) IsAhead(now Millis) bool { return m > now+MaxClockSkew }
