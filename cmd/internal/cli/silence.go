package cli

import (
	"context"
	"fmt"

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

// putSilence stores s and prints its ID. It then replaces s with the stored silence, whose times
// can differ from the requested ones. For example, a recurring silence is moved to its first
// window.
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

// rescheduleSilence stores s, and prints its ID and when it is active.
func (r *remote) rescheduleSilence(ctx context.Context, c *client.Client, s *client.Silence) error {
	if err := r.putSilence(ctx, c, s); err != nil {
		return err
	}
	fmt.Fprintln(r.con.stderr, r.con.formatActivePeriod(s))
	return nil
}

// formatActivePeriod describes when s is active.
func (con *console) formatActivePeriod(s *client.Silence) string {
	text := "Active until " + con.formatLocal(s.EndsAt) + " (" + con.formatRelative(s.EndsAt) + ")"
	if s.StartsAt.After(con.now()) {
		text = "Active from " + con.formatLocal(s.StartsAt) + " until " + con.formatLocal(s.EndsAt)
	}
	switch rule := toModelSilence(s); {
	case silence.IsUntilResolved(rule):
		text += ", or until resolved"
	case rule.Repeats():
		text += ", then " + silence.RuleText(rule)
	}
	return text
}

func isExpired(s *client.Silence) bool {
	return s.Status != nil && s.Status.State == "expired" && !toModelSilence(s).Repeats()
}
