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
		Short: "List sent notifications, newest first",
		Long: "List sent notifications with their receiver and sending node, newest first. Matchers\n" +
			"select the groups whose labels match, or that currently contain a matching alert.\n\n" +
			"The history records groups, not alerts, and a group has only the labels in its\n" +
			"route's group_by. Notifications whose group lacks a matcher's label are counted below\n" +
			"the table, along with a command that lists them.\n\n" + matcherForms,
		Example: `  tocsin deliveries DiskFull
  tocsin deliveries cluster=~"eu-.*" --outcome failed`,
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.StringVarP(&q.Receiver, "receiver", "r", "", "Filter by receiver.")
	fs.StringVar(&q.Group, "group", "", "Filter by group key, as shown in the GROUP column.")
	fs.StringVar(&q.Integration, "integration", "", "Filter by integration.")
	fs.StringVar(&q.Outcome, "outcome", "", "Filter by outcome: sent, failed or expired.")
	fs.StringVar(&since, "since", "", "Start of the time range: an RFC 3339 time, or an age such as 24h or 7d.")
	fs.Uint64Var(&q.Before, "before", 0, "Sequence number to continue from: the last one of the previous listing.")
	fs.IntVarP(&q.Limit, "limit", "n", 20, "Maximum number of entries, from 1 to 1000.")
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

// filtersByReceiverOnly reports whether the receiver is the only filter in q. Only then does an
// empty result suggest a misspelled receiver.
func onlyReceiver(q client.DeliveryQuery) bool {
	return q.Receiver != "" && q == client.DeliveryQuery{Receiver: q.Receiver, Limit: q.Limit}
}

// checkReceiverExists returns an error if the configuration has no receiver called name.
func knownReceiver(ctx context.Context, c *client.Client, name string) error {
	receivers, err := c.Receivers(ctx)
	if err != nil {
		return fmt.Errorf("list receivers: %w", err)
	}
	var names []string
	for _, there := range receivers {
		if there.Name == name {
			return nil
		}
		names = append(names, there.Name)
	}
	return fmt.Errorf("receiver %q not found in the configuration or the history\nHint: the receivers are %s", name, strings.Join(names, ", "))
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

// deliveryFilter selects deliveries by alert matchers. The history records only groups, so a
// delivery matches if its group's labels match or the group contains a matching alert now.
type sought struct {
	matchers []*labels.Matcher
	// currentGroups holds the IDs of the groups that contain a matching alert.
	now map[string]bool
	// undecided counts the deliveries that were skipped because their group lacks a matcher's label.
	unsure int
	// missingLabels holds the names of those labels.
	lacking map[string]bool
	// suggestions holds arguments that select the skipped groups, newest first.
	instead []string
}

// deliveryPageSize is the page size for filtering on the client. It is the API's maximum.
const matchPage = 1000

// newDeliveryFilter returns a filter for ms. It fetches the groups that contain matching alerts.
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
		return nil, fmt.Errorf("list alert groups: %w", err)
	}
	for _, g := range groups {
		s.now[groupOf(g.Receiver.Name, g.Labels)] = true
	}
	return s, nil
}

// groupID identifies a group by receiver and labels, because the v2 API does not return group keys.
func groupOf(receiver string, of map[string]string) string {
	return receiver + "\n" + labelWords(of)
}

// fetch returns up to q.Limit deliveries that match both q and the filter.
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

// matches reports whether d matches the filter. It records deliveries for which this cannot be
// decided.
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

// undecidedNotice describes the undecided deliveries, so that an empty table is not mistaken for
// "nothing was sent". It returns "" if there are none.
func (s *sought) leftOut() string {
	if s.unsure == 0 {
		return ""
	}
	return fmt.Sprintf("Not shown: %s for groups that lack the label %s and may have contained this alert.\nHint: query by group with `tocsin deliveries %s`",
		count(s.unsure, "notification"), strings.Join(slices.Sorted(maps.Keys(s.lacking)), ", "), strings.Join(s.instead, "`, `tocsin deliveries "))
}

func newWhy(s Streams) *cobra.Command {
	cmd, r := attach(&cobra.Command{
		Use:   "why ALERT [MATCHER...]",
		Short: "Explain why an alert was or was not notified",
		Long: "Show the timeline of an alert: when and from where it arrived, which route it took,\n" +
			"what muted it, who was notified, and what happens next. Times are in UTC.\n\n" +
			"If no matching alert is firing, it shows those that resolved in the last 24 hours.\n\n" + matcherForms,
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
