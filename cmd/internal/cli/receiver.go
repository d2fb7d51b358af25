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
	cmd, r := attach(group("receiver", "List and test receivers"), s)
	cmd.AddCommand(newReceiverList(r), newReceiverTest(r))
	return cmd
}

func newReceiverList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List receivers with their integrations and routes",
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
		Short: "Send a test notification to a receiver",
		Long: "Send a notification for a critical test alert through all integrations of a receiver,\n" +
			"and show each service's response. Services such as PagerDuty open an incident; close\n" +
			"it with --resolved.\n\n" +
			"The exit code is 1 if any integration fails.",
		Example: "  tocsin receiver test shop\n  tocsin receiver test shop --resolved",
		Args:    between(1, 1, "a receiver name"),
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
	cmd.Flags().BoolVar(&test.Resolved, "resolved", false, "Send the resolved notification for the test alert.")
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
	t.row("INTEGRATION", "RESULT", "LATENCY", "RESPONSE")
	for i := range tried {
		one := &tried[i]
		result, status := "ok", ""
		switch {
		case one.Skipped:
			result = "skipped (send_resolved is false)"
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

// checkTestResults returns an error if the receiver has no integrations or any of them failed.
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
		return fmt.Errorf("%d of %d integrations of receiver %s failed", failed, len(tried), receiver)
	}
	return nil
}
