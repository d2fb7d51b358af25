package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

// silenceArgsHelp is appended to the help of commands that select silences.
const silenceArgsHelp = `Select a silence by its ID, or by a prefix that is unique among pending and active
silences. Matchers select all silences that contain them, as in tocsin silence query.
If they select several, the command lists them and asks for confirmation.`

// withSilenceArgs adds validation, completion and --yes to a command whose arguments select silences.
func (r *remote) withSilenceArgs(cmd *cobra.Command) *cobra.Command {
	cmd.Args = argsBetween(1, -1, "at least one silence ID or matcher")
	cmd.Flags().Bool("yes", false, "Do not prompt for confirmation of the silences that the matchers select.")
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

// silenceChange describes what a command does to each silence that it selects.
type silenceChange struct {
	// recurringOnly makes matchers select only recurring silences.
	recurringOnly bool
	// confirmNarrower asks even for a single silence, if it has more matchers than those that select it.
	confirmNarrower bool
	// edit, if set, changes the local copy of a silence. It runs for all silences before the first
	// write, so that its error leaves all of them unchanged.
	edit  func(*client.Silence) error
	write func(context.Context, *client.Client, *client.Silence) error
	// writeSeveral, if set, replaces write for more than one silence. It needs only their IDs.
	writeSeveral func(context.Context, *client.Client, []string) error
}

// changeSilences applies a change to the selected silences. A selector is an ID, an ID prefix or a
// matcher. If any selector is wrong, nothing is changed.
func (r *remote) changeSilences(cmd *cobra.Command, selectors []string, change silenceChange) error {
	ids := slices.DeleteFunc(slices.Clone(selectors), match.HasOperator)
	matchers := slices.DeleteFunc(slices.Clone(selectors), func(s string) bool { return !match.HasOperator(s) })
	_, filter, err := r.con.parseMatchers(matchers)
	if err != nil {
		return err
	}
	if len(matchers) > 0 {
		matched, err := r.confirmedSilences(cmd, filter, change)
		if err != nil {
			return err
		}
		ids = append(ids, silenceIDs(matched)...)
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		mayBePrefix := func(id string) bool { return uuid.Validate(id) != nil }
		if change.writeSeveral != nil && len(ids) > 1 && !slices.ContainsFunc(ids, mayBePrefix) {
			return change.writeSeveral(ctx, c, slices.Compact(slices.Sorted(slices.Values(ids))))
		}
		// Read the silences again, because they may have changed during the prompt.
		selected, err := lookUpSilences(ctx, c, func(all []client.Silence) ([]client.Silence, error) {
			if err := checkReplaced(all, ids, r.con.now()); err != nil {
				return nil, err
			}
			return findSilences(all, ids, "`tocsin silence query`")
		})
		if err != nil {
			return err
		}
		return change.apply(ctx, c, selected)
	})
}

// apply edits and writes the silences. API v2 writes one silence per request, so if a node rejects
// one, apply stops and reports which are unchanged.
func (change silenceChange) apply(ctx context.Context, c *client.Client, silences []client.Silence) error {
	ids := silenceIDs(silences)
	for i := 0; i < len(silences) && change.edit != nil; i++ {
		if err := change.edit(&silences[i]); err != nil {
			return fmt.Errorf("nothing was changed: silence %s: %w", ids[i], err)
		}
	}
	if change.writeSeveral != nil && len(ids) > 1 {
		return change.writeSeveral(ctx, c, ids)
	}
	for i := range silences {
		switch err := change.write(ctx, c, &silences[i]); {
		case err != nil && len(ids) > 1:
			return fmt.Errorf("changed %d of %d silences, and stopped with %s remaining: %w", i, len(ids), strings.Join(ids[i:], " "), err)
		case err != nil:
			return fmt.Errorf("silence %s: %w", ids[i], err)
		}
	}
	return nil
}

// confirmedSilences returns the unexpired silences that contain the matchers. If there are several,
// it asks for confirmation unless --yes is set.
func (r *remote) confirmedSilences(cmd *cobra.Command, matchers []string, change silenceChange) (matched []client.Silence, err error) {
	isConfirmed, isNarrower := cmd.Flag("yes").Value.String() == "true", false
	err = r.call(cmd, func(ctx context.Context, c *client.Client) error {
		matched, err = lookUpSilences(ctx, c, func([]client.Silence) ([]client.Silence, error) {
			return matchSilences(ctx, c, matchers, change.recurringOnly)
		})
		if err == nil && len(matched) == 1 && change.confirmNarrower && !isConfirmed {
			isNarrower, err = r.hasOtherMatchers(ctx, c, &matched[0], matchers)
		}
		return err
	})
	switch {
	case err != nil || isConfirmed || len(matched) == 1 && !isNarrower:
		return matched, err
	case isNarrower:
		fmt.Fprintln(r.con.stderr, "The silence has more matchers than you gave, so it may be someone else's.")
	}
	return matched, r.con.confirmSeveral(len(matched), "silence", func(t *table) { r.con.writeSilenceRows(t, matched) })
}

