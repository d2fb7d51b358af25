package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/client"
)

// silenceAddFlags holds the flags of `silence add`.
type silenceAddFlags struct {
	times           periodFlags
	author, comment string
	key             string
	annotations     []string
	dryRun          bool
	rule            ruleFlags
}

func newSilenceAddCmd(r *remote) *cobra.Command {
	var flags silenceAddFlags
	cmd := &cobra.Command{
		Use:   "add MATCHER...",
		Short: "Add a silence and print its ID",
		Long: "Silence the alerts that match all matchers. Use --dry-run to list those alerts first.\n" +
			"A time without an offset is in this machine's time zone, or in --zone. A recurring\n" +
			"silence stores the name of that zone; see `tocsin help silences`.\n\n" + matcherHelp,
		Args: argsBetween(1, -1, "at least one matcher"),
		RunE: func(cmd *cobra.Command, args []string) error { return r.addSilence(cmd, &flags, args) },
	}
	flags.times.register(cmd, r.con, "silence", time.Hour, machineZone)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	flags.rule.register(fs)
	fs.BoolVar(&flags.dryRun, "dry-run", false, "Check the silence and list the matching alerts, without adding it.")
	fs.StringVarP(&flags.author, "author", "a", "", "Author of the silence. Defaults to the token's name, or to your user name.")
	fs.StringVarP(&flags.comment, "comment", "c", "", "Reason for the silence.")
	fs.StringVar(&flags.key, "key", "", "Unique name, such as deploy-812. If a silence has it already, that one is updated.")
	fs.StringArrayVar(&flags.annotations, "annotation", nil, "Annotation as name=value. May be repeated.")
	return cmd
}

func (r *remote) addSilence(cmd *cobra.Command, flags *silenceAddFlags, args []string) error {
	ms, _, err := r.con.parseMatchers(args)
	if err != nil {
		return err
	}
	if err := match.Conflict(ms); err != nil {
		return usageError{err}
	}
	if err := flags.applyRule(cmd.Flags(), r.con.zone()); err != nil {
		return err
	}
	if flags.comment == "" && !flags.dryRun {
		return usageErrorf("a comment is required\nHint: give the reason with -c")
	}
	now := r.con.now().UTC()
	s := client.Silence{CreatedBy: r.author(flags.author), Comment: flags.comment, StartsAt: now, Matchers: toAPIMatchers(ms)}
	if err := flags.times.apply(&s.StartsAt, &s.EndsAt, now); err != nil {
		return err
	}
	if s.Annotations, err = parsePairs("annotation", flags.annotations); err != nil {
		return err
	}
	put := r.putSilence
	if cmd.Flags().Changed("key") {
		if err := setKey(&s, flags.key); err != nil {
			return usageError{err}
		}
		// This machine's clock may be ahead, and a start in the future would interrupt the silence.
		if flags.times.start == "" && !s.Model().Repeats() {
			s.StartsAt = time.Time{}
		}
		put = r.putKeyedSilence
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		if flags.dryRun {
			return r.previewSilence(ctx, c, &s)
		}
		if err := put(ctx, c, &s); err != nil {
			return err
		}
		r.printSilenceEffect(ctx, c, &s, len(ms))
		return nil
	})
}

const noMatchWarning = "Warning: no firing alert matches. Check the labels with `tocsin alert query --all`."

// previewSilence has the node check s as if it were added, and lists the alerts that it would mute.
func (r *remote) previewSilence(ctx context.Context, c *client.Client, s *client.Silence) error {
	requested := len(s.Matchers)
	planned, err := changeOneSilence(ctx, c, s, true)
	switch {
	case client.IsUnsupported(err):
		fmt.Fprintln(r.con.stderr, "Warning: the server cannot check the silence.")
	case err != nil:
		return err
	default:
		s = planned
	}
	if len(s.Matchers) > requested {
		fmt.Fprintf(r.con.stderr, "Restricted to your team: %s\n", formatMatchers(s.Matchers))
	}
	fmt.Fprintf(r.con.stderr, "Dry run: %s.\n", r.con.formatActivePeriod(s))
	listed, err := r.queryAlerts(ctx, c, queryAllStates(matcherStrings(s.Matchers)))
	if err == nil && listed == 0 {
		fmt.Fprintln(r.con.stderr, noMatchWarning)
	}
	return err
}

// withTeamMatchers returns the matchers that a silence gets if the caller creates it with the requested ones.
func (r *remote) withTeamMatchers(ctx context.Context, c *client.Client, requested []string) ([]string, error) {
	if r.tokenFile == "" && r.httpConfig.Authorization == nil { // only a token can belong to a team
		return requested, nil
	}
	return c.SilenceMatchers(ctx, requested)
}

// printSilenceEffect prints when a new silence is active and how many alerts it matches, which
// helps to catch typos. requested is the number of matchers that the user gave; the node adds those
// of the token's team. It returns no error, because the silence already exists.
func (r *remote) printSilenceEffect(ctx context.Context, c *client.Client, s *client.Silence, requested int) {
	if len(s.Matchers) > requested {
		fmt.Fprintf(r.con.stderr, "Restricted to your team: %s\n", formatMatchers(s.Matchers))
	}
	active := r.con.formatActivePeriod(s)
	effect, err := c.SilenceEffect(ctx, s.ID)
	switch {
	case client.IsUnsupported(err):
		fmt.Fprintf(r.con.stderr, "%s. The server cannot count the matching alerts.\n", active)
		return
	case err != nil:
		fmt.Fprintf(r.con.stderr, "%s. Failed to count the matching alerts: %v\n", active, err)
		return
	case effect.Matched > 0:
		fmt.Fprintf(r.con.stderr, "%s. Matches %s.\n", active, wording.Count(effect.Matched, "firing alert"))
	case s.Status != nil && s.Status.State == "pending":
		fmt.Fprintf(r.con.stderr, "%s.\n", active)
	default:
		fmt.Fprintf(r.con.stderr, "%s. %s\n", active, noMatchWarning)
	}
	if effect.Summary != "" {
		fmt.Fprintln(r.con.stderr, "  "+wording.StripControls(effect.Summary))
	}
	if effect.Critical > 0 {
		fmt.Fprintf(r.con.stderr, "Warning: the silence matches %s.\n", wording.Count(effect.Critical, "critical alert"))
	}
	if silence.MatchesNearlyAll(effect.Matched, effect.Total) {
		fmt.Fprintf(r.con.stderr, "Warning: the silence matches nearly all alerts (%d of %d).\n", effect.Matched, effect.Total)
	}
	r.con.warnWithoutQuorum(effect.Quorum)
}
