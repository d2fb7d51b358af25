package cli

import (
	"os"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/dev"
)

func newDevCmd(s Streams) *cobra.Command {
	o := dev.Options{Out: s.Out, Err: s.Err}
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Run a three-node demo cluster on this machine",
		Long: "Run a three-node demo cluster with temporary data, receivers that print their\n" +
			"notifications, and a simulated incident that escalates unless you acknowledge it.\n" +
			"In a terminal, you can press keys to kill and restart nodes, and to break a receiver.\n" +
			"Ctrl-C stops the cluster and removes its data.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			o.Program = os.Args[0]
			if out := unescaped(s.Out); isTerminal(s.In) && isTerminal(out) {
				o.Keys, o.Terminal = s.In, out
			}
			return dev.Run(cmd.Context(), o)
		},
	}
	cmd.Flags().BoolVar(&o.Quiet, "quiet", false, "Do not simulate an incident.")
	cmd.Flags().StringVar(&o.LogLevel, "log.level", "error",
		"Only log messages with the given severity or above. One of: debug, info, warn, error")
	return cmd
}
