package alert

import "time"

// Zone is the offset from UTC, in minutes, with which a source wrote a time, or a node filled it in. It
// changes only how that time is printed, so it takes no part in comparisons or in [Alert.Checksum].
type Zone int16

// maxZone is the largest offset that RFC 3339 allows. A time beyond it cannot be written as JSON.
const maxZone = 24*60 - 1

// ZoneOf returns the zone of t, or UTC if that is invalid.
func ZoneOf(t time.Time) Zone {
	_, seconds := t.Zone()
	if z := Zone(seconds / 60); z.isValid() {
		return z
	}
	return 0
}

func (z Zone) isValid() bool { return -maxZone <= z && z <= maxZone }

// At is like Time, in the zone. As with time.Parse, the offset of this machine's zone gets that zone's name.
func (z Zone) At(ns int64) time.Time {
	t := Time(ns)
	if z == 0 || ns == 0 {
		return t
	}
	if local := time.Unix(0, ns); ZoneOf(local) == z {
		return local
	}
	return t.In(time.FixedZone("", int(z)*60))
}

// StartTime returns StartsAt in the zone of its source.
func (a *Alert) StartTime() time.Time { return a.StartZone.At(a.StartsAt) }

// EndTime returns EndsAt in the zone of its source.
func (a *Alert) EndTime() time.Time { return a.EndZone.At(a.EndsAt) }
