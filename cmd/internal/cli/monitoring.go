package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/cmd/tocsin/docs"
)

func newMonitoringCmd(s Streams) *cobra.Command {
	return newParentCmd("monitoring",
		"Print Prometheus rules and a Grafana dashboard that monitor Tocsin", newMonitoringRulesCmd(s), newMonitoringDashboardCmd(s))
}

// Values of `monitoring rules --format`.
const (
	formatRuleFile       = "rulefile"
	formatPrometheusRule = "prometheusrule"
)

func newMonitoringRulesCmd(s Streams) *cobra.Command {
	var job, format string
	var withoutMixin bool
	var labels map[string]string
	cmd := &cobra.Command{
		Use:   "rules",
		Short: "Print alerting rules for Prometheus",
		Long: "Print alerting rules that monitor Tocsin, for Prometheus's rule_files or as a\n" +
			"PrometheusRule for prometheus-operator. Alerts that also exist for Alertmanager keep\n" +
			"their names and meaning.",
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error {
			rules := docs.Rules
			if withoutMixin {
				rules = docs.RulesWithoutMixin
			}
			text, err := rules(job)
			switch {
			case err != nil:
				return usageError{fmt.Errorf("--job: %w", err)}
			case format == formatPrometheusRule:
				text = docs.PrometheusRule(text, labels)
			case format != formatRuleFile:
				return usageErrorf("--format must be %s or %s, not %q", formatRuleFile, formatPrometheusRule, format)
			case len(labels) > 0:
				return usageErrorf("--label requires --format=%s", formatPrometheusRule)
			}
			_, err = fmt.Fprint(s.Out, text)
			return err
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&job, "job", "", "Name of the job that scrapes the nodes. By default, the rules match alertmanager and tocsin.")
	fs.StringVar(&format, "format", formatRuleFile, "Output format: rulefile or prometheusrule.")
	fs.StringToStringVar(&labels, "label", nil, "Kubernetes label of the PrometheusRule, as NAME=VALUE. May be repeated.")
	fs.BoolVar(&withoutMixin, "without-mixin", false, "Omit the alerts of Alertmanager's mixin, which kube-prometheus already installs.")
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
