package cli

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/nodeauth"
	"tocsin/dispatcher/text/walltime"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newJoinTokenCmd(r *remote) *cobra.Command {
	return newParentCmd("token", "Create, list, revoke and require join tokens",
		newJoinTokenCreateCmd(r), newJoinTokenListCmd(r), newJoinTokenRevokeCmd(r), newJoinTokenRequireCmd(r))
}

// joinTokenFlags holds the flags of `raft token create`.
type joinTokenFlags struct {
	ttl        time.Duration
	uses       int
	offline    bool
	secretPath string
}

func newJoinTokenCreateCmd(r *remote) *cobra.Command {
	var o joinTokenFlags
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a join token",
		Long: "Create a join token and print it. The token cannot be shown again. It stays valid\n" +
			"through a recovery, a restore and a key rotation.\n\n" +
			"Use --offline to create a token before the cluster exists, and pass it to all initial\n" +
			"members with --cluster.join-token-file. The cluster then requires a token, and accepts\n" +
			"this one until it expires or is revoked.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.offline {
				return r.createOfflineJoinToken(cmd, o)
			}
			if o.ttl < time.Second {
				return usageErrorf("--ttl must be at least 1s, not %v", o.ttl)
			}
			secretOut, err := createSecretFile("--out", o.secretPath)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				t, err := c.CreateJoinToken(ctx, apitypes.CreateJoinTokenRequest{TTL: int64(o.ttl.Seconds()), Uses: o.uses})
				if err != nil {
					return secretOut.discard(err)
				}
				return r.con.printJoinToken(t, secretOut)
			})
		},
	}
	fs := cmd.Flags()
	o.ttl = time.Hour
	fs.Var(walltime.NewDurationFlag(&o.ttl, 0), "ttl", "Lifetime of the token. With --offline, the token never expires by default.")
	fs.IntVar(&o.uses, "uses", 1, "Number of nodes that may join with the token, or 0 for no limit. Not valid with --offline.")
	fs.BoolVar(&o.offline, "offline", false, "Create a token for a cluster that does not exist yet. No node is contacted.")
	fs.StringVar(&o.secretPath, "out", "", "New file to write the token to, with mode 0600, instead of printing it.")
	return cmd
}

// createOfflineJoinToken creates a token for a cluster that does not exist yet.
func (r *remote) createOfflineJoinToken(cmd *cobra.Command, o joinTokenFlags) error {
	if cmd.Flags().Changed("uses") {
		return usageErrorf("--uses and --offline are mutually exclusive: an offline token admits any number of nodes")
	}
	var expires time.Time
	if cmd.Flags().Changed("ttl") {
		expires = r.con.now().Add(o.ttl)
	}
	secretOut, err := createSecretFile("--out", o.secretPath)
	if err != nil {
		return err
	}
	t := nodeauth.NewToken(expires)
	return r.con.printJoinToken(model.JoinToken{
		ID:      t.ID.String(),
		Expires: model.At(t.Expires),
		Text:    t.Text(),
		Used:    []model.JoinUse{},
	}, secretOut)
}

func (con *console) printJoinToken(t model.JoinToken, secretOut *secretFile) error {
	if secretOut != nil {
		if err := secretOut.write(t.Text); err != nil {
			return fmt.Errorf("join token %s was created but not saved: %w\nHint: revoke it with `tocsin raft token revoke %s`",
				t.ID, err, model.ShellQuote(t.ID))
		}
		fmt.Fprintf(con.stderr, "Join token %s is in %s.\n", t.ID, secretOut.path)
		return nil
	}
	if con.output == formatJSON {
		return printJSON(con.stdout, t)
	}
	fmt.Fprintln(con.stdout, t.Text)
	fmt.Fprintf(con.stderr, "Join token %s, for %s, until %s. Keep it secret; give it to a node with --cluster.join-token-file.\n",
		t.ID, formatUses(t.Uses), formatJoinTokenExpiry(t.Expires))
	return nil
}

func formatUses(uses int) string {
	switch uses {
	case 0:
		return "any number of nodes"
	case 1:
		return "one node"
	default:
		return strconv.Itoa(uses) + " nodes"
	}
}

