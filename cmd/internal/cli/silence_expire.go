package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
	r.reportExpired(ctx, c, s)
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
	expired := make([]*client.Silence, len(result.Outcomes))
	for i := range expired {
		expired[i] = &result.Outcomes[i].Silence
	}
	r.reportExpired(ctx, c, expired...)
	r.con.warnWithoutQuorum(result.Quorum)
	return nil
}

// reportExpired describes expired silences, given their last versions before the expiry. It warns if the
// caller may not undo that, for example because an admin's silence exceeds the limits.
func (r *remote) reportExpired(ctx context.Context, c *client.Client, expired ...*client.Silence) {
	undo := apitypes.SilenceBatch{DryRun: true}
	for _, s := range expired {
		what := wording.StripControls(formatMatchers(s.Matchers) + " (" + commentWithRule(s) + ")")
		if isExpired(s) {
			fmt.Fprintln(r.con.stderr, "Already expired:", what)
			continue
		}
		fmt.Fprintf(r.con.stderr, "Expired: %s\nTo undo: %s\n", what, silence.UndoCommand(s.Model()))
		undo.Put = append(undo.Put, apitypes.SilenceEntry{Source: s.ID, Silence: *s})
	}
	if len(undo.Put) == 0 {
		return
	}
	_, err := c.ChangeSilences(ctx, undo) // any other error says nothing about the undo
	if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusBadRequest {
		fmt.Fprintln(r.con.stderr, "Warning: you can't undo this yourself:", oneLine(e.Message))
	}
}
