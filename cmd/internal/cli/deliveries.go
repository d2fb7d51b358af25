package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/alertmanager/pkg/labels"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/route"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newDeliveries(s Streams) *cobra.Command {
	var q client.DeliveryQuery
	var since string
	cmd, r := attach(&cobra.Command{
		Use:   "deliveries [MATCHER...]",
		Short: "Show what was sent to which receiver, by which node, newest first",
		Long: "Show what was sent to which receiver, by which node, newest first; with matchers, only of\n" +
			"groups whose labels all of them match, or that have a matching alert now.\n\n" +
			"The history has groups, not alerts: a group's labels are those of its route's\n" +
			"group_by. What was left out because its group lacks a label is counted below the\n" +
			"table, with what to ask for instead.\n\n" + matcherForms,
		Example: `  tocsin deliveries DiskFull
  tocsin deliveries cluster=~"eu-.*" --outcome failed`,
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.StringVarP(&q.Receiver, "receiver", "r", "", "Only of this receiver.")
	fs.StringVar(&q.Group, "group", "", "Only for this group (GROUP column).")
	fs.StringVar(&q.Integration, "integration", "", "Only of this integration.")
	fs.StringVar(&q.Outcome, "outcome", "", "Only of this outcome: sent, failed or expired.")
	fs.StringVar(&since, "since", "", "Only since then: a time (RFC 3339), or how long ago, such as 24h or 7d.")
	fs.Uint64Var(&q.Before, "before", 0, "Only those before this number: the last of the page before.")
	fs.IntVarP(&q.Limit, "limit", "n", 20, "How many, from 1 to 1000.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ms, err := parseMatchers(args)
		if err != nil {
			return err
		}
		if q.Limit < 1 || q.Limit > 1000 {
			return usagef("--limit must be from 1 to 1000, not %d", q.Limit)
		}
		from, err := r.moment("--since", since)
		if err != nil {
			return err
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			sought, err := seek(ctx, c, ms)
			if err != nil {
				return err
			}
			rows, err := sought.deliveries(ctx, c, q)
			if err != nil {
				return err
			}
			rows = slices.DeleteFunc(rows, func(d admin.Delivery) bool { return d.At.Before(from) })
			if len(rows) == 0 && since == "" && len(ms) == 0 && onlyReceiver(q) {
				if err := knownReceiver(ctx, c, q.Receiver); err != nil {
					return err
				}
			}
			if err := r.print(rows, func(t *table) { r.deliveryRows(t, rows) }); err != nil {
				return err
			}
			if text := sought.leftOut(); text != "" {
				fmt.Fprintln(r.Err, text)
			}
			return nil
		})
	}
	return cmd
}

// onlyReceiver reports whether nothing is asked for but a receiver: with another
// filter, no rows say nothing of it.
func onlyReceiver(q client.DeliveryQuery) bool {
	return q.Receiver != "" && q == client.DeliveryQuery{Receiver: q.Receiver, Limit: q.Limit}
}

// knownReceiver is an error if the configuration has no receiver of that name, of
// which the history has nothing.
func knownReceiver(ctx context.Context, c *client.Client, name string) error {
	receivers, err := c.Receivers(ctx)
	if err != nil {
		return fmt.Errorf("ask which receivers there are: %w", err)
	}
	var names []string
	for _, there := range receivers {
		if there.Name == name {
			return nil
		}
		names = append(names, there.Name)
	}
	return fmt.Errorf("no receiver is called %q, in the configuration or in the history: there are %s", name, strings.Join(names, ", "))
}

func (con *console) deliveryRows(t *table, rows []admin.Delivery) {
	t.row("#", "TIME", "OUTCOME", "RECEIVER", "INTEGRATION", "GROUP", "FIRING", "RESOLVED", "REASON", "NODE", "LATENCY", "NOTES")
	for i := range rows {
		d := &rows[i]
		no := "-"
		if d.Seq != 0 {
			no = strconv.FormatUint(d.Seq, 10)
		}
		took := (time.Duration(d.TookMillis) * time.Millisecond).String()
		t.row(no, con.when(d.At), d.Outcome, d.Receiver, d.Integration, d.Group,
			strconv.FormatUint(uint64(d.Firing), 10), strconv.FormatUint(uint64(d.Resolved), 10), d.Reason,
			cmp.Or(d.NodeName, string(d.Node)), took, deliveryNotes(d))
	}
}

func deliveryNotes(d *admin.Delivery) string {
	var notes []string
	switch {
	case d.Unmerged:
		notes = append(notes, "without a quorum, not in the cluster's history yet")
	case d.Degraded:
		notes = append(notes, "without a quorum")
	}
	if d.Error != "" {
		notes = append(notes, d.Error)
	}
	return dash(strings.Join(notes, ": "))
}

// sought chooses deliveries by matchers of alerts. The history has groups only, and
// a group shows of its alerts what its labels say, and which ones are in it now.
type sought struct {
	matchers []*labels.Matcher
	// now are the groups that a matching alert is in.
	now map[string]bool
	// unsure counts the rows that were left out though a matching alert may have been
	// in their group; lacking are the labels that would decide, instead the arguments
	// that choose such groups, newest first.
	unsure  int
	lacking map[string]bool
	instead []string
}

// matchPage is how many rows are asked for at once where they are chosen here: the
// most that a node gives.
const matchPage = 1000

// seek asks which groups the matching alerts are in.
func seek(ctx context.Context, c *client.Client, ms []*labels.Matcher) (*sought, error) {
	s := &sought{matchers: ms, now: make(map[string]bool), lacking: make(map[string]bool)}
	if len(ms) == 0 {
		return s, nil
	}
	var filter []string
	for _, m := range ms {
		filter = append(filter, m.String())
	}
	groups, err := c.Groups(ctx, "", filter)
	if err != nil {
		return nil, fmt.Errorf("ask which groups the alerts are in: %w", err)
	}
	for _, g := range groups {
		s.now[groupOf(g.Receiver.Name, g.Labels)] = true
	}
	return s, nil
}

// groupOf tells groups apart: the API of groups does not give their keys.
func groupOf(receiver string, of map[string]string) string {
	return receiver + "\n" + labelWords(of)
}

// deliveries are the rows of q that are sought.
func (s *sought) deliveries(ctx context.Context, c *client.Client, q client.DeliveryQuery) ([]admin.Delivery, error) {
	if len(s.matchers) == 0 {
		return c.Deliveries(ctx, q)
	}
	limit, out := q.Limit, []admin.Delivery{}
	q.Limit = matchPage
	for {
		page, err := c.Deliveries(ctx, q)
		if err != nil {
			return nil, err
		}
		for i := range page {
			if s.takes(&page[i]) {
				out = append(out, page[i])
			}
			if len(out) == limit {
				return out, nil
			}
		}
		if len(page) < matchPage || page[len(page)-1].Seq == 0 {
			return out, nil
		}
		q.Before = page[len(page)-1].Seq
	}
}

// takes reports whether a row is sought, and counts it where that cannot be known.
func (s *sought) takes(d *admin.Delivery) bool {
	of := route.ParseKeyLabels(d.Group)
	var lacking []string
	for _, m := range s.matchers {
		value, has := of[m.Name]
		switch {
		case m.Matches(value):
		case has:
			return false
		default:
			lacking = append(lacking, m.Name)
		}
	}
	if len(lacking) == 0 || s.now[groupOf(d.Receiver, of)] {
		return true
	}
	s.unsure++
	for _, name := range lacking {
		s.lacking[name] = true
	}
	instead := labelWords(of)
	if instead == "" {
		instead = "--group " + shellWord(d.Group)
	}
	if len(s.instead) < 2 && !slices.Contains(s.instead, instead) {
		s.instead = append(s.instead, instead)
	}
	return false
}

// leftOut says what was left out because a label is missing, so that it is not taken for
// "nothing was sent"; empty if nothing was.
func (s *sought) leftOut() string {
	if s.unsure == 0 {
		return ""
	}
	return fmt.Sprintf("Notifications are per group, and groups without the label %s may have had this alert: %d of their notifications are not shown. Ask for their group: `tocsin deliveries %s`",
		strings.Join(slices.Sorted(maps.Keys(s.lacking)), ", "), s.unsure, strings.Join(s.instead, "`, `tocsin deliveries "))
}

func newWhy(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use:   "why ALERT [MATCHER...]",
		Short: "Explain why somebody was notified of an alert, or why no one was",
		Long: "Explain why somebody was notified of an alert, or why no one was: when it came and from\n" +
			"where, which route it took, what muted it, who was notified, and what comes next.\n" +
			"Times are in UTC.\n\n" +
			"If nothing like it fires, the story is of what ended in the last 24 hours.\n\n" + matcherForms,
		Example: `  tocsin why DiskFull
  tocsin why DiskFull instance=db1`,
		Args: between(1, -1, "an alertname or a matcher"),
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := parseMatchers(args); err != nil {
			return err
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			answer, err := c.Why(ctx, withAlertname(args))
			if err != nil {
				return err
			}
			if r.output == asJSON {
				return printJSON(r.Out, answer)
			}
			return answer.Write(r.Out)
		})
	}
	return cmd
}
