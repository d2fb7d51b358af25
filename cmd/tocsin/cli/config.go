package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"

	"github.com/spf13/cobra"

	"tocsin/cmd/tocsin/client"
	"tocsin/dispatcher/config"
	"tocsin/httpapi/admin"
)

func newConfig(s Streams) *cobra.Command {
	cmd, r := attach(group("config", "Check, show and change the cluster's configuration"), s)
	cmd.AddCommand(
		newConfigCheck(r), newConfigPlan(r), newConfigApply(r), newConfigReload(r), newConfigRollback(r),
		newConfigShow(r), newConfigHistory(r), newConfigDiff(r), newConfigRoutes(r), newConfigExport(r),
	)
	return cmd
}

func newConfigShow(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "show [REV]",
		Short: "Show what the cluster runs, or an older version, secrets masked",
		Args:  between(0, 1, "the number of one version"),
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
				r.printf("# version %d, %s, by %s: %s\n%s", v.Rev, when(v.At), dash(v.Author), dash(v.Comment), v.YAML)
				for _, f := range furtherFiles(&v) {
					r.printf("---\n# %s\n%s", f.Name, f.Text)
				}
				r.sayFileDiffers(&v)
				if r.output == asJSON {
					return printJSON(r.Out, v)
				}
				return nil
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Another version than the active one.")
	return cmd
}

// furtherFiles are those of a version that only Tocsin reads.
func furtherFiles(v *admin.ConfigVersion) []admin.Template {
	var files []admin.Template
	if v.Tocsin != "" {
		files = append(files, admin.Template{Name: config.ExtensionsFile, Text: v.Tocsin})
	}
	for _, t := range v.Teams {
		files = append(files, admin.Template{Name: config.TeamFile(filepath.Base(t.Name)), Text: t.Text})
	}
	return files
}

// sayFileDiffers says how to have the cluster run the node's file instead of v.
func (con *console) sayFileDiffers(v *admin.ConfigVersion) {
	if f := v.DifferingFile; f != "" {
		fmt.Fprintf(con.Err, "%s on the node that answered says something else: `tocsin config apply %s` there has the cluster run it, `tocsin config plan %s` shows the difference\n", f, f, f)
	}
}

// parseRev reads the number of a version.
func parseRev(text string) (uint64, error) {
	rev, err := strconv.ParseUint(text, 10, 64)
	if err != nil || rev == 0 {
		return 0, usagef("%q is not the number of a version: `tocsin config history` lists them", text)
	}
	return rev, nil
}

func newConfigHistory(r *remote) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "history",
		Short: "List the versions of the configuration, newest first",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if limit < 1 || limit > 1000 {
				return usagef("--limit must be from 1 to 1000, not %d", limit)
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				versions, err := c.ConfigHistory(ctx, limit)
				if err != nil {
					return err
				}
				return r.print(versions, func(t *table) { versionRows(t, versions) })
			})
		},
	}
	cmd.Flags().IntVarP(&limit, "limit", "n", 20, "How many, from 1 to 1000.")
	return cmd
}

func versionRows(t *table, versions []admin.ConfigVersion) {
	t.row("REV", "ACTIVE", "HASH", "AT", "AUTHOR", "COMMENT")
	for i := range versions {
		v := &versions[i]
		t.row(strconv.FormatUint(v.Rev, 10), yesNo(v.Active), v.Hash, when(v.At), dash(v.Author), dash(v.Comment))
	}
}

func newConfigExport(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "export FOLDER",
		Short: "Write what the cluster runs into a folder, as Alertmanager reads it",
		Long: "Write the active version into a folder: alertmanager.yml, which Alertmanager reads\n" +
			"too, its templates and tocsin.yml. Secrets are masked, since nodes never give them\n" +
			"out: put them in before you use it.",
		Args: between(1, 1, "a folder"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				v, err := c.Config(ctx, rev)
				if err != nil {
					return err
				}
				files, err := export(&v, args[0])
				if err != nil {
					return err
				}
				r.sayFileDiffers(&v)
				return r.print(files, func(t *table) {
					for _, f := range files {
						t.row(f)
					}
				})
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Another version than the active one.")
	return cmd
}

// export writes a version's files into folder, over none that is there, and
// returns their names.
func export(v *admin.ConfigVersion, folder string) ([]string, error) {
	files := append([]admin.Template{{Name: config.MainFile, Text: v.YAML}}, furtherFiles(v)...)
	for _, t := range v.Templates {
		files = append(files, admin.Template{Name: filepath.Base(t.Name), Text: t.Text})
	}
	var written []string
	for _, f := range files {
		name := filepath.Join(folder, f.Name)
		if err := writeNew(name, f.Text); err != nil {
			return nil, fmt.Errorf("export configuration: %w", err)
		}
		written = append(written, name)
	}
	return written, nil
}

func writeNew(name, text string) error {
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return cmp.Or(err, f.Close())
}
