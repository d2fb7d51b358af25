package cli

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newReceiver(s Streams) *cobra.Command {
	cmd, r := attach(group("receiver", "Show and test receivers"), s)
	cmd.AddCommand(newReceiverList(r), newReceiverTest(r))
	return cmd
}

func newReceiverList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List receivers with their integrations and the routes that lead there",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				all, err := c.ReceiverList(ctx)
				if err != nil {
					return err
				}
				return r.list(all, func(t *table) {
					t.row("RECEIVER", "INTEGRATIONS", "ROUTES")
					for _, one := range all {
						t.row(one.Name, cmp.Or(strings.Join(one.Integrations, ", "), "none: no one is notified"), cmp.Or(strings.Join(one.Routes, ", "), "none: tocsin.yml names it"))
					}
				})
			})
		},
	}
}

func newReceiverTest(r *remote) *cobra.Command {
	var test admin.ReceiverTest
	cmd := &cobra.Command{
		Use:   "test RECEIVER",
		Short: "Send a test message and show what each service answers",
		Long: "Send a message that looks like that of a critical alert, and says that it is a\n" +
			"test, through all integrations of a receiver. Services such as PagerDuty open an\n" +
			"incident for it: --resolved closes that again.\n\n" +
			"The exit code is 1 if a service did not take the message.",
		Example: "  tocsin receiver test shop\n  tocsin receiver test shop --resolved",
		Args:    between(1, 1, "the name of a receiver"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				tried, err := c.TestReceiver(ctx, args[0], test)
				if err != nil {
					return err
				}
				if err := r.print(tried, func(t *table) { triedRows(t, tried) }); err != nil {
					return err
				}
				return judged(args[0], tried)
			})
		},
	}
	cmd.Flags().BoolVar(&test.Resolved, "resolved", false, "Send the resolved notification of the test.")
	cmd.ValidArgsFunction = r.complete(func(ctx context.Context, c *client.Client) ([]string, error) {
		all, err := c.ReceiverList(ctx)
		var out []string
		for _, one := range all {
			out = append(out, cobra.CompletionWithDesc(one.Name, strings.Join(one.Integrations, ", ")))
		}
		return out, err
	})
	return cmd
}

func triedRows(t *table, tried []admin.Tried) {
	t.row("INTEGRATION", "RESULT", "LATENCY", "ANSWER")
	for i := range tried {
		one := &tried[i]
		result, status := "ok", ""
		switch {
		case one.Skipped:
			result = "not sent, it wants no resolved notifications"
		case !one.OK:
			result = "FAILED"
		}
		if one.Status != 0 {
			status = "HTTP " + strconv.Itoa(one.Status)
		}
		took := (time.Duration(one.TookMillis) * time.Millisecond).String()
		t.row(one.Integration, result, took, cmp.Or(one.Error, one.Warning, status, "-"))
	}
}

// judged is an error if somebody would not have been notified.
func judged(receiver string, tried []admin.Tried) error {
	failed := 0
	for i := range tried {
		if !tried[i].OK {
			failed++
		}
	}
	switch {
	case len(tried) == 0:
		return fmt.Errorf("receiver %s has no integrations: no one is notified", receiver)
	case failed > 0:
		return fmt.Errorf("%d of %d integrations of receiver %s did not take the message", failed, len(tried), receiver)
	}
	return nil
}
