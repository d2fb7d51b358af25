package cli

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/cmd/tocsin/client"
	"tocsin/dispatcher/alert"
)

// alertname is the label that is an alert's name.
const alertname = "alertname"

func newAlertQuery(r *remote) *cobra.Command {
	var q client.AlertQuery
	var all bool
	cmd := &cobra.Command{
		Use:   "query [MATCHER...]",
		Short: "List alerts, the worst first",
		Long: "List the alerts that all given matchers match: critical ones first, then warnings,\n" +
			"then the rest, and the newest first among those. Shows active alerts unless you\n" +
			"select other states. Under the table it says how many there are of these.\n\n" +
			"BY shows why no notification is sent: silence, inhibiting alert or mute time\n" +
			"interval, or who has acknowledged it, so that it is not repeated. An alert muted for\n" +
			"only some receivers is still shown as active.\n\n" +
			"In a terminal, lines are cut to its width; -o wide shows them whole.\n\n" + matcherForms,
		RunE: func(cmd *cobra.Command, args []string) error {
			if _, err := parseMatchers(args); err != nil {
				return err
			}
			q.Filter = withAlertname(args)
			if all {
				q.Active, q.Silenced, q.Inhibited, q.Unprocessed = true, true, true, true
			}
			if !q.Active && !q.Silenced && !q.Inhibited && !q.Unprocessed {
				q.Active = true
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				return r.queryAlerts(ctx, c, q)
			})
		},
	}
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.BoolVarP(&all, "all", "A", false, "Show alerts of all states.")
	fs.BoolVarP(&q.Active, "active", "a", false, "Show active alerts.")
	fs.BoolVarP(&q.Silenced, "silenced", "s", false, "Show silenced alerts.")
	fs.BoolVarP(&q.Inhibited, "inhibited", "i", false, "Show inhibited alerts.")
	fs.BoolVarP(&q.Unprocessed, "unprocessed", "u", false, "Show alerts that were received but not yet grouped.")
	fs.StringVarP(&q.Receiver, "receiver", "r", "", "Show alerts of the receivers that this regular expression matches.")
	return cmd
}

func (r *remote) queryAlerts(ctx context.Context, c *client.Client, q client.AlertQuery) error {
	alerts, err := c.Alerts(ctx, q)
	if err != nil {
		return err
	}
	if err := markMuted(ctx, c, q, alerts); err != nil {
		return err
	}
	if r.output == asJSON {
		return printJSON(r.Out, alerts)
	}
	return r.alertTable(ctx, c, q, alerts)
}

// alertTable shows alerts, and says how many more there are.
func (r *remote) alertTable(ctx context.Context, c *client.Client, q client.AlertQuery, alerts []client.Alert) error {
	causes, err := causesOf(ctx, c, alerts)
	if err != nil {
		return err
	}
	// Nodes of the release before know of no acknowledgements.
	acks, err := c.Acks(ctx)
	if err != nil && !client.IsNotFound(err) {
		return fmt.Errorf("ask who works on them: %w", err)
	}
	slices.SortStableFunc(alerts, byUrgency)
	if err := r.list(nil, func(t *table) { r.alertRows(t, alerts, &known{causes, ackedBy(acks)}) }); err != nil {
		return err
	}
	// An alert that is active looks as if somebody had been notified. Who may not see the
	// status, sees the alerts all the same.
	if st, err := c.Status(ctx); err == nil && st.Node.Paused != "" {
		fmt.Fprintln(r.Err, st.Node.Paused)
	}
	return r.sayHidden(ctx, c, q)
}

// byUrgency is the order of the pages.
func byUrgency(a, b client.Alert) int { return rankOf(&a).Compare(rankOf(&b)) }

func rankOf(a *client.Alert) alert.Rank {
	return alert.Rank{Held: a.Status.State == suppressed, Severity: severityOf(a), StartsAt: alert.Nanos(a.StartsAt)}
}

func severityOf(a *client.Alert) alert.Severity {
	return alert.SeverityOf(a.Labels[alert.SeverityLabel])
}

func titleOf(a *client.Alert) string {
	return alert.Title(alert.NewLabels(a.Labels), alert.NewAnnotations(a.Annotations))
}

func (con *console) alertRows(t *table, alerts []client.Alert, k *known) {
	t.row("SEVERITY", "STARTED", "ALERTNAME", "STATE", "SUMMARY", "BY", "LABELS")
	for i := range alerts {
		a := &alerts[i]
		t.row(severityOf(a).String(), con.when(a.StartsAt), a.Labels[alertname], alertState(&a.Status), titleOf(a), dash(con.heldBy(a, k)), dash(otherLabels(a)))
	}
}

// otherLabels tell alerts of one name apart.
func otherLabels(a *client.Alert) string {
	of := maps.Clone(a.Labels)
	delete(of, alertname)
	return labelWords(of)
}

// sayHidden says how many alerts q leaves out because of their state: an empty table
// alone says that nothing fires. It goes to the standard error, for
// who counts lines.
func (r *remote) sayHidden(ctx context.Context, c *client.Client, q client.AlertQuery) error {
	if q.Active && q.Silenced && q.Inhibited {
		return nil
	}
	all := q
	all.Active, all.Silenced, all.Inhibited = !q.Active, true, true
	found, err := c.Alerts(ctx, all)
	if err != nil {
		return fmt.Errorf("ask for those of other states: %w", err)
	}
	if text := hiddenText(found, q); text != "" {
		fmt.Fprintln(r.Err, text)
	}
	return nil
}

// hiddenText counts those of found that q leaves out; empty for none. An alert that is
// both inhibited and silenced counts as inhibited, as on the pages.
func hiddenText(found []client.Alert, q client.AlertQuery) string {
	var active, silenced, inhibited int
	for i := range found {
		s := &found[i].Status
		isActive, isSilenced, isInhibited := s.State == "active", len(s.SilencedBy) > 0, len(s.InhibitedBy) > 0
		switch {
		case (!isActive || q.Active) && (!isSilenced || q.Silenced) && (!isInhibited || q.Inhibited):
		case isInhibited:
			inhibited++
		case isSilenced:
			silenced++
		case isActive:
			active++
		}
	}
	var are []string
	for _, of := range []struct {
		n    int
		what string
	}{{active, "active"}, {inhibited, "inhibited"}, {silenced, "silenced"}} {
		if of.n > 0 {
			are = append(are, fmt.Sprintf("%d %s", of.n, of.what))
		}
	}
	if len(are) == 0 {
		return ""
	}
	return strings.Join(are, ", ") + " not shown: -A shows them"
}
