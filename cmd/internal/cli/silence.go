package cli

import (
	"context"
	"fmt"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/alert"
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

// apply sets the times of s that the flags specify. For a silence that has already started, a
// duration counts from now, because users think of the time remaining.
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

// silenceAddFlags holds the flags of `silence add`.
type silenceAddFlags struct {
	times           silenceTimeFlags
	author, comment string
	annotations     []string
	dryRun          bool
	rule            ruleFlags
}

func newSilenceAddCmd(r *remote) *cobra.Command {
	var n silenceAddFlags
	cmd := &cobra.Command{
		Use:   "add MATCHER...",
		Short: "Add a silence and print its ID",
		Long: "Silence the alerts that match all matchers. Use --dry-run to list those alerts first.\n" +
			"See `tocsin help maintenance` for recurring silences.\n\n" + matcherHelp,
		Args: argsBetween(1, -1, "at least one matcher"),
		RunE: func(cmd *cobra.Command, args []string) error { return r.addSilence(cmd, &n, args) },
	}
	n.times.register(cmd, "1h")
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	n.rule.register(fs, &n.times.duration)
	fs.BoolVar(&n.dryRun, "dry-run", false, "List the matching alerts without adding the silence.")
	fs.StringVarP(&n.author, "author", "a", username(), "Author of the silence.")
	fs.StringVarP(&n.comment, "comment", "c", "", "Reason for the silence.")
	fs.StringArrayVar(&n.annotations, "annotation", nil, "Annotation as name=value. May be repeated.")
	return cmd
}

func (r *remote) addSilence(cmd *cobra.Command, n *silenceAddFlags, args []string) error {
	ms, err := parseMatchers(args)
	if err != nil {
		return err
	}
	if err := n.applyRule(cmd.Flags()); err != nil {
		return err
	}
	if n.dryRun {
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			return r.queryAlerts(ctx, c, client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true, Filter: withAlertname(args)})
		})
	}
	if n.comment == "" {
		return usageErrorf("a comment is required\nHint: give the reason with -c")
	}
	now := r.con.now().UTC()
	s := client.Silence{CreatedBy: n.author, Comment: n.comment, StartsAt: now, Matchers: toAPIMatchers(ms)}
	if err := n.times.apply(&s, now); err != nil {
		return err
	}
	if s.Annotations, err = parsePairs("annotation", n.annotations); err != nil {
		return err
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		if err := r.putSilence(ctx, c, &s); err != nil {
			return err
		}
		r.printSilenceEffect(ctx, c, &s, withAlertname(args))
		return nil
	})
}

// putSilence stores s and prints its ID. It updates s with the times that the node assigned: the
// first window of a recurring silence, or at most an hour without a quorum.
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

// printSilenceEffect prints when a new silence is active and how many alerts it matches, which
// helps to catch typos. It returns no error, because the silence already exists.
func (r *remote) printSilenceEffect(ctx context.Context, c *client.Client, s *client.Silence, filter []string) {
	active := r.con.formatActivePeriod(s)
	alerts, err := c.Alerts(ctx, client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true, Filter: filter})
	switch {
	case err != nil:
		fmt.Fprintf(r.con.stderr, "%s. Failed to count the matching alerts: %v\n", active, err)
	case len(alerts) == 0:
		fmt.Fprintf(r.con.stderr, "%s. Warning: no firing alert matches. Check the labels with `tocsin alert query --all`.\n", active)
	case len(alerts) == 1:
		fmt.Fprintf(r.con.stderr, "%s. Matches 1 firing alert.\n", active)
	default:
		fmt.Fprintf(r.con.stderr, "%s. Matches %d firing alerts.\n", active, len(alerts))
	}
	r.warnIfBroad(ctx, c, alerts)
}

