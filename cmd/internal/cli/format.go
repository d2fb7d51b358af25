package cli

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
)

// instant is a time.Time or a model.Time.
type instant interface {
	IsZero() bool
	UTC() time.Time
}

// formatTime formats t in UTC, or returns "-" if t is zero.
func formatTime(t instant) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format(timeLayout)
}

const timeLayout = walltime.PrintedLayout

// formatLocal is like formatTime, but uses the console's time zone.
func (con *console) formatLocal(t instant) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().In(con.zone()).Format(timeLayout)
}

// formatWithWeekday is like formatLocal, for a confirmation: a wrong day is easier to see than a wrong date.
func (con *console) formatWithWeekday(t instant) string {
	return t.UTC().In(con.zone()).Format("Mon " + timeLayout)
}

// formatUntil confirms the end and the length of a period.
func (con *console) formatUntil(start, end instant) string {
	return "until " + con.formatWithWeekday(end) + " (" + walltime.FormatLength(end.UTC().Sub(start.UTC())) + ")"
}

// formatTime formats t relative to now, or as an absolute time if --utc is set.
func (con *console) formatTime(t instant) string {
	if con.utc || t.IsZero() {
		return formatTime(t)
	}
	return con.formatRelative(t)
}

// formatRelative formats t as "in 5m" or "5m ago".
func (con *console) formatRelative(t instant) string {
	remaining := t.UTC().Sub(con.now())
	if remaining > 0 {
		return "in " + formatDuration(remaining)
	}
	return formatDuration(-remaining) + " ago"
}

// formatDuration formats d in a single unit, such as "45s" or "3h".
func formatDuration(d time.Duration) string {
	return compactUnits.Replace(wording.Roughly(d))
}

var compactUnits = strings.NewReplacer(" min", "m", " ", "")

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}

func orDash(s string) string { return cmp.Or(s, "-") }

func numberOrDash(n uint64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatUint(n, 10)
}
