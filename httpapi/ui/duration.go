package ui

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"
)

// silenceEnd returns the end time that a silence form specifies. A time of day is read in the
// browser's time zone: app.js sets the parameter "zone" to the offset from UTC, in minutes.
func silenceEnd(q url.Values, now time.Time) (time.Time, error) {
	minutes, err := strconv.Atoi(q.Get("zone"))
	if err != nil || minutes < -14*60 || minutes > 14*60 {
		minutes = 0
	}
	return parseUntil(lengthText(q), now.In(time.FixedZone("", minutes*60)))
}

// lengthText returns the selected or typed length of a silence.
func lengthText(q url.Values) string {
	if text := q.Get("for"); text != "other" && text != "" {
		return text
	}
	return q.Get("until")
}

// parseUntil parses a duration such as "2h" or "3d", or a time such as "09:00" or "Fri 18:00". A
// duration is added to the current time, and a time means its next occurrence.
func parseUntil(text string, now time.Time) (time.Time, error) {
	text = strings.TrimSpace(text)
	if d, err := parseDuration(text); err == nil && d > 0 {
		return now.Add(d), nil
	}
	day, clock, found := strings.Cut(text, " ")
	if !found {
		day, clock = "", text
	}
	at, err := time.Parse("15:04", strings.TrimSpace(clock))
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: enter a duration such as 2h or 3d, or a time such as 18:00 or Fri 18:00", errForm)
	}
	for i := range 8 {
		end := time.Date(now.Year(), now.Month(), now.Day()+i, at.Hour(), at.Minute(), 0, 0, now.Location())
		if end.After(now) && (day == "" || len(day) >= 2 && strings.HasPrefix(strings.ToLower(end.Weekday().String()), strings.ToLower(day))) {
			return end, nil
		}
	}
	return time.Time{}, fmt.Errorf("%w: %q is not a day of the week", errForm, day)
}

// parseDuration parses a duration in the configuration's syntax, such as 1h30m or 2d.
func parseDuration(text string) (time.Duration, error) {
	d, err := prommodel.ParseDuration(strings.ReplaceAll(text, " ", ""))
	if err != nil {
		return 0, fmt.Errorf("%w: %w", errForm, err)
	}
	return time.Duration(d), nil
}
