package cli

import (
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"
)

// periodFlags holds the flags that set when a silence or an override starts and ends.
type periodFlags struct {
	start, end, duration string
	// noun names the object in messages.
	noun string
	// zone is the time zone of a start or an end in wallTimeLayout. It must be set if needsZone is true.
	zone *time.Location
}

// wallTimeLayout is the format of a rotation's start in tocsin.yml.
const wallTimeLayout = "2006-01-02 15:04"

// needsZone reports whether the start or the end is in wallTimeLayout.
func (times *periodFlags) needsZone() bool {
	_, startErr := time.Parse(wallTimeLayout, times.start)
	_, endErr := time.Parse(wallTimeLayout, times.end)
	return startErr == nil || endErr == nil
}

func (times *periodFlags) parse(flag, text string) (time.Time, error) {
	if _, err := time.Parse(wallTimeLayout, text); err == nil {
		return time.ParseInLocation(wallTimeLayout, text, times.zone)
	}
	t, err := parseTime(flag, text)
	if err != nil {
		return t, fmt.Errorf("%w or %q", err, wallTimeLayout)
	}
	return t, nil
}

func (times *periodFlags) register(cmd *cobra.Command, noun, duration string) {
	times.noun = noun
	fs := cmd.Flags()
	fs.StringVarP(&times.duration, "duration", "d", duration, "Duration of the "+noun+", such as 1h30m or 2d, from now or from a future start.")
	fs.StringVar(&times.start, "start", "", "Start time of the "+noun+`, such as "2006-01-02 15:04" or 2006-01-02T15:04:05Z.`)
	fs.StringVar(&times.end, "end", "", "End time of the "+noun+", in the format of --start. Overrides --duration.")
}

// apply updates startsAt and endsAt from the flags. If the period has already started, --duration
// counts from the current time, because users mean the remaining time.
func (times *periodFlags) apply(startsAt, endsAt *time.Time, now time.Time) error {
	start, err := times.parse("--start", times.start)
	if err != nil {
		return err
	}
	end, err := times.parse("--end", times.end)
	if err != nil {
		return err
	}
	if !start.IsZero() {
		*startsAt = start
	}
	switch {
	case !end.IsZero():
		*endsAt = end
	case times.duration != "":
		d, err := model.ParseDuration(times.duration)
		if err != nil || d <= 0 {
			return usageErrorf("--duration %q is not a duration such as 1h30m or 2d", times.duration)
		}
		from := *startsAt
		if start.IsZero() && now.After(from) {
			from = now.UTC()
		}
		*endsAt = from.Add(time.Duration(d))
	}
	if !endsAt.After(*startsAt) {
		return usageErrorf("the %s would end at %s, before it begins at %s", times.noun, formatTime(*endsAt), formatTime(*startsAt))
	}
	return nil
}
