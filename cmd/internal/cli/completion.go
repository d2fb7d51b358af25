package cli

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
)

// completionTimeout limits how long shell completion waits for a node.
const completionTimeout = 2 * time.Second

// completeFromAPI returns a completion function that fetches its candidates from a node.
func (r *remote) completeFromAPI(fetch func(context.Context, *client.Client) ([]string, error)) cobra.CompletionFunc {
	return func(cmd *cobra.Command, _ []string, _ string) ([]string, cobra.ShellCompDirective) {
		var out []string
		r.timeout = completionTimeout
		err := r.call(cmd, func(ctx context.Context, c *client.Client) (err error) {
			out, err = fetch(ctx, c)
			return err
		})
		if err != nil {
			return nil, cobra.ShellCompDirectiveError
		}
		return out, cobra.ShellCompDirectiveNoFileComp
	}
}

// completeAlerts completes the names of firing alerts.
func (r *remote) completeAlerts() cobra.CompletionFunc {
	return r.completeFromAPI(func(ctx context.Context, c *client.Client) ([]string, error) {
		alerts, err := c.Alerts(ctx, queryAllStates(nil))
		alerts = sortedByUrgency(alerts)
		seen := make(map[string]bool)
		var out []string
		for i := range alerts {
			if name := alerts[i].Labels[alertnameLabel]; name != "" && !seen[name] {
				seen[name] = true
				out = append(out, cobra.CompletionWithDesc(name, titleOf(&alerts[i])))
			}
		}
		return out, err
	})
}
