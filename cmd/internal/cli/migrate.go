package cli

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/cmd/internal/migrate"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/walltime"
	"tocsin/httpapi/client"
)

func newMigrateCmd(s Streams) *cobra.Command {
	return newParentCmd("migrate", "Migrate from Alertmanager", newMigrateCheckCmd(s))
}

func newMigrateCheckCmd(s Streams) *cobra.Command {
	r := &remote{con: newConsole(s)}
	source := migrate.Source{Transport: http.DefaultTransport, Proc: "/proc"}
	var address string
	cmd := &cobra.Command{
		Use:   "check",
		Short: "Check what changes when Tocsin replaces an Alertmanager",
		Long: "Inspect a running Alertmanager and report what stays the same, what changes, and what\n" +
			"you must do first. The command changes nothing. It reads Alertmanager's flags from\n" +
			"/debug/pprof/cmdline or, on the same machine, from the process list.\n\n" +
			"See `tocsin help migrating` for the full procedure.\n\n" +
			"Exit codes: 0 if no action is needed, 2 if action is needed, 1 if the migration is\n" +
			"blocked or the check failed.",
		Args: noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := r.con.checkOutput(); err != nil {
				return err
			}
			if address == "" && source.ConfigFile == "" && source.Flags == "" {
				address = defaultAddress
			}
			if address != "" {
				var err error
				if source.URL, err = client.ParseAddress(address); err != nil {
					return usageError{fmt.Errorf("--url: %w", err)}
				}
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), r.timeout)
			defer cancel()
			return r.checkMigration(ctx, source)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&address, "url", "", "URL of the Alertmanager, including any route prefix. Defaults to http://127.0.0.1:9093 unless --config or --flags is set.")
	fs.StringVar(&source.ConfigFile, "config", "", "Alertmanager's configuration file. By default, the configuration is read from its API.")
	fs.StringVar(&source.Flags, "flags", "", "Alertmanager's command line, such as ExecStart= from its unit file. By default, it is detected.")
	fs.StringVarP(&r.con.output, "output", "o", formatTable, "Output format: table or json.")
	r.timeout = 30 * time.Second
	fs.Var(walltime.NewDurationFlag(&r.timeout, 0), "timeout", "Timeout for API requests.")
	return cmd
}

func (r *remote) checkMigration(ctx context.Context, source migrate.Source) error {
	config.UseDefaultMatcherSyntax()
	facts, err := migrate.Inspect(ctx, source)
	if err != nil {
		return err
	}
	findings := migrate.Check(&facts)
	err = r.con.print(findings, func(t *table) {
		for _, f := range findings {
			t.row(strings.ToUpper(f.Level.String()), f.Topic, f.Text)
			if f.Fix != "" {
				t.row("", "", "  → "+f.Fix)
			}
		}
	})
	if err != nil {
		return err
	}
	switch migrate.MaxLevel(findings) {
	case migrate.Blocker:
		return exitCodeError(exitFailed)
	case migrate.Todo:
		return exitCodeError(2)
	}
	return nil
}
