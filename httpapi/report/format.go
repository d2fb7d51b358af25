package report

import (
	"fmt"
	"strings"
	"time"

	"tocsin/dispatcher/text/wording"
)

// Length formats d like wording.Roughly, but keeps the minutes of up to six hours.
func Length(d time.Duration) string {
	if minutes := int(d.Round(time.Minute).Minutes()); minutes >= 90 && minutes < 6*60 && minutes%60 != 0 {
		return fmt.Sprintf("%d h %d min", minutes/60, minutes%60)
	}
	return wording.Roughly(d)
}

// Clock formats t in the summary's time zone. It leaves out the day if that is today and the period
// has at most 24 hours.
func (s *Summary) Clock(t time.Time) string {
	t = t.In(s.Now.Location())
	if t.YearDay() == s.Now.YearDay() && t.Year() == s.Now.Year() && s.Until.Sub(s.Since) <= 24*time.Hour {
		return t.Format("15:04")
	}
	return DayClock(t, s.Now)
}

// DayClock formats t in the location of now, with a weekday if that is unambiguous and otherwise with
// a date.
func DayClock(t, now time.Time) string {
	t = t.In(now.Location())
	if now.Sub(t).Abs() < 6*24*time.Hour {
		return t.Format("Mon 15:04")
	}
	return t.Format("Jan 2 15:04")
}

// list joins the first few names.
func list(names []string) string { return listUpTo(names, 3) }

func listUpTo(names []string, maxNames int) string {
	if len(names) > maxNames {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
	}
	return strings.Join(names, ", ")
}

// sentence ends text with a period, unless it already has an end mark.
func sentence(text string) string {
	if text == "" || strings.ContainsAny(text[len(text)-1:], ".!?") {
		return text
	}
	return text + "."
}
