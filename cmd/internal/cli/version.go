package cli

import (
	"fmt"
	"runtime"

	"github.com/prometheus/common/version"
	"github.com/spf13/cobra"

	"tocsin/cmd/internal/app"
)

// buildInfo is the JSON output of the version command.
type buildInfo struct {
	Version   string `json:"version"`
	Revision  string `json:"revision"`
	BuildDate string `json:"buildDate"`
	GoVersion string `json:"goVersion"`
	Platform  string `json:"platform"`
}

func newVersionCmd(s Streams) *cobra.Command {
	var output string
	cmd := &cobra.Command{
		Use:   "version",
		Short: "Show version information",
		Args:  noArgs,
		RunE: func(*cobra.Command, []string) error {
			if output == formatJSON {
				return printJSON(s.Out, buildInfo{
					Version: app.Version(), Revision: version.GetRevision(), BuildDate: version.BuildDate,
					GoVersion: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
				})
			}
			_, err := fmt.Fprintln(s.Out, version.Print("tocsin"))
			return err
		},
	}
	cmd.Flags().StringVarP(&output, "output", "o", formatTable, "Output format: table or json.")
	return cmd
}
