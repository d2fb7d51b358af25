package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/text/wording"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newReceiverCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("receiver", "List and test receivers"), s)
	cmd.AddCommand(newReceiverListCmd(r), newReceiverTestCmd(r))
	return cmd
}

func newReceiverListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List receivers with their integrations and routes",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			all, err := c.ReceiverList(ctx)
			if err != nil {
				return err
			}
			return r.con.printTruncated(all, func(t *table) {
				t.row("RECEIVER", "INTEGRATIONS", "ROUTES")
				for _, item := range all {
					t.row(item.Name, cmp.Or(integrationsText(item.Integrations, item.OnCall), "none"),
						cmp.Or(strings.Join(item.Routes, ", "), "none (used in tocsin.yml)"))
				}
			})
		}),
	}
}

// integrationsText lists the integrations of a receiver, and its member on call if it has one.
func integrationsText(integrations []string, onCall string) string {
	names := make([]string, len(integrations))
	for i, public := range integrations {
		names[i] = wording.Integration(public)
	}
	text := strings.Join(names, ", ")
	if onCall == "" {
		return text
	}
	return strings.TrimPrefix(text+", "+onCall+" (on call)", ", ")
}

func newReceiverTestCmd(r *remote) *cobra.Command {
	var test apitypes.TestReceiverRequest
	var labels []string
	cmd := &cobra.Command{
		Use:   "test RECEIVER",
		Short: "Send a test notification to a receiver",
		Long: "Send a notification for a critical test alert through all integrations of a receiver,\n" +
			"and show each service's response. Services such as PagerDuty open an incident; close\n" +
			"it with --resolved.\n\n" +
			"If a recipient or a channel comes from a label, set it with --label. The test alert's\n" +
			"group gets the label too, so pass it again with --resolved.\n\n" +
			"The test of a rotation also goes to the member who is on call.\n\n" +
			"With --dry-run, the node sends nothing, and the requests and emails are printed with\n" +
			"secrets masked. This requires the same role as a real test.\n\n" +
			"The exit code is 1 if any integration fails.",
		Example: "  tocsin receiver test shop\n  tocsin receiver test shop --resolved\n  tocsin receiver test shop --dry-run --label owner=db",
		Args:    argsBetween(1, 1, "a receiver name"),
		RunE: r.run(func(ctx context.Context, c *client.Client, args []string) error {
			var err error
			if test.Labels, err = parsePairs("label", labels); err != nil {
				return err
			}
			results, err := c.TestReceiver(ctx, args[0], test)
			if err != nil {
				return err
			}
			if test.DryRun && r.con.output != formatJSON {
				r.con.printDryRun(results)
			} else if err := r.con.print(results, func(t *table) { writeTestResultRows(t, results) }); err != nil {
				return err
			}
			return checkTestResults(args[0], test.Labels, results)
		}),
	}
	cmd.Flags().StringArrayVar(&labels, "label", nil, "Further label of the test alert, as NAME=VALUE. Repeatable.")
	cmd.Flags().BoolVar(&test.Resolved, "resolved", false, "Send the resolved notification for the test alert.")
	cmd.Flags().BoolVar(&test.DryRun, "dry-run", false, "Print the requests and emails instead of sending them.")
	cmd.ValidArgsFunction = r.completeFromAPI(func(ctx context.Context, c *client.Client) ([]string, error) {
		all, err := c.ReceiverList(ctx)
		var out []string
		for _, item := range all {
			out = append(out, cobra.CompletionWithDesc(item.Name, integrationsText(item.Integrations, "")))
		}
		return out, err
	})
	return cmd
}

func writeTestResultRows(t *table, results []apitypes.TestResult) {
	t.row("INTEGRATION", "RESULT", "LATENCY", "RESPONSE")
	for i := range results {
		item := &results[i]
		result, status := "ok", ""
		switch {
		case item.Skipped:
			result = "skipped (send_resolved is false)"
		case !item.OK:
			result = "FAILED"
		}
		if item.Status != 0 {
			status = "HTTP " + strconv.Itoa(item.Status)
		}
		took := (time.Duration(item.TookMillis) * time.Millisecond).String()
		t.row(testedName(item), result, took, cmp.Or(item.Error, item.Warning, status, "-"))
	}
}

func testedName(r *apitypes.TestResult) string {
	if r.Member == "" {
		return wording.Integration(r.Integration)
	}
	return wording.IntegrationOf(r.Member, r.Integration) + " (on call)"
}

func (con *console) printDryRun(results []apitypes.TestResult) {
	for i := range results {
		item := &results[i]
		con.printf("# %s\n", testedName(item))
		if item.Skipped {
			con.printf("skipped (send_resolved is false)\n\n")
		}
		con.printOutcome(item.Error, item.Warning, item.Requests)
	}
	con.printf("Nothing was sent.\n")
}

// printOutcome prints the error or warning of a dry run, if any, and its requests and emails.
func (con *console) printOutcome(failure, warning string, requests []string) {
	if failure != "" {
		con.printf("FAILED: %s\n\n", failure)
	} else if warning != "" {
		con.printf("warning: %s\n\n", warning)
	}
	for _, r := range requests {
		con.printf("%s\n\n", notify.IndentRequest(r))
	}
}

// checkTestResults returns an error if the receiver has no integrations or any of them failed.
func checkTestResults(receiver string, labels map[string]string, results []apitypes.TestResult) error {
	failed := 0
	for i := range results {
		if !results[i].OK {
			failed++
		}
	}
	switch {
	case len(results) == 0:
		return fmt.Errorf("receiver %s has no integrations to test", receiver)
	case failed > 0:
		return fmt.Errorf("%d of %d integrations of receiver %s failed\n"+
			"Hint: the test alert has only the labels %s. If the receiver needs another, add --label NAME=VALUE",
			failed, len(results), receiver, dispatcher.TestRequest{Labels: labels}.AlertLabels())
	}
	return nil
}
