package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cluster/pki"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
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

func newKeys(r *remote) *cobra.Command {
	return group("keys", "Show and replace the keys and certificates between nodes", newKeysShow(r), newKeysRotate(r))
}

func newKeysShow(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show how the nodes know each other, and until when",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				s, err := c.Security(ctx)
				if err != nil {
					return err
				}
				return r.printSecurity(s)
			})
		},
	}
}

func (con *console) printSecurity(s model.Security) error {
	own := cmp.Or(s.Certificate, &model.Certificate{})
	return con.print(s, func(t *table) {
		switch {
		case !s.TLS:
			t.row("Between nodes", "not encrypted")
			return
		case s.Own:
			t.row("Between nodes", "TLS with your own certificates (--cluster.tls-config)")
			t.row("This node's certificate expires", when(own.Ends))
			return
		}
		t.row("Between nodes", "TLS")
		t.row("To join", joinText(s.Join))
		t.row("This node's certificate expires", when(own.Ends)+", renewed on "+when(own.Due))
		t.row("The authority expires", when(s.AuthorityEnds))
		for _, k := range s.Keys {
			t.row("In use: "+string(k.Kind), keyText(k))
		}
	})
}

func keyText(k model.KeyStatus) string {
	if !k.Changing {
		return k.Using
	}
	return fmt.Sprintf("%s, being replaced: %s (%s)", k.Using, k.Step, strings.Join(k.Waits, ", "))
}

// keysPoll is how often a command that waits looks.
const keysPoll = 500 * time.Millisecond

func newKeysRotate(r *remote) *cobra.Command {
	var noWait bool
	kinds := []string{"gossip", "ca", "certs"}
	cmd := &cobra.Command{
		Use:   "rotate gossip|ca|certs",
		Short: "Replace the key of the gossip, the authority with all certificates, or all certificates",
		Long: "Replace the key of the gossip, the authority with all certificates, or all\n" +
			"certificates alone, without interruption: all nodes accept the new one, then all\n" +
			"use it, then the old one is dropped. A member that is away holds it up until it\n" +
			"is back or removed. Join tokens that were made before `rotate ca` are no good\n" +
			"after it.\n\n" +
			"After removing a node that may have fallen into wrong hands, rotate ca and\ngossip: every member holds the authority's key.",
		Args:      between(1, 1, "gossip, ca or certs"),
		ValidArgs: kinds,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(kinds, args[0]) {
				return usagef("%s needs gossip, ca or certs, not %q", cmd.CommandPath(), args[0])
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				s, err := c.RotateKeys(ctx, model.KeyKind(args[0]))
				if err == nil && !noWait {
					s, err = r.awaitKeys(ctx, c, s)
				}
				if err != nil {
					return err
				}
				return r.printSecurity(s)
			})
		},
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "Do not wait until all nodes have followed.")
	return cmd
}

// awaitKeys waits until nothing is being replaced any more.
func (r *remote) awaitKeys(ctx context.Context, c *client.Client, s model.Security) (model.Security, error) {
	changing := func(k model.KeyStatus) bool { return k.Changing }
	for slices.ContainsFunc(s.Keys, changing) {
		select {
		case <-time.After(keysPoll):
		case <-ctx.Done():
			k := s.Keys[slices.IndexFunc(s.Keys, changing)]
			return s, fmt.Errorf("the replacement goes on, but not within --timeout: %s: %s (%s); `tocsin raft keys show` says how it stands",
				k.Kind, k.Step, strings.Join(k.Waits, ", "))
		}
		next, err := c.Security(ctx)
		if err != nil {
			return s, err
		}
		s = next
	}
	return s, nil
}
