package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/cmd/tocsin/docs"
)

func newMonitoringCmd(s Streams) *cobra.Command {
	return newParentCmd("monitoring", "Print Prometheus rules and a Grafana dashboard that monitor Tocsin", newMonitoringRulesCmd(s), newMonitoringDashboardCmd(s))
}

func newMonitoringRulesCmd(s Streams) *cobra.Command {
	var job string
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "Print alerting rules for Prometheus",
		Long: "Print alerting rules that monitor Tocsin, for use in Prometheus's rule_files. Alerts\n" +
			"that also exist for Alertmanager keep their names and meaning.",
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			text, err := docs.Rules(job)
			if err != nil {
				return usageError{fmt.Errorf("--job: %w", err)}
			}
			_, err = fmt.Fprint(s.Out, text)
			return err
		},
	}
	cmd.Flags().StringVar(&job, "job", "", "Name of the job that scrapes the nodes. By default, the rules match alertmanager and tocsin.")
	return cmd
}

func newMonitoringDashboardCmd(s Streams) *cobra.Command {
	return &cobra.Command{
		Use:   "dashboard",
		Short: "Print a dashboard for Grafana",
		Long:  "Print a dashboard as JSON, to import into Grafana or to save in a provisioning directory.",
		Args:  noArgs,
		RunE: func(*cobra.Command, []string) error {
			_, err := fmt.Fprint(s.Out, docs.Dashboard())
			return err
		},
	}
}
