package cli

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newConfigCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("config", "Check, show and change the cluster's configuration"), s)
	cmd.AddCommand(
		newConfigCheckCmd(r), newConfigTestCmd(r), newConfigPlanCmd(r), newConfigApplyCmd(r), newConfigReloadCmd(r), newConfigRollbackCmd(r),
		newConfigShowCmd(r), newConfigHistoryCmd(r), newConfigDiffCmd(r), newConfigRoutesCmd(r), newConfigExportCmd(r),
		newConfigFilesCmd(r), newConfigSchemaCmd(r.con),
	)
	return cmd
}

func newConfigShowCmd(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "show [REV]",
		Short: "Show the active configuration or an older version, with secrets masked",
		Args:  argsBetween(0, 1, "at most one version number"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				var err error
				if rev, err = parseRev(args[0]); err != nil {
					return err
				}
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				v, err := c.Config(ctx, rev)
				if err != nil {
					return err
				}
				r.con.printf("# version %d, %s, by %s: %s\n%s",
					v.Rev, formatTime(v.At), orDash(wording.StripControls(v.Author)), orDash(wording.StripControls(v.Comment)), v.YAML)
				for _, f := range extensionFiles(&v) {
					r.con.printf("---\n# %s\n%s", f.Name, f.Text)
				}
				r.con.warnIfFileDiffers(&v)
				return r.con.printIfJSON(v)
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Version to show. Defaults to the active version.")
	return cmd
}

// extensionFiles returns the files of v that Alertmanager does not read: tocsin.yml and the team
// files.
func extensionFiles(v *apitypes.ConfigVersion) []apitypes.File {
	var files []apitypes.File
	if v.Tocsin != "" {
		files = append(files, apitypes.File{Name: config.ExtensionsFile, Text: v.Tocsin})
	}
	for _, t := range v.Teams {
		files = append(files, apitypes.File{Name: config.TeamFile(filepath.Base(t.Name)), Text: t.Text})
	}
	return files
}

// warnIfFileDiffers warns if the configuration file on the responding node differs from v.
func (con *console) warnIfFileDiffers(v *apitypes.ConfigVersion) {
	if f := v.DifferingFile; f != "" {
		fmt.Fprintf(con.stderr, "Warning: %s on the responding node differs from this version.\n"+
			"Hint: on that node, run `tocsin config plan %s` to see the difference, or `tocsin config export %s` to fetch the current files.\n",
			f, model.ShellQuote(f), model.ShellQuote(filepath.Dir(f)))
	}
}

// parseRev parses a configuration version number.
func parseRev(text string) (uint64, error) {
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil || rev == 0 {
		return 0, usageErrorf("invalid version number %q\nHint: `tocsin config history` lists the versions", text)
	}
	return rev, nil
}

func newConfigHistoryCmd(r *remote) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List configuration versions, newest first",
		Args:  noArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := checkLimit(limit); err != nil {
				return err
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				versions, err := c.ConfigHistory(ctx, min(limit+1, apitypes.MaxLimit))
				if err != nil {
					return err
				}
				if len(versions) > limit {
					versions = versions[:limit]
					defer fmt.Fprintf(r.con.stderr, "The listing is cut after the newest %d.\nHint: to list more, raise --limit\n", limit)
				}
				return r.con.print(versions, func(t *table) { writeVersionRows(t, versions) })
			})
		},
	}
	cmd.Flags().IntVarP(&limit, "limit", "n", 20, "Maximum number of versions, from 1 to 1000.")
	return cmd
}

func writeVersionRows(t *table, versions []apitypes.ConfigVersion) {
	t.row("REV", "ACTIVE", "HASH", "AT", "AUTHOR", "COMMENT")
	for i := range versions {
		v := &versions[i]
		t.row(strconv.FormatUint(v.Rev, 10), yesNo(v.Active), v.Hash, formatTime(v.At), orDash(v.Author), orDash(v.Comment))
	}
}
