package cli

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newToken(s Streams) *cobra.Command {
	cmd, r := attach(group("token", "Create, list and revoke API tokens"), s)
	cmd.Long = `Create, list and revoke API tokens. Each token has a role: ingest can post alerts,
	viewer can read, operator can also change silences and read the audit log, admin can
	do everything, and partner is for a partner cluster. See "tocsin help access".`
	cmd.AddCommand(newTokenCreate(r), newTokenList(r), newTokenRevoke(r))
	return cmd
}

// tokenFlags holds the flags of `token create`.
type tokenFlags struct {
	name, role, team, ttl, to string
}

func newTokenCreate(r *remote) *cobra.Command {
	var f tokenFlags
	cmd := &cobra.Command{
		Use:   "create [NAME]",
		Short: "Create an API token",
		Long:  "Create an API token and print its secret. The secret cannot be shown again.",
		Example: `  tocsin token create prometheus --role ingest --to /etc/prometheus/tocsin.token
  tocsin token create --name ann --role operator --ttl 90d`,
		Args: between(0, 1, "at most one token name"),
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
	fs.StringVar(&f.ttl, "ttl", "0", "Lifetime of the token, such as 90d. With 0, it never expires.")
	fs.StringVar(&f.to, "to", "", "New file to write the secret to, with mode 0600, instead of printing it.")
	return cmd
}

func (r *remote) createToken(cmd *cobra.Command, f tokenFlags) error {
	if f.name == "" {
		return usagef("%s requires a name, such as the user or service that will hold the token", cmd.CommandPath())
	}
	if f.role == "" {
		return usagef("%s requires --role: ingest, viewer, operator, admin or partner", cmd.CommandPath())
	}
	ttl, err := model.ParseDuration(f.ttl)
	if err != nil {
		return usagef("--ttl: %v", err)
	}
	out, err := openSecret("--to", f.to)
	if err != nil {
		return err
	}
	return r.call(cmd, func(ctx context.Context, c *client.Client) error {
		t, err := c.CreateToken(ctx, admin.NewToken{Name: f.name, Role: f.role, Team: f.team, TTL: int64(time.Duration(ttl).Seconds())})
		if err != nil {
			return out.giveUp(err)
		}
		if t.Team != "" {
			r.warnOfAnonymous(ctx, c)
		}
		return r.showToken(t, out)
	})
}

// warnIfAnonymousCanWrite warns if a team could bypass its token's restrictions by sending no
// token.
func (r *remote) warnOfAnonymous(ctx context.Context, c *client.Client) {
	if a, err := c.Access(ctx); err == nil && a.Anonymous.Allows(access.Ingest) {
		fmt.Fprintf(r.Err, "Warning: requests without a token have the role %s, for the alerts of all teams. `tocsin help access` shows how to restrict them.\n", a.Anonymous)
	}
}

// formatRole returns the role of t, with its team if it has one.
func roleOf(t admin.Token) string {
	if t.Team == "" {
		return t.Role.String()
	}
	return t.Role.String() + " (team " + t.Team + ")"
}

func (con *console) showToken(t admin.Token, out *secretFile) error {
	if out != nil {
		if err := out.write(t.Secret); err != nil {
			return fmt.Errorf("token %s was created but not saved: %w\nHint: revoke it with `tocsin token revoke %s`", t.Name, err, t.Name)
		}
		t.Secret = ""
		con.printf("Created token %s with role %s. It %s. Its secret is in %s.\n", t.Name, roleOf(t), until(t), out.path)
	} else {
		con.printf("Created token %s with role %s. It %s.\n"+
			"Save its secret now; it cannot be shown again:\n\n%s\n", t.Name, roleOf(t), until(t), t.Secret)
	}
	if con.output == asJSON {
		return printJSON(con.Out, t)
	}
	return nil
}

func until(t admin.Token) string {
	if t.Expires.IsZero() {
		return "never expires"
	}
	return "expires at " + when(t.Expires)
}

// secretFile is the destination of a new secret. It is created first, so that no token is issued
// that cannot be saved. A nil *secretFile means that the secret is printed.
type secretFile struct {
	path string
	file *os.File
}

func openSecret(flag, path string) (*secretFile, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return &secretFile{path, f}, nil
}

func (s *secretFile) write(secret string) error {
	_, err := s.file.WriteString(secret + "\n")
	if cerr := s.file.Close(); err == nil {
		err = cerr
	}
	return err
}

// discard removes the empty file and returns err.
func (s *secretFile) giveUp(err error) error {
	if s != nil {
		_ = s.file.Close()
		_ = os.Remove(s.path)
	}
	return err
}

func newTokenList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List API tokens",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.Tokens(ctx)
				if err != nil {
					return err
				}
				return r.print(all, func(t *table) { tokenRows(t, all) })
			})
		},
	}
}

func tokenRows(t *table, all []admin.Token) {
	t.row("NAME", "ROLE", "CREATED", "BY", "EXPIRES", "ID")
	for _, k := range all {
		expires := "never"
		if !k.Expires.IsZero() {
			expires = when(k.Expires)
		}
		if k.Expired {
			expires += " (expired)"
		}
		t.row(k.Name, roleOf(k), when(k.Created), dash(k.CreatedBy), expires, k.ID)
	}
}

func newTokenRevoke(r *remote) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{
		Use:   "revoke NAME",
		Short: "Revoke an API token",
		Long: `Revoke an API token immediately on all nodes. If it is an ingest token and anonymous
		requests cannot post alerts, the command asks for confirmation unless you pass --yes.`,
		Args: between(1, 1, "a token name from `tocsin token list`"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !yes {
				if err := r.agreeToRevoke(cmd, args[0]); err != nil {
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
				r.printf("Revoked token %s.\n", args[0])
				return nil
			})
		},
	}
	cmd.Flags().BoolVar(&yes, "yes", false, "Do not prompt for confirmation.")
	return cmd
}

// confirmRevoke asks for confirmation if revoking the token could cause alerts to be rejected.
// Token usage is not tracked, so it assumes that the token is in use.
func (r *remote) agreeToRevoke(cmd *cobra.Command, name string) error {
	ask := false
	err := r.call(cmd, func(ctx context.Context, c *client.Client) error {
		all, err := c.Tokens(ctx)
		if err != nil || !slices.ContainsFunc(all, func(t admin.Token) bool { return t.Name == name && t.Role == access.Ingest && !t.Expired }) {
			return err
		}
		a, err := c.Access(ctx)
		ask = losesAlerts(&a)
		return err
	})
	if err != nil || !ask {
		return err
	}
	fmt.Fprintf(r.Err, "Alerts posted with token %s will be rejected, and no one will be notified of them.\n"+
		"First give each Prometheus that uses it a new token: `tocsin token create NAME --role ingest --to FILE`.\n", name)
	return r.typeYes()
}
