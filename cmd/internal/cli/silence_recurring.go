package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// ruleFlags holds the flags that make a silence recur or last until its alerts resolve. The node
// validates the rule.
type ruleFlags struct {
	every, rrule  string
	untilResolved bool
}

func (f *ruleFlags) register(fs *pflag.FlagSet) {
	fs.StringVar(&f.every, "every", "", `Weekly or daily schedule, such as "tue 22:00", "mon-fri 02:30", "sat,sun 06:00" or "day 03:00".`)
	fs.StringVar(&f.rrule, "rrule", "", `Schedule as an RFC 5545 rule, such as "FREQ=MONTHLY;BYDAY=2TU;BYHOUR=22".`)
	fs.Var(fs.Lookup("duration").Value, "for", "Length of each window. Alias for --duration.")
	fs.BoolVar(&f.untilResolved, "until-resolved", false,
		"Expire the silence once no matching alert has fired for 10m, and after 7d or --duration at the latest.")
}

// applyRule translates the rule flags into the silence's annotations and duration, because the API
// stores a rule as annotations.
func (flags *silenceAddFlags) applyRule(fs *pflag.FlagSet, zone *time.Location) error {
	f := &flags.rule
	repeat := cmp.Or(walltime.With24HourClock(f.every), f.rrule)
	switch {
	case f.every != "" && f.rrule != "", repeat != "" && f.untilResolved:
		return usageErrorf("specify only one of --every, --rrule and --until-resolved")
	case repeat != "" && flags.times.end != "":
		return usageErrorf("--end is not valid for a recurring silence\n" +
			"Hint: use --for for the length of a window, and UNTIL in --rrule for the last day")
	case f.rrule != "" && flags.times.start == "" && !strings.Contains(strings.ToUpper(f.rrule), "BYHOUR="):
		return usageErrorf("--rrule requires a time of day\nHint: append ;BYHOUR=22, or pass --start")
	case repeat != "":
		flags.annotations = append(flags.annotations, model.SilenceRepeat+"="+repeat, model.SilenceZone+"="+zone.String())
	case f.untilResolved:
		flags.annotations = append(flags.annotations, model.SilenceUntil+"="+model.UntilResolved)
		if !fs.Changed("duration") && !fs.Changed("for") {
			flags.times.duration = silence.MaxUntilResolved
		}
	}
	return nil
}

// commentWithRule returns the comment of s, followed by its rule and its key if it has them.
func commentWithRule(s *client.Silence) string {
	text := strings.TrimSpace(s.Comment)
	if rule := silence.RuleText(s.Model()); rule != "" {
		text += " (" + rule + ")"
	}
	if key := s.Annotations[model.SilenceKey]; key != "" {
		text += " (key " + key + ")"
	}
	return text
}

// silenceWindow is one entry in the output of `silence next`.
type silenceWindow struct {
	ID       string    `json:"id"`
	StartsAt time.Time `json:"startsAt"`
	EndsAt   time.Time `json:"endsAt"`
	Matchers string    `json:"matchers"`
	Comment  string    `json:"comment"`
}

const maxWindows = 100

func newSilenceNextCmd(r *remote) *cobra.Command {
	var perSilence int
	cmd := &cobra.Command{
		Use:   "next [MATCHER...]",
		Short: "List the upcoming windows of recurring and pending silences",
		Long: "List the upcoming windows of recurring and pending silences, in local time. MATCHER\n" +
			"selects silences that contain exactly this matcher.\n\n" + matcherHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if perSilence < 1 || perSilence > maxWindows {
				return usageErrorf("--count must be from 1 to %d, not %d", maxWindows, perSilence)
			}
			_, filter, err := r.con.parseMatchers(args)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.Silences(ctx, filter)
				if err != nil {
					return err
				}
				rows := r.con.upcomingWindows(all, perSilence)
				return r.con.printTruncated(rows, func(t *table) { r.con.writeWindowRows(t, rows) })
			})
		},
	}
	cmd.Flags().IntVarP(&perSilence, "count", "n", 3, "Number of windows per silence.")
	r.con.registerZone(cmd, machineZone)
	return cmd
}

func (con *console) upcomingWindows(all []client.Silence, perSilence int) []silenceWindow {
	rows, now := []silenceWindow{}, con.now()
	for _, s := range all {
		next, err := silence.NextWindows(s.Model(), now, perSilence)
		if err != nil {
			fmt.Fprintf(con.stderr, "Warning: silence %s: %v\n", s.ID, err)
		}
		if s.StartsAt.After(now) || s.Model().Repeats() && s.EndsAt.After(now) {
			next = slices.Insert(next, 0, silence.Window{Start: s.StartsAt, End: s.EndsAt})
		}
		for _, w := range next[:min(len(next), perSilence)] {
			rows = append(rows, silenceWindow{s.ID, w.Start.UTC(), w.End.UTC(), formatMatchers(s.Matchers), strings.TrimSpace(s.Comment)})
		}
	}
	slices.SortStableFunc(rows, func(a, b silenceWindow) int { return a.StartsAt.Compare(b.StartsAt) })
	return rows
}

func (con *console) writeWindowRows(t *table, rows []silenceWindow) {
	zone := con.zone()
	t.row("ID", "STARTS", "ENDS", "MATCHERS", "COMMENT")
	for _, w := range rows {
		t.row(con.shortID(w.ID), w.StartsAt.In(zone).Format("Mon 2006-01-02 15:04 MST"),
			w.EndsAt.In(zone).Format("Jan 2 15:04"), w.Matchers, w.Comment)
	}
}

func newSilenceSkipCmd(r *remote) *cobra.Command {
	return r.withSilenceArgs(&cobra.Command{
		Use:   "skip ID...",
		Short: "Skip one window of recurring silences",
		Long: "End the active window, or skip the next one. Later windows are not affected. Matchers\nselect only recurring silences.\n\n" +
			silenceArgsHelp,
		RunE: func(cmd *cobra.Command, selectors []string) error {
			skip := func(s *client.Silence) error {
				next, err := silence.Skip(*s.Model(), r.con.now())
				if err != nil {
					return err
				}
				s.StartsAt, s.EndsAt = model.AtMillis(next.StartsAt).Time, model.AtMillis(next.EndsAt).Time
				return nil
			}
			return r.changeSilences(cmd, selectors, silenceChange{recurringOnly: true, write: r.rescheduleSilence, edit: skip})
		},
	})
}
