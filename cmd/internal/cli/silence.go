package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/silence"
	"tocsin/httpapi/client"
)

func newSilenceCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("silence", "List, add, update and expire silences"), s)
	cmd.AddCommand(newSilenceAddCmd(r), newSilenceQueryCmd(r), newSilenceUpdateCmd(r), newSilenceExtendCmd(r), newSilenceExpireCmd(r), newSilenceImportCmd(r),
		newSilenceNextCmd(r), newSilenceSkipCmd(r))
	return cmd
}

// silenceTimeFlags holds the flags that set when a silence starts and ends.
type silenceTimeFlags struct{ start, end, duration string }

func (times *silenceTimeFlags) register(cmd *cobra.Command, duration string) {
	fs := cmd.Flags()
	fs.StringVarP(&times.duration, "duration", "d", duration, "Duration of the silence, such as 1h30m or 2d, from now or from a future start.")
	fs.StringVar(&times.start, "start", "", "Start time of the silence, such as 2006-01-02T15:04:05Z.")
	fs.StringVar(&times.end, "end", "", "End time of the silence, such as 2006-01-02T15:04:05Z. Overrides --duration.")
}

// apply sets the start and end of s from the flags. If the silence has already started, --duration
// counts from the current time, because users mean the remaining time.
func (times *silenceTimeFlags) apply(s *client.Silence, now time.Time) error {
	start, err := parseTime("--start", times.start)
	if err != nil {
		return err
	}
	end, err := parseTime("--end", times.end)
	if err != nil {
		return err
	}
	if !start.IsZero() {
		s.StartsAt = start
	}
	switch {
	case !end.IsZero():
		s.EndsAt = end
	case times.duration != "":
		d, err := model.ParseDuration(times.duration)
		if err != nil || d <= 0 {
			return usageErrorf("--duration %q is not a duration such as 1h30m or 2d", times.duration)
		}
		from := s.StartsAt
		if start.IsZero() && now.After(from) {
			from = now.UTC()
		}
		s.EndsAt = from.Add(time.Duration(d))
	}
	if !s.EndsAt.After(s.StartsAt) {
		return usageErrorf("the silence would end at %s, before it begins at %s", formatTime(s.EndsAt), formatTime(s.StartsAt))
	}
	return nil
}

// putSilence stores s and prints its ID. It then replaces s with the stored silence, whose times
// can differ from the requested ones. For example, a recurring silence is moved to its first
// window, and a silence created without a quorum lasts at most an hour.
func (r *remote) putSilence(ctx context.Context, c *client.Client, s *client.Silence) error {
	id, err := c.PutSilence(ctx, *s)
	if err != nil {
		return err
	}
	if stored, err := c.Silence(ctx, id); err == nil { // the silence is stored even if this fails
		*s = stored
	}
	return r.con.print(map[string]string{"silenceID": id}, func(t *table) { t.row(id) })
}

// formatActivePeriod describes when s is active.
func (con *console) formatActivePeriod(s *client.Silence) string {
	text := "Active until " + formatTime(s.EndsAt) + " (" + con.formatRelative(s.EndsAt) + ")"
	if s.StartsAt.After(con.now()) {
		text = "Active from " + formatTime(s.StartsAt) + " until " + formatTime(s.EndsAt)
	}
	switch rule := toModelSilence(s); {
	case silence.IsUntilResolved(rule):
		text += ", or until resolved"
	case rule.Repeats():
		text += ", then " + silence.RuleText(rule)
	}
	return text
}

// silenceArgsHelp is appended to the help of commands that select silences.
const silenceArgsHelp = `Select a silence by its ID, or by a prefix that is unique among pending and active
silences. Matchers select all silences that contain them, as in tocsin silence query.`

// withSilenceArgs adds validation and completion to a command whose arguments select silences.
func (r *remote) withSilenceArgs(cmd *cobra.Command) *cobra.Command {
	cmd.Args = argsBetween(1, -1, "at least one silence ID or matcher")
	cmd.ValidArgsFunction = r.completeFromAPI(func(ctx context.Context, c *client.Client) ([]string, error) {
		all, err := c.Silences(ctx, nil)
		var out []string
		for i := range all {
			if !isExpired(&all[i]) {
				out = append(out, cobra.CompletionWithDesc(all[i].ID, formatMatchers(all[i].Matchers)+" "+strings.TrimSpace(all[i].Comment)))
			}
		}
		return out, err
	})
	return cmd
}

// forEachSilence calls fn for each selected silence. A selector is an ID, an ID prefix or a
// matcher. It continues after a failure and returns all errors.
func (r *remote) forEachSilence(cmd *cobra.Command, selectors []string, fn func(context.Context, *client.Client, *client.Silence) error) error {
	if _, err := parseMatchers(slices.DeleteFunc(slices.Clone(selectors), func(n string) bool { return !isMatcher(n) })); err != nil {
		return err
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		selected, err := selectSilences(ctx, c, selectors)
		errs := []error{err}
		for i := range selected {
			if err := fn(ctx, c, &selected[i]); err != nil {
				errs = append(errs, fmt.Errorf("silence %s: %w", selected[i].ID, err))
			}
		}
		return errors.Join(errs...)
	})
}

// selectSilences returns the silences that the selectors identify. If some selectors match nothing,
// it returns an error for them along with the silences that it found.
func selectSilences(ctx context.Context, c *client.Client, selectors []string) ([]client.Silence, error) {
	var matchers []string
	var out []client.Silence
	var errs []error
	all, err := c.CurrentSilences(ctx)
	var staleErr error
	if client.IsUnavailable(err) { // without a quorum, fall back to the silences that this node knows
		staleErr = err
		all, err = c.Silences(ctx, nil)
	}
	if err != nil {
		return nil, err
	}
	for _, selector := range selectors {
		if isMatcher(selector) {
			matchers = append(matchers, selector)
			continue
		}
		s, err := findSilence(all, selector)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		out = append(out, s)
	}
	if len(matchers) > 0 {
		matched, err := c.Silences(ctx, matchers)
		matched = slices.DeleteFunc(matched, func(s client.Silence) bool { return isExpired(&s) })
		if err == nil && len(matched) == 0 {
			err = fmt.Errorf("no pending or active silence contains %s\nHint: `tocsin silence query` lists the silences", strings.Join(matchers, " "))
		}
		out, errs = append(out, matched...), append(errs, err)
	}
	if err = errors.Join(errs...); err != nil && staleErr != nil {
		err = fmt.Errorf("this node may not know all silences, so some of %s were not changed: %w", strings.Join(selectors, " "), staleErr)
	}
	return out, err
}

// findSilence returns the silence whose ID is selector, or else the only unexpired silence whose ID
// starts with selector.
func findSilence(all []client.Silence, selector string) (client.Silence, error) {
	var found []client.Silence
	for _, s := range all {
		if s.ID == selector {
			return s, nil
		}
		if strings.HasPrefix(s.ID, selector) && !isExpired(&s) {
			found = append(found, s)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return client.Silence{}, fmt.Errorf("no silence has the ID %s\nHint: `tocsin silence query` lists the silences", selector)
	default:
		return client.Silence{}, fmt.Errorf("%d silences have IDs that begin with %s, such as %s and %s\nHint: use a longer prefix", len(found), selector, found[0].ID, found[1].ID)
	}
}

func isExpired(s *client.Silence) bool {
	return s.Status != nil && s.Status.State == "expired" && !toModelSilence(s).Repeats()
}
