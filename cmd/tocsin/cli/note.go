package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/cmd/tocsin/client"
	"tocsin/httpapi/admin"
)

func newNote(s Streams) *cobra.Command {
	cmd, r := attach(group("note", "Write down what the next person should know about an alert"), s)
	cmd.AddCommand(newNoteAdd(r), newNoteList(r), newNoteRemove(r))
	return cmd
}

func newNoteAdd(r *remote) *cobra.Command {
	var n admin.NewNote
	cmd := &cobra.Command{
		Use:   "add MATCHER...",
		Short: "Add a note to the group of an alert and print its ID",
		Long: "Add a note to the groups that `tocsin why` shows for the same matchers. It is part of\n" +
			"their story for 30 days, also when they fire again. It changes no notification.\n\n" + matcherForms,
		Example:           `  tocsin note add DiskFull instance=db1 -c "old WAL files, see OPS-412"`,
		Args:              between(1, -1, "at least one matcher"),
		ValidArgsFunction: r.completeAlerts(),
	}
	cmd.Flags().StringVarP(&n.Text, "comment", "c", "", "The text of the note.")
	cmd.Flags().StringVarP(&n.By, "author", "a", "", "Who writes it. Without this it is who the token belongs to, or else you by your name on this machine.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if n.Text == "" {
			return usagef("give the text of the note with -c")
		}
		if _, err := parseMatchers(args); err != nil {
			return err
		}
		n.Matchers = withAlertname(args)
		if n.By == "" && r.tokenFile == "" {
			n.By = username()
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			made, err := c.AddNote(ctx, n)
			if err != nil {
				return err
			}
			fmt.Fprintf(r.Err, "Noted at the group of %s\n", made.About)
			return r.print(made, func(t *table) { t.row(made.ID) })
		})
	}
	return cmd
}

func newNoteList(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Show the notes, newest first",
		Args:  nothing,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				notes, err := c.Notes(ctx)
				if err != nil {
					return err
				}
				return r.list(notes, func(t *table) {
					t.row("ID", "TIME", "BY", "ALERT", "NOTE")
					for _, n := range notes {
						t.row(n.ID, r.when(n.At), n.By, n.About, n.Text)
					}
				})
			})
		},
	}
}

func newNoteRemove(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID...",
		Short: "Remove notes",
		Args:  between(1, -1, "the IDs that `tocsin note list` shows"),
		RunE: func(cmd *cobra.Command, ids []string) error {
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				var errs []error
				for _, id := range ids {
					errs = append(errs, c.RemoveNote(ctx, id))
				}
				return errors.Join(errs...)
			})
		},
	}
}
