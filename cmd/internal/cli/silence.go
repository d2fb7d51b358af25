package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/silence"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newSilenceCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("silence", "List, add, update and expire silences"), s)
	cmd.AddCommand(newSilenceAddCmd(r), newSilenceQueryCmd(r), newSilenceUpdateCmd(r),
		newSilenceExtendCmd(r), newSilenceExpireCmd(r), newSilenceImportCmd(r),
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
	s.ID = id
	if stored, err := c.Silence(ctx, id); err == nil { // the silence is stored even if this fails
		*s = stored
	}
	return r.con.printSilenceID(id)
}

// putKeyedSilence is like putSilence, for a silence with a key. It avoids API v2, where Alertmanager
// would ignore the key.
func (r *remote) putKeyedSilence(ctx context.Context, c *client.Client, s *client.Silence) error {
	stored, err := changeOneSilence(ctx, c, s, false)
	if err != nil {
		return err
	}
	*s = *stored
	return r.con.printSilenceID(s.ID)
}

// changeOneSilence sends s as a batch, and returns the silence that the node makes of it.
func changeOneSilence(ctx context.Context, c *client.Client, s *client.Silence, dryRun bool) (*client.Silence, error) {
	result, err := c.ChangeSilences(ctx, apitypes.SilenceBatch{
		Put:    []apitypes.SilenceEntry{{Source: "add silence", Silence: *s}},
		DryRun: dryRun,
	})
	if err != nil {
		return nil, err
	}
	if len(result.Outcomes) == 1 && result.Outcomes[0].Action != model.SilenceSkipped && result.Outcomes[0].Action != model.SilenceEnded {
		return &result.Outcomes[0].Silence, nil
	}
	effect := ", so no silence has this key now"
	if dryRun {
		effect = ""
	}
	return nil, fmt.Errorf("the silence's time is already over%s\nHint: give an end in the future", effect)
}

func (con *console) printSilenceID(id string) error {
	return con.print(map[string]string{"silenceID": id}, func(t *table) { t.row(id) })
}

// warnWithoutQuorum says how far a change of silences has got, unless the node has a quorum.
func (con *console) warnWithoutQuorum(hasQuorum bool) {
	if !hasQuorum {
		fmt.Fprintln(con.stderr,
			"Warning: there is no quorum, so the change applies only to the nodes that this node can reach, until the quorum returns.")
	}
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
	text := "Active " + con.formatUntil(con.now(), s.EndsAt)
	if s.StartsAt.After(con.now()) {
		text = "Active from " + con.formatWithWeekday(s.StartsAt) + " " + con.formatUntil(s.StartsAt, s.EndsAt)
	}
	switch rule := s.Model(); {
	case silence.IsUntilResolved(rule):
		text += ", or until resolved"
	case rule.Repeats():
		text += ", then " + silence.RuleText(rule)
	}
	return text
}

func isExpired(s *client.Silence) bool {
	return s.Status != nil && s.Status.State == "expired" && !s.Model().Repeats()
}
