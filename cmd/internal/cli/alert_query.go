package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/charmbracelet/x/ansi"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

// markMuted fills in Status.MutedBy, the time intervals that mute each alert. It needs the
// alert groups, because the API reports muting only there. If an alert is muted for all its
// receivers, markMuted also sets its state to suppressed.
func markMuted(alerts []client.Alert, groups []client.AlertGroup) {
	mutedBy, notified := make(map[string][]string), make(map[string]bool)
	for _, g := range groups {
		for i := range g.Alerts {
			a := &g.Alerts[i]
			mutedBy[a.Fingerprint] = append(mutedBy[a.Fingerprint], a.Status.MutedBy...)
			notified[a.Fingerprint] = notified[a.Fingerprint] || len(a.Status.MutedBy) == 0
		}
	}
	for i := range alerts {
		a := &alerts[i]
		if len(mutedBy[a.Fingerprint]) == 0 {
			continue
		}
		slices.Sort(mutedBy[a.Fingerprint])
		a.Status.MutedBy = slices.Compact(mutedBy[a.Fingerprint])
		if !notified[a.Fingerprint] {
			a.Status.State = stateSuppressed
		}
	}
}

// stateSuppressed is the API state of a silenced, inhibited or muted alert.
const stateSuppressed = "suppressed"

// alertState returns the state to display for an alert. For a suppressed alert, it returns the
// first of "inhibited", "muted" and "silenced" that applies.
func alertState(s *client.AlertStatus) string {
	switch {
	case s.State != stateSuppressed:
		return s.State
	case len(s.InhibitedBy) > 0:
		return "inhibited"
	case len(s.MutedBy) > 0:
		return "muted"
	default:
		return "silenced"
	}
}

// formatSuppressors lists the silences, alerts, time intervals and acknowledgements that suppress
// the alert's notifications.
func (con *console) formatSuppressors(a *client.Alert, names *suppressors) string {
	s := &a.Status
	var inhibiting []string
	for _, id := range s.InhibitedBy {
		inhibiting = append(inhibiting, cmp.Or(names.alertNames[id], id))
	}
	var silences []string
	for _, id := range s.SilencedBy {
		silences = append(silences, con.shortID(id))
	}
	var parts []string
	for _, kind := range []struct {
		label string
		names []string
	}{{"silence", silences}, {"alert", inhibiting}, {"time interval", s.MutedBy}, {"ack", names.ackAuthors[a.Fingerprint]}} {
		if len(kind.names) > 0 {
			parts = append(parts, kind.label+" "+strings.Join(kind.names, ", "))
		}
	}
	return strings.Join(parts, "; ")
}

// suppressors holds the names that formatSuppressors displays. Both maps are keyed by alert
// fingerprint.
type suppressors struct {
	// alertNames holds the name and labels of inhibiting alerts.
	alertNames map[string]string
	// ackAuthors holds the authors of each alert's acknowledgements.
	ackAuthors map[string][]string
}

// ackAuthors returns the authors of acks by alert fingerprint.
func ackAuthors(acks []apitypes.Ack) map[string][]string {
	out := make(map[string][]string)
	for i := range acks {
		for _, a := range acks[i].Alerts {
			out[a.Fingerprint] = append(out[a.Fingerprint], acks[i].By)
		}
	}
	return out
}

// fetchAlertNames returns the name and labels of the alerts that inhibit the given ones, by fingerprint.
func fetchAlertNames(ctx context.Context, c *client.Client, alerts []client.Alert) (map[string]string, error) {
	var inhibiting []string
	for i := range alerts {
		inhibiting = append(inhibiting, alerts[i].Status.InhibitedBy...)
	}
	if len(inhibiting) == 0 {
		return nil, nil
	}
	slices.Sort(inhibiting)
	all, err := c.AlertsIncluding(ctx, slices.Compact(inhibiting))
	if err != nil {
		return nil, fmt.Errorf("list inhibiting alerts: %w", err)
	}
	out := make(map[string]string, len(all))
	for i := range all {
		out[all[i].Fingerprint] = strings.TrimSpace(all[i].Labels[alertnameLabel] + " " + formatOtherLabels(&all[i]))
	}
	return out, nil
}

