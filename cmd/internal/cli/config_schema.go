package cli

import (
	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
)

func newConfigSchemaCmd(con *console) *cobra.Command {
	return &cobra.Command{
		Use:   "schema",
		Short: "Print a JSON schema for tocsin.yml",
		Long: "Print a JSON schema for tocsin.yml, with which an editor can complete and check keys.\n" +
			"The schema covers keys and types. `tocsin config check` also checks values and references.",
		Args: noArgs,
		RunE: func(*cobra.Command, []string) error { return printJSON(con.stdout, config.ExtensionsSchema()) },
	}
}
