package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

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
	cert := cmp.Or(s.Certificate, &model.Certificate{})
	return con.print(s, func(t *table) {
		switch {
		case !s.TLS:
			t.row("Between nodes", "not encrypted")
			return
		case s.Own:
			t.row("Between nodes", "TLS with your own certificates (--cluster.tls-config)")
			t.row("This node's certificate expires", formatTime(cert.Ends))
			return
		}
		t.row("Between nodes", "TLS")
		t.row("To join", formatJoinPolicy(s.Join))
		t.row("This node's certificate expires", formatTime(cert.Ends)+", renewed on "+formatTime(cert.Due))
		t.row("The CA expires", formatTime(s.CAEnds))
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
