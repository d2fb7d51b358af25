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

func newJoinTokenCmd(r *remote) *cobra.Command {
	return newParentCmd("token", "Create, list, revoke and require join tokens",
		newJoinTokenCreateCmd(r), newJoinTokenListCmd(r), newJoinTokenRevokeCmd(r), newJoinTokenRequireCmd(r))
}

// joinTokenFlags holds the flags of `raft token create`.
type joinTokenFlags struct {
	ttl     time.Duration
	uses    int
	offline bool
	out     string
}

func newJoinTokenCreateCmd(r *remote) *cobra.Command {
	var o joinTokenFlags
	cmd := &cobra.Command{
		Use:   "create",
		Short: "Create a join token",
		Long: "Create a join token and print it. The token cannot be shown again. It contains a secret\n" +
			"and the fingerprint of the cluster's CA, so its holder joins only this cluster.\n\n" +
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
			out, err := createSecretFile("--out", o.out)
			if err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				t, err := c.CreateJoinToken(ctx, admin.NewJoinToken{TTL: int64(o.ttl.Seconds()), Uses: o.uses})
				if err != nil {
					return out.discard(err)
				}
				return r.con.printJoinToken(t, out)
			})
		},
	}
	fs := cmd.Flags()
	fs.DurationVar(&o.ttl, "ttl", time.Hour, "Lifetime of the token. With --offline, the token never expires by default.")
	fs.IntVar(&o.uses, "uses", 1, "Number of nodes that may join with the token, or 0 for no limit. Not valid with --offline.")
	fs.BoolVar(&o.offline, "offline", false, "Create a token for a cluster that does not exist yet. No node is contacted.")
	fs.StringVar(&o.out, "out", "", "New file to write the token to, with mode 0600, instead of printing it.")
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
	out, err := createSecretFile("--out", o.out)
	if err != nil {
		return err
	}
	t := pki.NewToken(pki.Fingerprint{}, expires)
	return r.con.printJoinToken(model.JoinToken{ID: t.ID.String(), Expires: model.At(t.Expires), Text: t.Text(), Used: []model.JoinUse{}}, out)
}

func (con *console) printJoinToken(t model.JoinToken, out *secretFile) error {
	if out != nil {
		if err := out.write(t.Text); err != nil {
			return fmt.Errorf("join token %s was created but not saved: %w\nHint: revoke it with `tocsin raft token revoke %s`", t.ID, err, t.ID)
		}
		fmt.Fprintf(con.stderr, "Join token %s is in %s.\n", t.ID, out.path)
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
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.JoinTokens(ctx)
				if err != nil {
					return err
				}
				return r.con.printJoinTokens(all)
			})
		},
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
			switch {
			case k.Expired:
				expires = "expired"
			case k.Void:
				expires = "void: the CA was replaced"
			}
			of, last := "", "-"
			if k.Uses > 0 {
				of = fmt.Sprintf(" of %d", k.Uses)
			}
			if n := len(k.Used); n > 0 {
				last = string(k.Used[n-1].Node)
			}
			t.row(k.ID, formatTime(k.Created), k.CreatedBy, expires, fmt.Sprintf("%d%s", len(k.Used), of), last)
		}
	})
}

func newJoinTokenRevokeCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke ID",
		Short: "Revoke a join token",
		Long:  "Revoke a join token. Nodes that have already joined with it remain members.",
		Args:  argsBetween(1, 1, "a join token ID from `tocsin raft token list`"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.RevokeJoinToken(ctx, args[0])
				if client.IsNotFound(err) && r.con.output != formatJSON {
					r.con.printf("There is no join token %s: nothing to do.\n", args[0])
					return nil
				}
				if err != nil {
					return err
				}
				return r.con.printJoinTokens(all)
			})
		},
	}
}

func newKeysCmd(r *remote) *cobra.Command {
	return newParentCmd("keys", "Show and rotate the cluster's keys and certificates", newKeysShowCmd(r), newKeysRotateCmd(r))
}

func newKeysShowCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "show",
		Short: "Show certificates and gossip keys, with their expiry",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				s, err := c.Security(ctx)
				if err != nil {
					return err
				}
				return r.con.printSecurity(s)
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
			t.row("This node's certificate expires", formatTime(own.Ends))
			return
		}
		t.row("Between nodes", "TLS")
		t.row("To join", formatJoinPolicy(s.Join))
		t.row("This node's certificate expires", formatTime(own.Ends)+", renewed on "+formatTime(own.Due))
		t.row("The CA expires", formatTime(s.AuthorityEnds))
		for _, k := range s.Keys {
			t.row("In use: "+string(k.Kind), formatKeyStatus(k))
		}
	})
}

func formatKeyStatus(k model.KeyStatus) string {
	if !k.Changing {
		return k.Using
	}
	return fmt.Sprintf("%s, being replaced: %s (%s)", k.Using, k.Step, strings.Join(k.Waits, ", "))
}

const rotationPollInterval = 500 * time.Millisecond

func newKeysRotateCmd(r *remote) *cobra.Command {
	var noWait bool
	kinds := []string{"gossip", "ca", "certs"}
	cmd := &cobra.Command{
		Use:   "rotate gossip|ca|certs",
		Short: "Rotate the gossip key, the CA or the node certificates",
		Long: "Rotate the gossip key, the CA and all certificates, or only the certificates, without\n" +
			"downtime. All nodes first accept the new key, then use it, then drop the old one. An\n" +
			"unreachable member blocks the rotation until it returns or is removed. Rotating the\n" +
			"CA invalidates all existing join tokens.\n\n" +
			"After removing a compromised node, rotate both ca and gossip: every member holds the\n" +
			"CA's private key.",
		Args:      argsBetween(1, 1, "gossip, ca or certs"),
		ValidArgs: kinds,
		RunE: func(cmd *cobra.Command, args []string) error {
			if !slices.Contains(kinds, args[0]) {
				return usageErrorf("%s requires gossip, ca or certs, not %q", cmd.CommandPath(), args[0])
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				s, err := c.RotateKeys(ctx, model.KeyKind(args[0]))
				if err == nil && !noWait {
					s, err = r.awaitRotation(ctx, c, s)
				}
				if err != nil {
					return err
				}
				return r.con.printSecurity(s)
			})
		},
	}
	cmd.Flags().BoolVar(&noWait, "no-wait", false, "Do not wait for the rotation to finish.")
	return cmd
}

// awaitRotation polls until no key is being rotated.
func (r *remote) awaitRotation(ctx context.Context, c *client.Client, s model.Security) (model.Security, error) {
	changing := func(k model.KeyStatus) bool { return k.Changing }
	for slices.ContainsFunc(s.Keys, changing) {
		select {
		case <-time.After(rotationPollInterval):
		case <-ctx.Done():
			k := s.Keys[slices.IndexFunc(s.Keys, changing)]
			return s, fmt.Errorf("the rotation did not finish within --timeout: %s: %s (%s)\nHint: it continues in the background; check it with `tocsin raft keys show`",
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