// hasOtherMatchers reports whether s has a matcher that the caller's silence with the given ones would lack.
func (r *remote) hasOtherMatchers(ctx context.Context, c *client.Client, s *client.Silence, given []string) (bool, error) {
	given, err := r.withTeamMatchers(ctx, c, given)
	if err != nil {
		return false, err
	}
	parsed, err := match.Parse(given)
	return slices.ContainsFunc(slices.Concat(s.Model().MatcherSets...), func(m model.Matcher) bool {
		return !slices.ContainsFunc(parsed, func(p *labels.Matcher) bool { return match.ToModel(p) == m })
	}), err
}

func matchSilences(ctx context.Context, c *client.Client, matchers []string, recurringOnly bool) ([]client.Silence, error) {
	matched, err := c.Silences(ctx, matchers)
	matched = slices.DeleteFunc(matched, func(s client.Silence) bool { return isExpired(&s) || recurringOnly && !s.Model().Repeats() })
	if err != nil || len(matched) > 0 {
		return matched, err
	}
	kind := "pending or active"
	if recurringOnly {
		kind = "recurring"
	}
	return nil, fmt.Errorf("no %s silence contains %s\nHint: `tocsin silence query` lists the silences", kind, strings.Join(matchers, " "))
}

// lookUpSilences makes the node catch up with the leader, then calls find with all silences. Without
// a quorum, it passes the silences that the node knows, and blames the quorum if find fails.
func lookUpSilences(
	ctx context.Context, c *client.Client, find func([]client.Silence) ([]client.Silence, error),
) ([]client.Silence, error) {
	all, err := c.CurrentSilences(ctx)
	var staleErr error
	if client.IsUnavailable(err) {
		staleErr = err
		all, err = c.Silences(ctx, nil)
	}
	if err != nil {
		return nil, err
	}
	found, err := find(all)
	if err != nil && staleErr != nil {
		return nil, fmt.Errorf("nothing was changed: %s, but this node may not know all silences: %w", withoutHint(err), staleErr)
	}
	return found, err
}

// checkReplaced returns an error if one of the IDs or prefixes selects no silence that is in effect, but one whose
// successor is. The command would otherwise miss the successor, or bring back the old matchers beside it.
func checkReplaced(all []client.Silence, ids []string, now time.Time) error {
	byID := make(map[string]*model.Silence, len(all))
	for i := range all {
		byID[all[i].ID] = all[i].Model()
	}
	find := func(id string) (*model.Silence, bool) { return byID[id], byID[id] != nil }
	for _, id := range ids {
		if slices.ContainsFunc(all, func(s client.Silence) bool { return strings.HasPrefix(s.ID, id) && !isExpired(&s) }) {
			continue
		}
		for i := range all {
			if !strings.HasPrefix(all[i].ID, id) {
				continue
			}
			e, ok := errors.AsType[*silence.ReplacedError](silence.CheckReplaced(byID[all[i].ID], find, model.MillisOf(now)))
			if ok && !slices.Contains(ids, e.Successor.ID) {
				return fmt.Errorf("nothing was changed: %w\nHint: if you mean the silence for %s, give the new ID",
					e, oneLine(e.Successor.MatcherText()))
			}
		}
	}
	return nil
}

// findSilences returns the silences with the given IDs or ID prefixes, without duplicates. listing is
// the command that lists all, for errors.
func findSilences(all []client.Silence, ids []string, listing string) ([]client.Silence, error) {
	var found []client.Silence
	var errs []error
	for _, id := range ids {
		s, err := findSilence(all, id, listing)
		errs = append(errs, err)
		if !slices.ContainsFunc(found, func(other client.Silence) bool { return other.ID == s.ID }) {
			found = append(found, s)
		}
	}
	return found, errors.Join(errs...)
}

// findSilence returns the silence whose ID is selector, or else the only unexpired silence whose ID
// starts with selector.
func findSilence(all []client.Silence, selector, listing string) (client.Silence, error) {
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
		if strings.Trim(selector, "0123456789abcdef-") != "" {
			return client.Silence{}, fmt.Errorf("no silence has the ID %s\nHint: to select silences by alert name, write %s",
				selector, formatLabelArgs(map[string]string{"alertname": selector}))
		}
		return client.Silence{}, fmt.Errorf("no silence has the ID %s\nHint: %s lists the silences", selector, listing)
	default:
		return client.Silence{}, fmt.Errorf("%d silences have IDs that begin with %s, such as %s and %s\nHint: use a longer prefix",
			len(found), selector, found[0].ID, found[1].ID)
	}
}
