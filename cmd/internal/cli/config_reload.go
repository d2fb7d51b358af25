package cli

import (
	"context"

	"github.com/spf13/cobra"

	"tocsin/httpapi/client"
)

func newConfigReloadCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "reload",
		Short: "Reload a node's configuration file",
		Long: "Reload a node's configuration file (--config.file). If the file has changed, it is\n" +
			"applied to the whole cluster. The exit code is 0 only if the active configuration\n" +
			"then matches the file. `systemctl reload tocsin` runs this command. See\n" +
			"`tocsin help config` for when a file is considered stale.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				done := r.con.startProgress("validating the configuration on all nodes")
				err := c.Reload(ctx)
				done()
				if err != nil {
					return err
				}
				return r.con.print(struct {
					Reloaded bool `json:"reloaded"`
				}{true}, func(t *table) { t.row("the active configuration matches the node's file") })
			})
		},
	}
}
