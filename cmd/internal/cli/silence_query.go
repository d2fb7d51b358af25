package cli

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/httpapi/client"
)

// silenceQueryFlags holds the flags of `silence query`. The client does the filtering.
type silenceQueryFlags struct {
	expired, idsOnly bool
	createdBy, id    string
	within           time.Duration
}

func newSilenceQueryCmd(r *remote) *cobra.Command {
	var q silenceQueryFlags
	cmd := &cobra.Command{
		Use:     "query [MATCHER...]",
		Aliases: []string{"list"},
		Short:   "List silences",
		Long: "List pending and active silences. MATCHER selects silences that contain exactly\n" +
			"this matcher.\n\n" + matcherHelp,
		RunE: r.runWithFilter(func(ctx context.Context, c *client.Client, filter []string) error {
			keep := q.predicate(r.con.now())
			all, err := c.Silences(ctx, filter)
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
		}),
	}
	fs := cmd.Flags()
	fs.BoolVar(&q.expired, "expired", false, "Show expired silences instead.")
	fs.BoolVarP(&q.idsOnly, "quiet", "q", false, "Only show IDs.")
	fs.StringVar(&q.createdBy, "created-by", "", "Filter by author.")
	fs.StringVar(&q.id, "id", "", "Filter by ID.")
	fs.Var(walltime.NewDurationFlag(&q.within, time.Millisecond), "within",
		"Show only silences that end within this duration or, with --expired, ended within it.")
	return cmd
}

// predicate returns a function that reports whether a silence passes the filters at the given time.
func (q *silenceQueryFlags) predicate(now time.Time) func(client.Silence) bool {
	return func(s client.Silence) bool {
		remaining := s.EndsAt.Sub(now)
		switch {
		case (remaining < 0 && !s.Model().Repeats()) != q.expired:
			return false
		case q.within != 0 && remaining.Abs() > q.within:
			return false
		case q.createdBy != "" && q.createdBy != s.CreatedBy:
			return false
		}
		return q.id == "" || q.id == s.ID
	}
}

func silenceIDs(silences []client.Silence) []string {
	ids := make([]string, 0, len(silences))
	for _, s := range silences {
		ids = append(ids, s.ID)
	}
	return ids
}

func (con *console) writeSilenceRows(t *table, silences []client.Silence) {
	if con.width > 0 {
		t.maxWidth = min(t.maxWidth, con.width/2) // leaves room for the other rows' authors
	}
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
