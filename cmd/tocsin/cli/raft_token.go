package cli

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/pki"
	"tocsin/cmd/tocsin/client"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
)

func newJoinToken(r *remote) *cobra.Command {
	return group("token", "Make, list and revoke join tokens, and say whether nodes need one",
		newJoinTokenCreate(r), newJoinTokenList(r), newJoinTokenRevoke(r), newJoinTokenRequire(r))
}

// joinTokenOrder is what is asked for.
type joinTokenOrder struct {
	ttl     time.Duration
	uses    int
	offline bool
	out     string
}

func newJoinTokenCreate(r *remote) *cobra.Command {
	var o joinTokenOrder
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Make a join token, and print it",
		Long: "Make a join token, and print it: this once, nothing keeps it. It names the\n" +
			"cluster's authority, so that its holder joins no other cluster, and has a secret.\n\n" +
			"With --offline it is made without a cluster, for the nodes that found one: give\n" +
			"all of them the same file with --cluster.join-token-file. The cluster is closed\n" +
			"then, and others join with the same token until it ends or is revoked.",
		Args: nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if o.offline {
				return r.createOffline(cmd, o)
			}
			if o.ttl < time.Second {
				return usagef("--ttl must be a second or more, not %v", o.ttl)
			}
			out, err := openSecret("--out", o.out)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				t, err := c.CreateJoinToken(ctx, admin.NewJoinToken{TTL: int64(o.ttl.Seconds()), Uses: o.uses})
				if err != nil {
					return out.giveUp(err)
				}
				return r.showJoinToken(t, out)
			})
		},
	}
	fs := cmd.Flags()
	fs.DurationVar(&o.ttl, "ttl", time.Hour, "How long it is good. With --offline it does not end unless this is given.")
	fs.IntVar(&o.uses, "uses", 1, "How many nodes may join with it; 0 = any number. Not with --offline: that is for any number.")
	fs.BoolVar(&o.offline, "offline", false, "Make a token for a cluster that is not founded yet. No node is asked.")
	fs.StringVar(&o.out, "out", "", "Write the token into this new file, which only you can read, instead of printing it.")
	return cmd
}

// createOffline makes a token for a cluster that is not founded yet.
func (r *remote) createOffline(cmd *cobra.Command, o joinTokenOrder) error {
	if cmd.Flags().Changed("uses") {
		return usagef("--uses and --offline exclude each other: a token of --offline is for any number of nodes")
	}
	var expires time.Time
	if cmd.Flags().Changed("ttl") {
		expires = r.now().Add(o.ttl)
	}
	out, err := openSecret("--out", o.out)
	if err != nil {
		return err
	}
	t := pki.NewToken(pki.Fingerprint{}, expires)
	return r.showJoinToken(model.JoinToken{ID: t.ID.String(), Expires: model.At(t.Expires), Text: t.Text(), Used: []model.JoinUse{}}, out)
}

func (con *console) showJoinToken(t model.JoinToken, out *secretFile) error {
	if out != nil {
		if err := out.write(t.Text); err != nil {
			return fmt.Errorf("%w: the join token %s is made, and its text lost; revoke it with `tocsin raft token revoke %s`", err, t.ID, t.ID)
		}
		fmt.Fprintf(con.Err, "Join token %s is in %s.\n", t.ID, out.path)
		return nil
	}
	if con.output == asJSON {
		return printJSON(con.Out, t)
	}
	fmt.Fprintln(con.Out, t.Text)
	fmt.Fprintf(con.Err, "Join token %s, for %s, until %s. Keep it secret; give it to a node with --cluster.join-token-file.\n",
		t.ID, usesText(t.Uses), untilText(t.Expires))
	return nil
}

func usesText(uses int) string {
	switch uses {
	case 0:
		return "any number of nodes"
	case 1:
		return "one node"
	default:
		return strconv.Itoa(uses) + " nodes"
	}
}

func untilText(t model.Time) string {
	if t.IsZero() {
		return "it is revoked"
	}
	return when(t)
}

func newJoinTokenList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List the join tokens, without their secrets",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.JoinTokens(ctx)
				if err != nil {
					return err
				}
				return r.printJoinTokens(all)
			})
		},
	}
}

func (con *console) printJoinTokens(all client.JoinTokens) error {
	con.printf("%s\n", joinText(all.JoinPolicy))
	if len(all.Tokens) == 0 && con.output != asJSON {
		return nil
	}
	return con.print(all, func(t *table) {
		t.row("ID", "CREATED", "BY", "EXPIRES", "USED", "LAST NODE")
		for _, k := range all.Tokens {
			expires := when(k.Expires)
			switch {
			case k.Expired:
				expires = "expired"
			case k.Void:
				expires = "void: the authority was replaced"
			}
			of, last := "", "-"
			if k.Uses > 0 {
				of = fmt.Sprintf(" of %d", k.Uses)
			}
			if n := len(k.Used); n > 0 {
				last = string(k.Used[n-1].Node)
			}
			t.row(k.ID, when(k.Created), k.CreatedBy, expires, fmt.Sprintf("%d%s", len(k.Used), of), last)
		}
	})
}

func newJoinTokenRevoke(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a join token; nodes that have joined stay",
		Args:  between(1, 1, "a join token's ID, which `tocsin raft token list` shows"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.RevokeJoinToken(ctx, args[0])
				if client.IsNotFound(err) && r.output != asJSON {
					r.printf("There is no join token %s: nothing to do.\n", args[0])
					return nil
				}
				if err != nil {
					return err
				}
				return r.printJoinTokens(all)
			})
		},
	}
}
