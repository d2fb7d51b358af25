package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
)

// silenceArgsHelp is appended to the help of commands that select silences.
const silenceArgsHelp = `Select a silence by its ID, or by a prefix that is unique among pending and active
silences. Matchers select all silences that contain them, as in tocsin silence query.`

func newSilenceUpdateCmd(r *remote) *cobra.Command {
	var times silenceTimeFlags
	var comment string
	cmd := &cobra.Command{
		Use:   "update ID...",
		Short: "Update the start, end or comment of silences",
		Long:  "Update the start, end or comment of silences.\n\n" + silenceArgsHelp,
		RunE: func(cmd *cobra.Command, names []string) error {
			return r.forEachSilence(cmd, names, func(ctx context.Context, c *client.Client, s *client.Silence) error {
				if comment != "" {
					s.Comment = comment
				}
				if err := times.apply(s, r.con.now()); err != nil {
					return err
				}
				return r.putSilence(ctx, c, s)
			})
		},
	}
	times.register(cmd, "")
	cmd.Flags().StringVarP(&comment, "comment", "c", "", "New comment.")
	return r.withSilenceArgs(cmd)
}

func newSilenceExtendCmd(r *remote) *cobra.Command {
	return r.withSilenceArgs(&cobra.Command{
		Use:     "extend ID... +DURATION",
		Short:   "Extend silences",
		Long:    "Add time to the end of silences.\n\n" + silenceArgsHelp,
		Example: "  tocsin silence extend 2080 +2h\n  tocsin silence extend cluster=eu-west-1 +30m",
		RunE: func(cmd *cobra.Command, args []string) error {
			last := len(args) - 1
			by, err := model.ParseDuration(strings.TrimPrefix(args[last], "+"))
			if err != nil || by <= 0 || last == 0 {
				return usageErrorf("expected silences followed by a duration, such as: tocsin silence extend 2080 +2h")
			}
			return r.forEachSilence(cmd, args[:last], func(ctx context.Context, c *client.Client, s *client.Silence) error {
				s.EndsAt = s.EndsAt.Add(time.Duration(by))
				if err := r.putSilence(ctx, c, s); err != nil {
					return err
				}
				fmt.Fprintln(r.con.stderr, r.con.formatActivePeriod(s))
				return nil
			})
		},
	})
}

func newSilenceExpireCmd(r *remote) *cobra.Command {
	return r.withSilenceArgs(&cobra.Command{
		Use:     "expire ID...",
		Short:   "Expire silences",
		Long:    "Expire silences now. A recurring silence does not recur again.\n\n" + silenceArgsHelp,
		Example: "  tocsin silence expire 2080\n  tocsin silence expire cluster=eu-west-1",
		RunE: func(cmd *cobra.Command, names []string) error {
			return r.forEachSilence(cmd, names, func(ctx context.Context, c *client.Client, s *client.Silence) error {
				if err := c.ExpireSilence(ctx, s.ID); err != nil {
					return err
				}
				fmt.Fprintf(r.con.stderr, "Expired: %s (%s)\n", formatMatchers(s.Matchers), commentWithRule(s))
				if !isExpired(s) {
					fmt.Fprintf(r.con.stderr, "To undo: tocsin silence update %s --start %s --end %s\n", s.ID, s.StartsAt.Format(time.RFC3339), s.EndsAt.Format(time.RFC3339))
				}
				return nil
			})
		},
	})
}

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

// forEachSilence calls do for each silence that names selects. It continues after a failure and
// returns all errors.
func (r *remote) forEachSilence(cmd *cobra.Command, names []string, do func(context.Context, *client.Client, *client.Silence) error) error {
	if _, err := parseMatchers(slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !isMatcher(n) })); err != nil {
		return err
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		selected, err := selectSilences(ctx, c, names)
		errs := []error{err}
		for i := range selected {
			if err := do(ctx, c, &selected[i]); err != nil {
				errs = append(errs, fmt.Errorf("silence %s: %w", selected[i].ID, err))
			}
		}
		return errors.Join(errs...)
	})
}