const alertnameLabel = "alertname"

func newAlertQueryCmd(r *remote) *cobra.Command {
	var q client.AlertQuery
	var all, groups, unfold bool
	cmd := &cobra.Command{
		Use:     "query [MATCHER...]",
		Aliases: []string{"list"},
		Short:   "List alerts, most severe first",
		Long: "List the alerts that match all matchers, ordered by severity and then newest first.\n" +
			"By default, only active alerts are listed, and the others are counted below the table.\n\n" +
			"The BY column shows the silence, inhibiting alert, time interval or acknowledgement\n" +
			"that suppresses notifications. An alert that is muted for only some receivers is\n" +
			"shown as active.\n\n" +
			"--groups lists the rows of the web UI instead, with who was notified and who is on it.\n\n" +
			"Lines are truncated to the terminal's width. Use -o wide to see them in full.\n\n" + matcherHelp,
		RunE: r.runWithFilter(func(ctx context.Context, c *client.Client, filter []string) error {
			q.Filter = filter
			if all {
				q.Active = true
				q.Silenced = true
				q.Inhibited = true
				q.Unprocessed = true
			}
			if !q.Active && !q.Silenced && !q.Inhibited && !q.Unprocessed {
				q.Active = true
			}
			if groups || unfold {
				return r.queryGroups(ctx, c, q, unfold)
			}
			_, err := r.queryAlerts(ctx, c, q)
			return err
		}),
	}
	cmd.ValidArgsFunction = r.completeAlerts()
	fs := cmd.Flags()
	fs.BoolVarP(&all, "all", "A", false, "Show alerts in all states.")
	fs.BoolVarP(&q.Active, "active", "a", false, "Show active alerts.")
	fs.BoolVarP(&q.Silenced, "silenced", "s", false, "Show silenced alerts.")
	fs.BoolVarP(&q.Inhibited, "inhibited", "i", false, "Show inhibited alerts.")
	fs.BoolVarP(&q.Unprocessed, "unprocessed", "u", false, "Show alerts that were received but not yet grouped.")
	fs.BoolVarP(&groups, "groups", "g", false, "Show groups instead of alerts. Three or more groups of one rule share a row.")
	fs.BoolVar(&unfold, "unfold", false, "Like --groups, but with a row for every group.")
	fs.StringVarP(&q.Receiver, "receiver", "r", "", "Filter by receiver (regular expression), including alerts that were escalated to it.")
	return cmd
}

// queryAllStates returns a query for the alerts that match filter, whatever their state.
func queryAllStates(filter []string) client.AlertQuery {
	return client.AlertQuery{Active: true, Silenced: true, Inhibited: true, Unprocessed: true, Filter: filter}
}

// alertDetails fetches what is shown beside the alerts. Each function sends its requests only once.
type alertDetails struct {
	mutedGroups func() ([]client.AlertGroup, error)
	acks        func() ([]apitypes.Ack, error)
	notes       func() (string, error)
}

func newAlertDetails(ctx context.Context, c *client.Client, q client.AlertQuery) alertDetails {
	return alertDetails{
		mutedGroups: sync.OnceValues(func() ([]client.AlertGroup, error) { return c.MutedGroups(ctx, q.Receiver, q.Filter) }),
		acks:        sync.OnceValues(func() ([]apitypes.Ack, error) { return c.Acks(ctx) }),
		notes:       sync.OnceValues(func() (string, error) { return fetchTableNotes(ctx, c, q) }),
	}
}

// prefetch fetches the details in the order of their use. It sends one request at a time, because a
// node limits concurrent reads. Whoever uses a result reports its error.
func (d alertDetails) prefetch(isTable bool) {
	if _, err := d.mutedGroups(); err == nil && isTable {
		_, _ = d.acks()
		_, _ = d.notes()
	}
}

