package cli

import (
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
)

// periodFlags holds the flags that set when a silence or an override starts and ends.
type periodFlags struct {
	start, end string
	// duration is zero if the flag has no default and is not set.
	duration time.Duration
	// noun names the object in messages.
	noun string
	con  *console
}

// register adds the flags, including --zone. defaultZone is as for registerZone.
func (times *periodFlags) register(cmd *cobra.Command, con *console, noun string, duration time.Duration, defaultZone string) {
	times.con = con
	times.noun = noun
	times.duration = duration
	con.registerZone(cmd, defaultZone)
	fs := cmd.Flags()
	fs.VarP(walltime.NewDurationFlag(&times.duration, time.Millisecond), "duration", "d",
		"Duration of the "+noun+", such as 1h30m or 2d, from now or from a future start.")
	fs.StringVar(&times.start, "start", "", "Start time of the "+noun+", such as "+timeForms+".")
	fs.StringVar(&times.end, "end", "", "End time of the "+noun+", in the format of --start. Overrides --duration.")
}

// apply updates startsAt and endsAt from the flags. If the period has already started, --duration
// and an --end without a date count from the current time, because users mean the remaining time. A
// period that is moved from or to the future keeps its length, unless the flags set another.
func (times *periodFlags) apply(startsAt, endsAt *time.Time, now time.Time) error {
	start, err := times.con.parseTime("--start", times.start, walltime.Start, now)
	if err != nil {
		return err
	}
	if !start.IsZero() {
		if dated := walltime.SuggestDate(times.start, start, *startsAt); dated != "" {
			return usageErrorf("the %s begins at %s, but --start %q means %s\nHint: add the date, as in --start %q",
				times.noun, times.con.formatLocal(*startsAt), times.start, times.con.formatLocal(start), dated)
		}
		if !endsAt.IsZero() && (startsAt.After(now) || start.After(now)) {
			*endsAt = start.Add(endsAt.Sub(*startsAt))
		}
		*startsAt = start
	}
	from := *startsAt
	if start.IsZero() && now.After(from) {
		from = now.UTC()
	}
	end, err := times.con.parseTime("--end", times.end, walltime.End, from)
	if err != nil {
		return err
	}
	switch {
	case !end.IsZero():
		*endsAt = end
	case times.duration != 0:
		*endsAt = from.Add(times.duration)
	}
	if !endsAt.After(*startsAt) {
		return usageErrorf("the %s would end at %s, before it begins at %s",
			times.noun, times.con.formatLocal(*endsAt), times.con.formatLocal(*startsAt))
	}
	return nil
}
