package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"tocsin/fsm/model"
	"tocsin/httpapi/client"
)

func newResendCmd(s Streams) *cobra.Command {
	var req model.ResendRequest
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "resend MATCHER...",
		Short: "Send the notification of firing alerts again",
		Long: "Send the next repeat of each group with a matching alert now, and print the outcome for\n" +
			"each integration. Escalations keep their times, and rate limits apply. A second request\n" +
			"within ten seconds, or while the first still waits, sends nothing more. The command\n" +
			"exits with 1 if a notification fails, or if all are refused.\n\n" + matcherHelp,
		Example: "  tocsin resend DiskFull\n  tocsin resend DiskFull instance=db1 --receiver dba",
		Args:    argsBetween(1, -1, "at least one matcher"),
	}, s)
	cmd.ValidArgsFunction = r.completeAlerts()
	cmd.Flags().StringVarP(&req.Receiver, "receiver", "r", "", "Name of the only receiver to notify.")
	cmd.Flags().StringVarP(&req.By, "author", "a", "", "Author of the request. Defaults to the token's name, or to your user name.")
	cmd.Flags().BoolVar(&req.Confirmed, "yes", false, "Allow more than ten groups.")
	cmd.RunE = r.runWithFilter(func(ctx context.Context, c *client.Client, filter []string) error {
		req.Matchers, req.By = filter, r.author(req.By)
		results, err := c.Resend(ctx, req)
		if err != nil {
			return err
		}
		defer fmt.Fprintln(r.con.stderr, model.ResendCaveat)
		err = r.con.print(results, func(t *table) {
			t.row("ALERT", "RECEIVER", "INTEGRATION", "OUTCOME", "DETAIL")
			for _, x := range results {
				t.row(x.Title, x.Receiver, x.Integration, x.Status, orDash(resendDetail(x)))
			}
		})
		if slices.ContainsFunc(results, func(x model.ResendResult) bool { return x.Status == model.ResendFailed }) {
			return errors.New("not all notifications were delivered\nHint: fix the receiver, and check it with `tocsin receiver test`")
		}
		return err
	})
	return cmd
}

// resendDetail returns the cause of a result's status, followed by the next step.
func resendDetail(r model.ResendResult) string {
	if r.Detail == "" || r.Hint == "" {
		return r.Detail + r.Hint
	}
	return r.Detail + "; " + r.Hint
}