func (r *remote) queryAlerts(ctx context.Context, c *client.Client, q client.AlertQuery) (listed int, err error) {
	var prefetching sync.WaitGroup
	defer prefetching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	details, isTable := newAlertDetails(ctx, c, q), r.con.output != formatJSON
	prefetching.Go(func() { details.prefetch(isTable) })
	alerts, err := c.Alerts(ctx, q)
	if err != nil {
		return 0, err
	}
	groups, err := details.mutedGroups()
	if err != nil {
		return 0, fmt.Errorf("list alert groups: %w", err)
	}
	markMuted(alerts, groups)
	if !isTable {
		return len(alerts), printJSON(r.con.stdout, alerts)
	}
	return len(alerts), r.printAlertTable(ctx, c, alerts, details)
}

// printAlertTable prints the alerts, followed by notes. These go to stderr so that scripts can count lines.
func (r *remote) printAlertTable(ctx context.Context, c *client.Client, alerts []client.Alert, details alertDetails) error {
	alertNames, err := fetchAlertNames(ctx, c, alerts)
	if err != nil {
		return err
	}
	acks, err := details.acks()
	if err != nil {
		return fmt.Errorf("list acknowledgements: %w", err)
	}
	alerts = sortedByUrgency(alerts)
	err = r.con.printTruncated(nil, func(t *table) { r.con.writeAlertRows(t, alerts, &suppressors{alertNames, ackAuthors(acks)}) })
	if err != nil {
		return err
	}
	notes, err := details.notes()
	fmt.Fprint(r.con.stderr, notes)
	return err
}

// sortedByUrgency returns the alerts in the order of the web UI. It sorts indexes, because an alert is costly
// to rank and to move.
func sortedByUrgency(alerts []client.Alert) []client.Alert {
	ranks, order := make([]describe.Rank, len(alerts)), make([]int, len(alerts))
	for i := range alerts {
		ranks[i] = rankOf(&alerts[i])
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Or(ranks[i].Compare(ranks[j]), i-j) })
	sorted := make([]client.Alert, len(alerts))
	for to, from := range order {
		sorted[to] = alerts[from]
	}
	return sorted
}

func rankOf(a *client.Alert) describe.Rank {
	urgency := alert.ParseUrgency(a.Labels[alert.SeverityLabel])
	return describe.Rank{Muted: a.Status.State == stateSuppressed, Urgency: urgency, StartsAt: alert.Nanos(a.StartsAt)}
}

// titleOf returns the alert's summary, or else its name, and what that omits of its location.
// The alerts of a rule often have the same summary, and their labels do not fit the terminal.
func titleOf(a *client.Alert) string {
	one := plainAlerts(*a)
	where := slices.DeleteFunc(describe.Where(one), func(part string) bool { return strings.Contains(describe.Summary(one[0]), part) })
	return strings.TrimSpace(describe.Title(one) + " " + where.String())
}

// plainAlerts converts the labels and annotations of alerts for package alert.
func plainAlerts(alerts ...client.Alert) []*alert.Alert {
	out := make([]*alert.Alert, len(alerts))
	for i := range alerts {
		a := &alerts[i]
		out[i] = &alert.Alert{
			Labels:      alert.NewLabels(a.Labels),
			Annotations: alert.NewAnnotations(a.Annotations),
			StartsAt:    alert.Nanos(a.StartsAt),
		}
	}
	return out
}

func (con *console) writeAlertRows(t *table, alerts []client.Alert, names *suppressors) {
	t.row("SEVERITY", "STARTED", "ALERTNAME", "STATE", "SUMMARY", "BY", "LABELS")
	for i := range alerts {
		a := &alerts[i]
		severity := cmp.Or(wording.Truncate(a.Labels[alert.SeverityLabel], 24), alert.Other.String())
		t.row(severity, con.formatTime(a.StartsAt), a.Labels[alertnameLabel], alertState(&a.Status),
			titleOf(a), orDash(con.formatSuppressors(a, names)), orDash(formatOtherLabels(a)))
	}
}

