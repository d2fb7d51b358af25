package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
	"tocsin/httpapi/doctor"
)

func newAccess(s Streams) *cobra.Command {
	cmd, r := attach(group("access", "Show or set permissions for requests without a token"), s)
	cmd.AddCommand(newAccessShow(r), newAccessSet(r))
	return cmd
}

func newAccessShow(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show what those without a token may do",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				a, err := c.Access(ctx)
				if err != nil {
					return err
				}
				return r.showAccess(a)
			})
		},
	}
}

func newAccessSet(r *remote) *cobra.Command {
	var anonymous, loopback string
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Say what those without a token may do",
		Long: `Say what those without a token may do, on all nodes. Before it is said, they may
do what Alertmanager lets everybody do: read, post alerts, change silences. The
nodes' own machines, by loopback or the admin socket, may do all whatever is said.

With --loopback off, loopback is as good as any other address, and only the admin
socket and tokens say who it is. That is for a machine on which a proxy, or
somebody who may do less, reaches the node's port by 127.0.0.1.

With none or viewer a Prometheus that sends no token is refused, and no one is notified
of its alerts: give it one of the role ingest first. The answer says what is
refused from now on, and who posted to this node without a token lately.`,
		Example: "  tocsin access set --anonymous viewer\n  sudo tocsin access set --loopback off",
		Args:    nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			change, err := accessChange(anonymous, loopback)
			if err != nil {
				return usagef("%s: %w", cmd.CommandPath(), err)
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				a, err := c.SetAccess(ctx, change)
				if err != nil {
					return err
				}
				r.sayNo(&a)
				return r.showAccess(a)
			})
		},
	}
	cmd.Flags().StringVar(&anonymous, "anonymous", "", "What they may do: none, ingest, viewer or operator.")
	cmd.Flags().StringVar(&loopback, "loopback", "", "Whether who asks by loopback may do all: on or off.")
	return cmd
}

func accessChange(anonymous, loopback string) (admin.AccessChange, error) {
	var c admin.AccessChange
	if anonymous != "" {
		c.Anonymous = &anonymous
	}
	switch loopback {
	case "":
		if anonymous == "" {
			return c, errors.New("give --anonymous (none, ingest, viewer or operator) or --loopback (on or off)")
		}
	case "on", "off":
		on := loopback == "on"
		c.Loopback = &on
	default:
		return c, fmt.Errorf("--loopback is on or off, not %q", loopback)
	}
	return c, nil
}

func (con *console) showAccess(a admin.Access) error {
	if con.output == asJSON {
		return printJSON(con.Out, a)
	}
	fmt.Fprintf(con.Out, "Without a token: %s. Tokens: %d.\n", a.Anonymous, a.Tokens)
	if !a.Loopback {
		fmt.Fprintln(con.Out, "Loopback: as without a token. The admin socket (sudo tocsin ... on a node) may do all.")
	}
	con.showPosters(&a)
	if a.Anonymous != access.Operator && a.Tokens == 0 {
		fmt.Fprintln(con.Out, "Nobody has a token, so from other machines nobody may do more: `tocsin token create` makes one.")
	}
	return nil
}

// sayNo says what those without a token are refused, where that was just said.
func (con *console) sayNo(a *admin.Access) {
	var no []string
	if losesAlerts(a) {
		no = append(no, "posting alerts (any Prometheus that sends no token)")
	}
	if a.Anonymous == access.None || a.Anonymous == access.Ingest {
		no = append(no, "reading (also Prometheus scraping /metrics, amtool, Grafana, the web page)")
	}
	if a.Anonymous != access.Operator {
		no = append(no, "changing silences")
		con.printf("Refused without a token from now on: %s.\n", strings.Join(no, "; "))
	}
	if losesAlerts(a) && len(a.CutOff)+len(a.Refused) == 0 {
		con.printf("Next, unless every Prometheus has a token: %s. `tocsin doctor` shows which senders the nodes refuse.\n", doctor.IngestFix())
	}
}

// losesAlerts reports whether a Prometheus without a token is refused.
func losesAlerts(a *admin.Access) bool {
	return a.Anonymous == access.None || a.Anonymous == access.Viewer
}

// showPosters names those whose alerts are lost.
func (con *console) showPosters(a *admin.Access) {
	var reasons []string
	for _, p := range a.CutOff {
		reasons = append(reasons, p.Reason)
		con.printf("CUT OFF: %s posted alerts to this node without a token, %d times in the last 5 minutes, the last at %s. It is refused now, and no one is notified of its alerts.\n",
			p.Address, p.Posts, when(p.Last))
	}
	for _, p := range a.Refused {
		reasons = append(reasons, p.Reason)
		con.printf("REFUSED: %s, %d posts of alerts to this node in the last 5 minutes, the last at %s.\n", p.Address, p.Posts, when(p.Last))
	}
	if len(reasons) > 0 {
		con.printf("Next: %s. `tocsin doctor` shows which senders the nodes refuse.\n", doctor.IngestFix(reasons...))
	}
}

func newAudit(s Streams) *cobra.Command {
	cmd, r := attach(group("audit", "Show who changed what"), s)
	cmd.AddCommand(newAuditList(r))
	return cmd
}

func newAuditList(r *remote) *cobra.Command {
	var q client.AuditQuery
	var since, before string
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List what people changed, newest first",
		Example: `  tocsin audit list --since 24h
  tocsin audit list --who ann --action silence`,
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if q.Limit < 1 || q.Limit > 1000 {
				return usagef("--limit must be from 1 to 1000, not %d", q.Limit)
			}
			var err error
			if q.Since, err = r.moment("--since", since); err != nil {
				return err
			}
			if q.Until, err = r.moment("--until", before); err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				rows, err := c.Audit(ctx, q)
				if err != nil {
					return err
				}
				return r.print(rows, func(t *table) { r.auditRows(t, rows) })
			})
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&q.Who, "who", "", "Only what this one did: a token's or a user's name, or local.")
	fs.StringVar(&q.Action, "action", "", "Only this: an action such as silence.create, or its noun.")
	fs.StringVar(&q.Target, "target", "", "Only what was done to this: a silence's ID, a token's name.")
	fs.StringVar(&since, "since", "", "Only since then: a time (RFC 3339), or how long ago, such as 24h or 7d.")
	fs.StringVar(&before, "until", "", "Only before then, in the same words.")
	fs.Uint64Var(&q.Before, "before", 0, "Only those before this number: the last of the page before.")
	fs.IntVarP(&q.Limit, "limit", "n", 50, "How many, from 1 to 1000.")
	return cmd
}

// moment is a time, or how long ago it was; zero for nothing.
func (con *console) moment(flag, text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	d, err := model.ParseDuration(text)
	if err != nil {
		return time.Time{}, usagef("%s must be a time such as 2026-01-02T15:04:05Z, or how long ago, such as 24h; not %q", flag, text)
	}
	return con.now().Add(-time.Duration(d)), nil
}

func (con *console) auditRows(t *table, rows []admin.AuditRow) {
	t.row("#", "TIME", "WHO", "FROM", "NODE", "ACTION", "TARGET", "OUTCOME", "DETAIL")
	for i := range rows {
		a := &rows[i]
		t.row(strconv.FormatUint(a.Seq, 10), con.when(a.At), dash(a.Who), dash(a.From), dash(cmp.Or(a.NodeName, a.Node)),
			a.Action, dash(a.Target), a.Outcome, dash(a.Detail))
	}
}