func formatJoinTokenExpiry(t model.Time) string {
	if t.IsZero() {
		return "it is revoked"
	}
	return formatTime(t)
}

func newJoinTokenListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List join tokens",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.JoinTokens(ctx)
			if err != nil {
				return err
			}
			return r.con.printJoinTokens(all)
		}),
	}
}

func (con *console) printJoinTokens(all client.JoinTokens) error {
	con.printf("%s\n", formatJoinPolicy(all.JoinPolicy))
	if len(all.Tokens) == 0 && con.output != formatJSON {
		return nil
	}
	return con.print(all, func(t *table) {
		t.row("ID", "CREATED", "BY", "EXPIRES", "USED", "LAST NODE")
		for _, k := range all.Tokens {
			expires := formatTime(k.Expires)
			if k.Expired {
				expires = "expired"
			}
			limit, last := "", "-"
			if k.Uses > 0 {
				limit = fmt.Sprintf(" of %d", k.Uses)
			}
			if n := len(k.Used); n > 0 {
				last = string(k.Used[n-1].Node)
			}
			t.row(k.ID, formatTime(k.Created), k.CreatedBy, expires, fmt.Sprintf("%d%s", len(k.Used), limit), last)
		}
	})
}

func newJoinTokenRevokeCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a join token",
		Long:  "Revoke a join token. Nodes that have already joined with it remain members.",
		Args:  argsBetween(1, 1, "a join token ID from `tocsin raft token list`"),
		RunE: r.run(func(ctx context.Context, c *client.Client, args []string) error {
			all, err := c.RevokeJoinToken(ctx, args[0])
			if client.IsNotFound(err) && r.con.output != formatJSON {
				r.con.printf("There is no join token %s: nothing to do.\n", args[0])
				return nil
			}
			if err != nil {
				return err
			}
			return r.con.printJoinTokens(all)
		}),
	}
}

// joinRequirements maps the arguments of `raft token require` to their API values.
var joinRequirements = map[string]model.Requirement{
	"on": model.RequireToken, "configuration": model.RequireConfiguration,
}

func newJoinTokenRequireCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "require on|configuration",
		Short: "Set what a node needs in order to join",
		Long: "Set what a node needs in order to join the cluster.\n\n" +
			"  on             a join token\n" +
			"  configuration  a join token, or a listed address and all secrets of the\n" +
			"                 configuration (the default)\n\n" +
			"See `tocsin help security-nodes`.",
		Args:      argsBetween(1, 1, "on or configuration"),
		ValidArgs: []string{"on", "configuration"},
		RunE: func(cmd *cobra.Command, args []string) error {
			requirement, ok := joinRequirements[strings.ToLower(args[0])]
			if !ok {
				return usageErrorf("%s requires on or configuration, not %q", cmd.CommandPath(), args[0])
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				changed, err := c.SetJoinRequirement(ctx, requirement)
				if err != nil {
					return err
				}
				return r.con.print(map[string]any{"require": requirement, "changed": changed}, func(t *table) {
					t.row(formatRequireResult(requirement, changed))
				})
			})
		},
	}
}

func formatRequireResult(requirement model.Requirement, changed bool) string {
	if !changed {
		return "Nothing to do. " + formatJoinPolicy(model.JoinPolicy{Require: requirement})
	}
	return formatJoinPolicy(model.JoinPolicy{Require: requirement}) +
		" Existing members are not affected. If `tocsin raft list-peers` shows unknown nodes, remove them and run `tocsin raft keys rotate`."
}

// formatJoinPolicy describes which nodes may join.
func formatJoinPolicy(p model.JoinPolicy) string {
	const byConfiguration = "Nodes need a join token, or a listed address and all secrets of the configuration."
	switch {
	case p.Require == model.RequireToken:
		return "Nodes need a join token."
	case p.OpenUntil.IsZero():
		return byConfiguration
	default:
		return fmt.Sprintf("%s A node with the same configuration may join from any address until %s or until there are three members, "+
			"because this cluster was bootstrapped by a node without --cluster.peer.", byConfiguration, formatTime(p.OpenUntil))
	}
}
