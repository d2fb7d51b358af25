package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/config"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newConfigExportCmd(r *remote) *cobra.Command {
	var rev uint64
	cmd := &cobra.Command{
		Use:   "export DIRECTORY",
		Short: "Export the active configuration to a directory",
		Long: "Export the active configuration to a directory: alertmanager.yml, its templates and\n" +
			"tocsin.yml. Secrets are masked because nodes never reveal them. Fill them in before\n" +
			"you use the files.",
		Args: argsBetween(1, 1, "a directory"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				v, err := c.Config(ctx, rev)
				if err != nil {
					return err
				}
				files, err := exportConfig(&v, args[0])
				if err != nil {
					return err
				}
				r.con.warnIfFileDiffers(&v)
				return r.con.print(files, func(t *table) {
					for _, f := range files {
						t.row(f)
					}
				})
			})
		},
	}
	cmd.Flags().Uint64Var(&rev, "rev", 0, "Version to export. Defaults to the active version.")
	return cmd
}

// exportConfig writes the files of v to dir and returns their paths. It fails rather than overwrite
// a file.
func exportConfig(v *apitypes.ConfigVersion, dir string) ([]string, error) {
	files := append([]apitypes.File{{Name: config.MainFile, Text: v.YAML}}, extensionFiles(v)...)
	for _, t := range v.Templates {
		files = append(files, apitypes.File{Name: filepath.Base(t.Name), Text: t.Text})
	}
	var written []string
	for _, f := range files {
		name := filepath.Join(dir, f.Name)
		if err := writeNewFile(name, f.Text); err != nil {
			return nil, fmt.Errorf("export configuration: %w", err)
		}
		written = append(written, name)
	}
	return written, nil
}

func writeNewFile(name, text string) error {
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
