package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
	"tocsin/httpapi/doctor"
)

func newAccessCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("access", "Show or set permissions for requests without a token"), s)
	cmd.AddCommand(newAccessShowCmd(r), newAccessSetCmd(r))
	return cmd
}

func newAccessShowCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show the access policy for anonymous requests",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				a, err := c.Access(ctx)
				if err != nil {
					return err
				}
				return r.con.printAccess(a)
			})
		},
	}
}

func newAccessSetCmd(r *remote) *cobra.Command {
	var anonymous, loopback string
	cmd := &cobra.Command{
		Use:   "set",
		Short: "Set the access policy for anonymous requests",
		Long: `Set the access policy for anonymous requests on all nodes. By default, they have
the operator role, as in Alertmanager: they can read, post alerts and change
silences. Requests over loopback or the admin socket have the admin role.

With --loopback off, loopback is treated like any other address. Use this if a
proxy or a less privileged user can reach the node's port on 127.0.0.1.

Warning: with --anonymous none or viewer, Tocsin rejects alerts from any Prometheus
that sends no token. Give each Prometheus an ingest token first. The command lists
the senders that recently posted to this node without one.`,
		Example: "  tocsin access set --anonymous viewer\n  sudo tocsin access set --loopback off",
		Args:    noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			change, err := parseAccessChange(anonymous, loopback)
			if err != nil {
				return usageErrorf("%s: %w", cmd.CommandPath(), err)
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				a, err := c.SetAccess(ctx, change)
				if err != nil {
					return err
				}
				r.con.printDenied(&a)
				return r.con.printAccess(a)
			})
		},
	}
	cmd.Flags().StringVar(&anonymous, "anonymous", "", "Role of anonymous requests: none, ingest, viewer or operator.")
	cmd.Flags().StringVar(&loopback, "loopback", "", "Admin access for loopback requests: on or off.")
	return cmd
}

func parseAccessChange(anonymous, loopback string) (apitypes.SetAccessRequest, error) {
	var c apitypes.SetAccessRequest
	if anonymous != "" {
		c.Anonymous = &anonymous
	}
	switch loopback {
	case "":
		if anonymous == "" {
			return c, errors.New("specify --anonymous (none, ingest, viewer or operator) or --loopback (on or off)")
		}
	case "on", "off":
		on := loopback == "on"
		c.Loopback = &on
	default:
		return c, fmt.Errorf("--loopback must be on or off, not %q", loopback)
	}
	return c, nil
}

func (con *console) printAccess(a apitypes.AccessPolicy) error {
	if con.output == formatJSON {
		return printJSON(con.stdout, a)
	}
	fmt.Fprintf(con.stdout, "Anonymous role: %s. Tokens: %d.\n", a.Anonymous, a.Tokens)
	if !a.Loopback {
		fmt.Fprintln(con.stdout, "Loopback requests are anonymous. The admin socket (sudo tocsin ... on a node) has the admin role.")
	}
	con.printRejectedSenders(&a)
	if a.Anonymous != apitypes.RoleOperator && a.Tokens == 0 {
		fmt.Fprintln(con.stdout, "No tokens exist, so remote clients are limited to this role. Create one with `tocsin token create`.")
	}
	return nil
}

// printDenied lists the kinds of anonymous request that the policy denies. It is called after the
// policy has been set.
func (con *console) printDenied(a *apitypes.AccessPolicy) {
	var denied []string
	if rejectsAnonymousAlerts(a) {
		denied = append(denied, "posting alerts (any Prometheus that sends no token)")
	}
	if a.Anonymous == apitypes.RoleNone || a.Anonymous == apitypes.RoleIngest {
		denied = append(denied, "reading (also Prometheus scraping /metrics, amtool, Grafana, the web UI)")
	}
	if a.Anonymous != apitypes.RoleOperator {
		denied = append(denied, "changing silences")
		con.printf("Anonymous requests are now denied for: %s.\n", strings.Join(denied, "; "))
	}
	if rejectsAnonymousAlerts(a) && len(a.CutOff)+len(a.Refused) == 0 {
		con.printf("Hint: unless every Prometheus has a token, %s. `tocsin doctor` lists rejected senders.\n", doctor.IngestFix(a.AccessBlock))
	}
}

// rejectsAnonymousAlerts reports whether the policy rejects alerts that are posted without a token.
func rejectsAnonymousAlerts(a *apitypes.AccessPolicy) bool {
	return a.Anonymous == apitypes.RoleNone || a.Anonymous == apitypes.RoleViewer
}

// printRejectedSenders lists the senders whose alerts are being rejected.
func (con *console) printRejectedSenders(a *apitypes.AccessPolicy) {
	var reasons []string
	for _, p := range a.CutOff {
		reasons = append(reasons, p.Reason)
		con.printf("CUT OFF: %s posted alerts to this node without a token %s in the last 5 minutes, most recently at %s. Its alerts are now rejected, and no one is notified of them.\n",
			p.Address, pluralize(p.Posts, "time"), formatTime(p.Last))
	}
	for _, p := range a.Refused {
		if !rejectsAnonymousAlerts(a) && p.Reason != apitypes.ReasonWrongRole {
			continue // rejected under an earlier policy; the current one accepts its alerts
		}
		reasons = append(reasons, p.Reason)
		con.printf("REFUSED: %s posted alerts to this node %s in the last 5 minutes, most recently at %s.\n", p.Address, pluralize(p.Posts, "time"), formatTime(p.Last))
	}
	if len(reasons) > 0 {
		con.printf("Hint: %s. `tocsin doctor` lists rejected senders.\n", doctor.IngestFix(a.AccessBlock, reasons...))
	}
}