// selectSilences returns the silences that names select, and an error for each name that selects
// none.
func selectSilences(ctx context.Context, c *client.Client, names []string) ([]client.Silence, error) {
	var matchers []string
	var out []client.Silence
	var errs []error
	all, err := c.CurrentSilences(ctx)
	var stale error
	if client.IsUnavailable(err) { // without a quorum, fall back to the silences that this node knows
		stale = err
		all, err = c.Silences(ctx, nil)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if isMatcher(name) {
			matchers = append(matchers, name)
			continue
		}
		s, err := findSilence(all, name)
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
	if err = errors.Join(errs...); err != nil && stale != nil {
		err = fmt.Errorf("this node may not know all silences, so some of %s were not changed: %w", strings.Join(names, " "), stale)
	}
	return out, err
}

// findSilence returns the silence whose ID is name, or the only unexpired silence whose ID starts
// with name.
func findSilence(all []client.Silence, name string) (client.Silence, error) {
	var found []client.Silence
	for _, s := range all {
		if s.ID == name {
			return s, nil
		}
		if strings.HasPrefix(s.ID, name) && !isExpired(&s) {
			found = append(found, s)
		}
	}
	switch len(found) {
	case 1:
		return found[0], nil
	case 0:
		return client.Silence{}, fmt.Errorf("no silence has the ID %s\nHint: `tocsin silence query` lists the silences", name)
	default:
		return client.Silence{}, fmt.Errorf("%d silences have IDs that begin with %s, such as %s and %s\nHint: use a longer prefix", len(found), name, found[0].ID, found[1].ID)
	}
}

func isExpired(s *client.Silence) bool {
	return s.Status != nil && s.Status.State == "expired" && !toModelSilence(s).Repeats()
}

// silenceImporter stores silences concurrently.
type silenceImporter struct {
	force   bool
	workers int
}

func newSilenceImportCmd(r *remote) *cobra.Command {
	var im silenceImporter
	cmd := &cobra.Command{
		Use:   "import [FILE]",
		Short: "Import silences from JSON",
		Long: "Import a JSON array of silences, as printed by `silence query -o json`, from a file or\n" +
			"standard input. A silence with a known ID is updated; any other gets a new ID.",
		Args: argsBetween(0, 1, "at most one file"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if im.workers < 1 {
				return usageErrorf("--worker must be at least 1, not %d", im.workers)
			}
			silences, err := readSilences(r.con.stdin, args)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				return im.run(ctx, c, r, silences)
			})
		},
	}
	cmd.Flags().BoolVarP(&im.force, "force", "f", false, "Give every silence a new ID.")
	cmd.Flags().IntVarP(&im.workers, "worker", "w", 8, "Number of concurrent requests.")
	return cmd
}

func readSilences(in io.Reader, args []string) ([]client.Silence, error) {
	if len(args) > 0 {
		f, err := os.Open(args[0])
		if err != nil {
			return nil, fmt.Errorf("import silences: %w", err)
		}
		defer f.Close()
		in = f
	}
	var out []client.Silence
	if err := json.NewDecoder(in).Decode(&out); err != nil {
		return nil, fmt.Errorf("import silences: couldn't unmarshal input data, is it a JSON array of silences? %w", err)
	}
	return out, nil
}

func (im *silenceImporter) run(ctx context.Context, c *client.Client, r *remote, silences []client.Silence) error {
	queue := make(chan client.Silence)
	results := make(chan error)
	var wg sync.WaitGroup
	for range min(im.workers, len(silences)) {
		wg.Go(func() {
			for s := range queue {
				results <- im.put(ctx, c, s)
			}
		})
	}
	go func() {
		for _, s := range silences {
			queue <- s
		}
		close(queue)
		wg.Wait()
		close(results)
	}()
	failed := 0
	for err := range results {
		if err != nil {
			failed++
			fmt.Fprintf(r.con.stderr, "tocsin: %v\n", err)
		}
	}
	if failed > 0 {
		return fmt.Errorf("couldn't import %d out of %d silences", failed, len(silences))
	}
	r.con.printf("imported %s\n", pluralize(len(silences), "silence"))
	return nil
}

func (im *silenceImporter) put(ctx context.Context, c *client.Client, s client.Silence) error {
	name := s.ID
	if im.force {
		s.ID = ""
	}
	_, err := c.PutSilence(ctx, s)
	if s.ID != "" && client.IsNotFound(err) {
		s.ID = ""
		_, err = c.PutSilence(ctx, s)
	}
	if err != nil {
		return fmt.Errorf("import silence %q: %w", name, err)
	}
	return nil
}
