package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newTokenCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("token", "Create, list and revoke API tokens"), s)
	cmd.Long = `Create, list and revoke API tokens. Each token has a role: ingest can post alerts,
viewer can read, operator can also change silences and read the audit log, admin can
do everything, and partner is for a partner cluster. See "tocsin help access".`
	cmd.AddCommand(newTokenCreateCmd(r), newTokenListCmd(r), newTokenRevokeCmd(r))
	return cmd
}

// tokenFlags holds the flags of `token create`.
type tokenFlags struct {
	name, role, team, secretPath string
	ttl                          time.Duration
}

func newTokenCreateCmd(r *remote) *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:   "create [NAME]",
		Short: "Create an API token",
		Long:  "Create an API token and print its secret. The secret cannot be shown again.",
		Example: `  tocsin token create prometheus --role ingest --to /etc/prometheus/tocsin.token
  tocsin token create --name ann --role operator --ttl 90d`,
		Args: argsBetween(0, 1, "at most one token name"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				f.name = args[0]
			}
			return r.createToken(cmd, f)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&f.name, "name", "", "Name of the token, such as the user or service that holds it.")
	fs.StringVar(&f.role, "role", "", "Role of the token: ingest, viewer, operator, admin or partner.")
	fs.StringVar(&f.team, "team", "", "Team to restrict the token's changes to. See \"tocsin help teams\".")
	fs.Var(walltime.NewDurationFlag(&f.ttl, 0), "ttl", "Lifetime of the token, such as 90d. With 0, it never expires.")
	fs.StringVar(&f.secretPath, "to", "", "New file to write the secret to, with mode 0600, instead of printing it.")
	return cmd
}

func (r *remote) createToken(cmd *cobra.Command, f tokenFlags) error {
	if f.name == "" {
		return usageErrorf("%s requires a name, such as the user or service that will hold the token", cmd.CommandPath())
	}
	if f.role == "" {
		return usageErrorf("%s requires --role: ingest, viewer, operator, admin or partner", cmd.CommandPath())
	}
	secretOut, err := createSecretFile("--to", f.secretPath)
	if err != nil {
		return err
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		t, err := c.CreateToken(ctx, apitypes.CreateTokenRequest{Name: f.name, Role: f.role, Team: f.team, TTL: int64(f.ttl.Seconds())})
		if err != nil {
			return secretOut.discard(err)
		}
		if t.Team != "" {
			r.warnIfAnonymousCanWrite(ctx, c)
		}
		return r.con.printToken(t, secretOut)
	})
}

// warnIfAnonymousCanWrite warns if anonymous requests may post alerts. A team could then bypass its
// token's restrictions by omitting the token.
func (r *remote) warnIfAnonymousCanWrite(ctx context.Context, c *client.Client) {
	if st, err := c.Status(ctx); err == nil && !rejectsAnonymousAlerts(st.Node.AnonymousRole) {
		fmt.Fprintf(r.con.stderr, "Warning: requests without a token have the role %s, for the alerts of all teams. "+
			"`tocsin help access` shows how to restrict them.\n", st.Node.AnonymousRole)
	}
}

// rejectsAnonymousAlerts reports whether alerts without a token are rejected if anonymous requests
// have the given role.
func rejectsAnonymousAlerts(role string) bool {
	return role == apitypes.RoleNone || role == apitypes.RoleViewer
}

// formatRole returns the role of t, with its team if it has one.
func formatRole(t apitypes.Token) string {
	if t.Team == "" {
		return t.Role
	}
	return t.Role + " (team " + t.Team + ")"
}

func (con *console) printToken(t apitypes.Token, secretOut *secretFile) error {
	if secretOut != nil {
		if err := secretOut.write(t.Secret); err != nil {
			return fmt.Errorf("token %s was created but not saved: %w\nHint: revoke it with `tocsin token revoke %s`",
				t.Name, err, model.ShellQuote(t.Name))
		}
		t.Secret = ""
		con.printf("Created token %s with role %s. It %s. Its secret is in %s.\n", t.Name, formatRole(t), formatTokenExpiry(t), secretOut.path)
	} else {
		con.printf("Created token %s with role %s. It %s.\n"+
			"Save its secret now; it cannot be shown again:\n\n%s\n", t.Name, formatRole(t), formatTokenExpiry(t), t.Secret)
	}
	return con.printIfJSON(t)
}

func formatTokenExpiry(t apitypes.Token) string {
	if t.Expires.IsZero() {
		return "never expires"
	}
	return "expires at " + formatTime(t.Expires)
}

func newTokenListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List API tokens",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.Tokens(ctx)
			if err != nil {
				return err
			}
			return r.con.print(all, func(t *table) { writeTokenRows(t, all) })
		}),
	}
}

func writeTokenRows(t *table, all []apitypes.Token) {
	t.row("NAME", "ROLE", "CREATED", "BY", "EXPIRES", "ID")
	for _, k := range all {
		expires := "never"
		if !k.Expires.IsZero() {
			expires = formatTime(k.Expires)
		}
		if k.Expired {
			expires += " (expired)"
		}
		t.row(k.Name, formatRole(k), formatTime(k.Created), orDash(k.CreatedBy), expires, k.ID)
	}
}

func newTokenRevokeCmd(r *remote) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke an API token",
		Long: `Revoke an API token immediately on all nodes. If it is an ingest token and anonymous
requests cannot post alerts, the command asks for confirmation unless you pass --yes.`,
		Args: argsBetween(1, 1, "a token name from `tocsin token list`"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				if err := r.confirmRevoke(cmd, args[0]); err != nil {
					return err
				}
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				err := c.RevokeToken(ctx, args[0])
				if client.IsNotFound(err) {
					return fmt.Errorf("token %q not found\nHint: `tocsin token list` lists the tokens", args[0])
				}
				if err != nil {
					return err
				}
				r.con.printf("Revoked token %s.\n", args[0])
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "Do not prompt for confirmation.")
	return cmd
}

// confirmRevoke asks for confirmation if revoking the token could cause alerts to be rejected.
// Token usage is not tracked, so it assumes that the token is in use.
func (r *remote) confirmRevoke(cmd *cobra.Command, name string) error {
	needsConfirmation := false
	err := r.call(cmd, func(ctx context.Context, c *client.Client) error {
		all, err := c.Tokens(ctx)
		isIngestToken := func(t apitypes.Token) bool { return t.Name == name && t.Role == apitypes.RoleIngest && !t.Expired }
		if err != nil || !slices.ContainsFunc(all, isIngestToken) {
			return err
		}
		st, err := c.Status(ctx)
		needsConfirmation = rejectsAnonymousAlerts(st.Node.AnonymousRole)
		return err
	})
	if err != nil || !needsConfirmation {
		return err
	}
	fmt.Fprintf(r.con.stderr, "Alerts posted with token %s will be rejected, and no one will be notified of them.\n"+
		"First give each Prometheus that uses it a new token: `tocsin token create NAME --role ingest --to FILE`.\n", name)
	return r.con.confirm()
}