// formatOtherLabels formats all of an alert's labels except alertname.
func formatOtherLabels(a *client.Alert) string {
	others := maps.Clone(a.Labels)
	delete(others, alertnameLabel)
	return formatLabelArgs(others)
}

// fetchTableNotes returns the lines below the table, even with an error. They count the alerts that q
// excludes by state, so that an empty table is not mistaken for "nothing is firing".
func fetchTableNotes(ctx context.Context, c *client.Client, q client.AlertQuery) (notes string, err error) {
	// Warn if notifications are paused, because the user would otherwise assume that the active
	// alerts were notified. Ignore errors, because the user may lack permission to read the status.
	if st, err := c.Status(ctx); err == nil {
		if st.Node.Paused != "" {
			notes = st.Node.Paused + "\n"
		}
		if st.Node.AlertsUnconfirmed {
			notes += "The alerts " + unconfirmedText + ".\n"
		}
	}
	if q.Active && q.Silenced && q.Inhibited {
		return notes, nil
	}
	all := q
	all.Active = !q.Active
	all.Silenced = true
	all.Inhibited = true
	found, err := c.AlertStatuses(ctx, all)
	if err != nil {
		return notes, fmt.Errorf("count hidden alerts: %w", err)
	}
	if text := formatHiddenCounts(found, q); text != "" {
		notes += text + "\n"
	}
	return notes, nil
}

// formatHiddenCounts returns a line with the number of alerts in each state that q excludes, or ""
// if there are none. As in the web UI, an alert that is both inhibited and silenced counts as
// inhibited.
func formatHiddenCounts(found []client.AlertStatus, q client.AlertQuery) string {
	var active, silenced, inhibited int
	for i := range found {
		s := &found[i]
		isActive := s.State == "active"
		isSilenced := len(s.SilencedBy) > 0
		isInhibited := len(s.InhibitedBy) > 0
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
	var counts []string
	for _, kind := range []struct {
		n     int
		label string
	}{{active, "active"}, {inhibited, "inhibited"}, {silenced, "silenced"}} {
		if kind.n > 0 {
			counts = append(counts, fmt.Sprintf("%d %s", kind.n, kind.label))
		}
	}
	if len(counts) == 0 {
		return ""
	}
	return strings.Join(counts, ", ") + " not shown (use -A to show them)"
}

// queryGroups prints the rows of the web UI's list, followed by the notes of the list of alerts.
func (r *remote) queryGroups(ctx context.Context, c *client.Client, q client.AlertQuery, unfold bool) error {
	rows, err := c.GroupRows(ctx, q, unfold)
	if err != nil {
		return err
	}
	// A long cell must not push the next ones out of a narrow terminal.
	fit := func(text string, percent int) string {
		if r.con.width == 0 || r.con.output != formatTable {
			return text
		}
		return ansi.Truncate(oneLine(text), r.con.width*percent/100, "…")
	}
	err = r.con.printTruncated(rows, func(t *table) {
		t.row("SEVERITY", "STARTED", "ALERTS", "WHAT", "ON IT", "NOTIFIED", "SUMMARY")
		for _, g := range rows {
			onIt, summary := orDash(strings.Join(g.AckedBy, ", ")), g.Title
			if g.Acked > 0 && g.Acked < g.Alerts {
				onIt = fmt.Sprintf("%d/%d %s", g.Acked, g.Alerts, onIt)
			}
			if g.Groups > 1 {
				summary = fmt.Sprintf("%d groups: %s", g.Groups, summary)
			}
			t.row(g.Severity, r.con.formatTime(g.Since), fmt.Sprint(g.Alerts),
				fit(g.Name+" "+g.Where, 27), fit(onIt, 13), fit(g.Notified.Text(r.con.now()), 35), summary)
		}
	})
	if err != nil || r.con.output == formatJSON {
		return err
	}
	notes, err := fetchTableNotes(ctx, c, q)
	fmt.Fprint(r.con.stderr, notes)
	return err
}
