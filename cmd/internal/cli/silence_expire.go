package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/silence"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newSilenceExpireCmd(r *remote) *cobra.Command {
	var keys []string
	cmd := r.withSilenceArgs(&cobra.Command{
		Use:   "expire ID...",
		Short: "Expire silences",
		Long: "Expire silences now. A recurring silence does not recur again.\n\n" + silenceArgsHelp +
			"\nIt also asks if the silence has more matchers than you gave.",
		Example: "  tocsin silence expire 2080\n  tocsin silence expire cluster=eu-west-1\n  tocsin silence expire --key deploy-812",
		RunE: func(cmd *cobra.Command, selectors []string) error {
			if len(keys) == 0 {
				return r.changeSilences(cmd, selectors, silenceChange{confirmNarrower: true, write: r.expireSilence, writeSeveral: r.expireSeveral})
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				return r.expireBatch(ctx, c, apitypes.SilenceBatch{ExpireKeys: keys})
			})
		},
	})
	cmd.Flags().StringArrayVar(&keys, "key", nil, "Key of the silence, which need not exist. May be repeated.")
	needSelectors := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case len(keys) == 0:
			return needSelectors(cmd, args)
		case len(args) > 0:
			return usageErrorf("specify either --key, or IDs and matchers")
		case slices.Contains(keys, ""):
			return usageErrorf("the key is empty")
		}
		return nil
	}
	return cmd
}

// expireSilence uses API v2, so that it works with a node of any release.
func (r *remote) expireSilence(ctx context.Context, c *client.Client, s *client.Silence) error {
	if err := c.ExpireSilence(ctx, s.ID); err != nil {
		return err
	}
	r.con.printExpired(s)
	return nil
}

func (r *remote) expireSeveral(ctx context.Context, c *client.Client, ids []string) error {
	return r.expireBatch(ctx, c, apitypes.SilenceBatch{ExpireIDs: ids})
}

func (r *remote) expireBatch(ctx context.Context, c *client.Client, b apitypes.SilenceBatch) error {
	result, err := c.ChangeSilences(ctx, b)
	if err != nil {
		return err
	}
	if len(result.Outcomes) == 0 {
		fmt.Fprintln(r.con.stderr, "Nothing to expire.")
	}
	for i := range result.Outcomes {
		r.con.printExpired(&result.Outcomes[i].Silence)
	}
	r.con.warnWithoutQuorum(result.Quorum)
	return nil
}

// printExpired describes an expired silence, given its last version before the expiry.
func (con *console) printExpired(s *client.Silence) {
	fmt.Fprintf(con.stderr, "Expired: %s (%s)\n", wording.StripControls(formatMatchers(s.Matchers)), wording.StripControls(commentWithRule(s)))
	if !isExpired(s) {
		fmt.Fprintf(con.stderr, "To undo: %s\n", silence.UndoCommand(s.Model()))
	}
}
