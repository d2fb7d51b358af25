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
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// ruleFlags are the rule of a new silence, as the command line says it. The node checks it.
type ruleFlags struct {
	every, rrule, zone string
	untilResolved      bool
}

func (f *ruleFlags) register(fs *pflag.FlagSet, duration *string) {
	fs.StringVar(&f.every, "every", "", `Repeat it: "tue 22:00", "mon-fri 02:30", "sat,sun 06:00" or "day 03:00".`)
	fs.StringVar(&f.rrule, "rrule", "", `Repeat it by a rule of RFC 5545, such as "FREQ=MONTHLY;BYDAY=2TU;BYHOUR=22".`)
	fs.StringVar(duration, "for", *duration, "How long each window lasts. The same as --duration.")
	fs.StringVar(&f.zone, "zone", "", "The time zone of --every or --rrule, such as Europe/Berlin. Without this it is UTC.")
	fs.BoolVar(&f.untilResolved, "until-resolved", false, "Expire it when nothing that it matches has fired for 10m, or else after 7d or --duration.")
}

// addRule turns the flags of a rule into annotations and a duration.
func (n *addition) addRule(fs *pflag.FlagSet) error {
	f := &n.rule
	repeat := cmp.Or(f.every, f.rrule)
	switch {
	case f.every != "" && f.rrule != "", repeat != "" && f.untilResolved:
		return usagef("give only one of --every, --rrule and --until-resolved")
	case repeat == "" && f.zone != "":
		return usagef("--zone needs --every or --rrule")
	case repeat != "" && n.end != "":
		return usagef("--end does not fit a silence that repeats: give --for, and for a last day UNTIL in --rrule")
	case f.rrule != "" && n.start == "" && !strings.Contains(strings.ToUpper(f.rrule), "BYHOUR="):
		return usagef("--rrule needs a time of day: add ;BYHOUR=22 to it, or give --start")
	case repeat != "":
		n.annotations = append(n.annotations, model.SilenceRepeat+"="+repeat, model.SilenceZone+"="+cmp.Or(f.zone, "UTC"))
	case f.untilResolved:
		n.annotations = append(n.annotations, model.SilenceUntil+"="+model.UntilResolved)
		if !fs.Changed("duration") && !fs.Changed("for") {
			n.duration = silence.MaxUntilResolved.String()
		}
	}
	return nil
}

// ruled is as much of a silence as reading its rule needs.
func ruled(s *client.Silence) *model.Silence {
	out := &model.Silence{StartsAt: model.MillisOf(s.StartsAt), EndsAt: model.MillisOf(s.EndsAt), UpdatedAt: model.MillisOf(s.UpdatedAt)}
	for name, value := range s.Annotations {
		out.Annotations = append(out.Annotations, model.Pair{Name: name, Value: value})
	}
	return out
}

// commentWithRule is the comment of a silence in a list.
func commentWithRule(s *client.Silence) string {
	if rule := silence.RuleText(ruled(s)); rule != "" {
		return strings.TrimSpace(s.Comment) + " (" + rule + ")"
	}
	return strings.TrimSpace(s.Comment)
}

// window is a row of `silence next`.
type window struct {
	ID       string    `json:"id"`
	StartsAt time.Time `json:"startsAt"`
	EndsAt   time.Time `json:"endsAt"`
	Matchers string    `json:"matchers"`
	Comment  string    `json:"comment"`
}

const maxWindows = 100

func newSilenceNext(r *remote) *cobra.Command {
	var each int
	cmd := &cobra.Command{
		Use:   "next [MATCHER...]",
		Short: "List the next windows of silences that repeat or start later",
		Long: "List the next windows of silences that repeat or start later, in local time. MATCHER\n" +
			"selects silences that contain exactly this matcher.\n\n" + matcherForms,
		RunE: func(cmd *cobra.Command, args []string) error {
			if each < 1 || each > maxWindows {
				return usagef("--count must be from 1 to %d, not %d", maxWindows, each)
			}
			if _, err := parseMatchers(args); err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.Silences(ctx, withAlertname(args))
				if err != nil {
					return err
				}
				rows := r.windowsOf(all, each)
				return r.list(rows, func(t *table) { r.windowRows(t, rows) })
			})
		},
	}
	cmd.Flags().IntVarP(&each, "count", "n", 3, "How many windows of each silence.")
	return cmd
}

func (con *console) windowsOf(all []client.Silence, each int) []window {
	rows, now := []window{}, con.now()
	for _, s := range all {
		next, err := silence.NextWindows(ruled(&s), now, each)
		if err != nil {
			fmt.Fprintf(con.Err, "Warning: silence %s: %v\n", s.ID, err)
		}
		if s.StartsAt.After(now) || ruled(&s).Repeats() && s.EndsAt.After(now) {
			next = slices.Insert(next, 0, silence.Window{Start: s.StartsAt, End: s.EndsAt})
		}
		for _, w := range next[:min(len(next), each)] {
			rows = append(rows, window{s.ID, w.Start.UTC(), w.End.UTC(), matcherText(s.Matchers), strings.TrimSpace(s.Comment)})
		}
	}
	slices.SortStableFunc(rows, func(a, b window) int { return a.StartsAt.Compare(b.StartsAt) })
	return rows
}

func (con *console) windowRows(t *table, rows []window) {
	zone := time.Local
	if con.utc {
		zone = time.UTC
	}
	t.row("ID", "STARTS", "ENDS", "MATCHERS", "COMMENT")
	for _, w := range rows {
		t.row(con.shortID(w.ID), w.StartsAt.In(zone).Format("Mon 2006-01-02 15:04 MST"), w.EndsAt.In(zone).Format("Jan 2 15:04"), w.Matchers, w.Comment)
	}
}

func newSilenceSkip(r *remote) *cobra.Command {
	return r.namesSilences(&cobra.Command{
		Use:   "skip ID...",
		Short: "Leave out one window of silences that repeat",
		Long:  "End the active window, or leave out the next one. Later windows stay.\n\n" + silenceForms,
		RunE: func(cmd *cobra.Command, names []string) error {
			return r.changeSilences(cmd, names, func(ctx context.Context, c *client.Client, s *client.Silence) error {
				next, err := silence.Skip(*ruled(s), r.now())
				if err != nil {
					return err
				}
				s.StartsAt, s.EndsAt = model.AtMillis(next.StartsAt).Time, model.AtMillis(next.EndsAt).Time
				if err := r.putSilence(ctx, c, s); err != nil {
					return err
				}
				fmt.Fprintln(r.Err, r.activeText(s))
				return nil
			})
		},
	})
}
