package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newSilenceImportCmd(r *remote) *cobra.Command {
	var batch apitypes.SilenceBatch
	var force bool
	cmd := &cobra.Command{
		Use:   "import [FILE]",
		Short: "Import silences from JSON",
		Long: "Import JSON arrays of silences, as printed by `silence query -o json`, from a file or\n" +
			"standard input. A silence with a known \"key\" or \"id\" is updated, and any other is created.\n" +
			"One that has ended is skipped, or ends the silence with its key. If one is invalid, nothing is changed.\n" +
			"A time without a zone is in UTC. An unchanged entry with a key keeps what `skip` and `extend` did.",
		Example: "  tocsin silence import silences.json --prune git/ --dry-run",
		Args:    argsBetween(0, 1, "at most one file"),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if cmd.Flags().Changed("prune") && batch.Prune == "" {
				return usageErrorf("--prune is empty\nHint: give the prefix of the file's keys, such as git/")
			}
			if batch.Put, err = readSilences(r.con.stdin, args); err != nil {
				return fmt.Errorf("import silences: %w", err)
			}
			for i := 0; force && i < len(batch.Put); i++ {
				batch.Put[i].Silence.ID = ""
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				result, err := c.ChangeSilences(ctx, batch)
				if _, responded := errors.AsType[*client.Error](err); err != nil && !responded && !batch.DryRun {
					return fmt.Errorf("%w\nHint: if the node failed during a large import, only a part may be written; repeat the import", err)
				}
				if err != nil {
					return err
				}
				return r.con.printImport(result, batch.DryRun)
			})
		},
	}
	fs := cmd.Flags()
	fs.BoolVarP(&force, "force", "f", false, "Ignore the IDs in the file.")
	fs.BoolVar(&batch.DryRun, "dry-run", false, "Check and list the changes without making them. A viewer's token is enough.")
	fs.StringVar(&batch.Prune, "prune", "",
		"Expire the silences whose key has this prefix and is not in the file. Each entry needs such a key.")
	fs.IntP("worker", "w", 0, "Ignored; for compatibility with amtool.")
	fs.Lookup("worker").Hidden = true
	return cmd
}

// printImport lists what an import has changed, or would change.
func (con *console) printImport(result apitypes.SilenceBatchResult, dryRun bool) error {
	counts := make(map[model.SilenceAction]int)
	for i, o := range result.Outcomes {
		counts[o.Action]++
		if dryRun && o.Action == model.SilenceCreated {
			result.Outcomes[i].Silence.ID = ""
		}
	}
	err := con.print(result, func(t *table) {
		if counts[model.SilenceUnchanged] < len(result.Outcomes) {
			t.row("ACTION", "ID", "EXPIRES", "MATCHERS", "COMMENT")
		}
		for _, o := range result.Outcomes {
			if o.Action != model.SilenceUnchanged {
				s := &o.Silence
				t.row(string(o.Action), orDash(con.shortID(s.ID)), con.formatTime(s.EndsAt), formatMatchers(s.Matchers), commentWithRule(s))
			}
		}
	})
	verb := "imported"
	if dryRun {
		verb = "would import"
	}
	parts := []string{verb + " " + wording.Count(len(result.Outcomes)-counts[model.SilenceEnded]-counts[model.SilenceSkipped], "silence")}
	for _, action := range []model.SilenceAction{model.SilenceUnchanged, model.SilenceSkipped, model.SilenceEnded} {
		if counts[action] > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", counts[action], action))
		}
	}
	con.printf("%s\n", strings.Join(parts, ", "))
	con.warnWithoutQuorum(result.Quorum || dryRun)
	return err
}