// warnIfBroad warns if a silence matches critical alerts or nearly all alerts.
func (r *remote) warnIfBroad(ctx context.Context, c *client.Client, matched []client.Alert) {
	critical := 0
	for i := range matched {
		if alert.ParseSeverity(matched[i].Labels[alert.SeverityLabel]) == alert.Critical {
			critical++
		}
	}
	if critical > 0 {
		fmt.Fprintf(r.con.stderr, "Warning: the silence matches %s.\n", pluralize(critical, "critical alert"))
	}
	if len(matched) <= silence.FewAlerts {
		return
	}
	all, err := c.Alerts(ctx, client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true})
	if err == nil && silence.MatchesNearlyAll(len(matched), len(all)) {
		fmt.Fprintf(r.con.stderr, "Warning: the silence matches nearly all alerts (%d of %d).\n", len(matched), len(all))
	}
}

// username returns the name of the current user or, under sudo, of the invoking user.
func username() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	u, err := user.Current()
	if err != nil {
		return ""
	}
	return u.Username
}

// silenceQueryFlags holds the flags of `silence query`, which are applied on the client.
type silenceQueryFlags struct {
	expired, idsOnly bool
	createdBy, id    string
	within           string
}

func newSilenceQueryCmd(r *remote) *cobra.Command {
	var q silenceQueryFlags
	cmd := &cobra.Command{
		Use:   "query [MATCHER...]",
		Short: "List silences",
		Long: "List pending and active silences. MATCHER selects silences that contain exactly\n" +
			"this matcher.\n\n" + matcherHelp,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := parseMatchers(args); err != nil {
				return err
			}
			keep, err := q.predicate(r.con.now())
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.Silences(ctx, withAlertname(args))
				if err != nil {
					return err
				}
				selected := slices.DeleteFunc(all, func(s client.Silence) bool { return !keep(s) })
				if q.idsOnly {
					return r.con.print(silenceIDs(selected), func(t *table) {
						for _, s := range selected {
							t.row(s.ID)
						}
					})
				}
				return r.con.printTruncated(selected, func(t *table) { r.con.writeSilenceRows(t, selected) })
			})
		},
	}
	fs := cmd.Flags()
	fs.BoolVar(&q.expired, "expired", false, "Show expired silences instead.")
	fs.BoolVarP(&q.idsOnly, "quiet", "q", false, "Only show IDs.")
	fs.StringVar(&q.createdBy, "created-by", "", "Filter by author.")
	fs.StringVar(&q.id, "id", "", "Filter by ID.")
	fs.StringVar(&q.within, "within", "", "Show only silences that end within this duration or, with --expired, ended within it.")
	return cmd
}

// predicate returns a function that reports whether a silence passes the filters at now.
func (q *silenceQueryFlags) predicate(now time.Time) (func(client.Silence) bool, error) {
	var within time.Duration
	if q.within != "" {
		d, err := model.ParseDuration(q.within)
		if err != nil || d <= 0 {
			return nil, usageErrorf("--within %q is not a duration such as 2h", q.within)
		}
		within = time.Duration(d)
	}
	return func(s client.Silence) bool {
		left := s.EndsAt.Sub(now)
		switch {
		case (left < 0 && !toModelSilence(&s).Repeats()) != q.expired:
			return false
		case within != 0 && left.Abs() > within:
			return false
		case q.createdBy != "" && q.createdBy != s.CreatedBy:
			return false
		}
		return q.id == "" || q.id == s.ID
	}, nil
}

func silenceIDs(silences []client.Silence) []string {
	ids := make([]string, 0, len(silences))
	for _, s := range silences {
		ids = append(ids, s.ID)
	}
	return ids
}

func (con *console) writeSilenceRows(t *table, silences []client.Silence) {
	t.row("ID", "STATE", "EXPIRES", "MATCHERS", "CREATED BY", "COMMENT")
	for _, s := range silences {
		state := ""
		if s.Status != nil {
			state = s.Status.State
		}
		t.row(con.shortID(s.ID), state, con.formatTime(s.EndsAt), formatMatchers(s.Matchers), s.CreatedBy, commentWithRule(&s))
	}
}

// shortID abbreviates a silence ID for tables on a terminal.
func (con *console) shortID(id string) string {
	if con.width == 0 || con.output != formatTable {
		return id
	}
	short, _, _ := strings.Cut(id, "-")
	return short
}
