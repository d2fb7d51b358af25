package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newNoteCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(newParentCmd("note", "Add, list and remove notes on alerts"), s)
	cmd.AddCommand(newNoteAddCmd(r), newNoteListCmd(r), newNoteRemoveCmd(r))
	return cmd
}

func newNoteAddCmd(r *remote) *cobra.Command {
	var req apitypes.CreateNoteRequest
	cmd := &cobra.Command{
		Use:   "add MATCHER...",
		Short: "Add a note to an alert's group and print its ID",
		Long: "Add a note to the groups that `tocsin why` shows for the same matchers. The note stays\n" +
			"in their timeline for 30 days, even if they fire again. Nobody is notified, but\n" +
			"later notifications may include the note.\n\n" + matcherHelp,
		Example:           `  tocsin note add DiskFull instance=db1 -c "old WAL files, see OPS-412"`,
		Args:              argsBetween(1, -1, "at least one matcher"),
		ValidArgsFunction: r.completeAlerts(),
	}
	cmd.Flags().StringVarP(&req.Text, "comment", "c", "", "Text of the note.")
	cmd.Flags().StringVarP(&req.By, "author", "a", "", "Author of the note. Defaults to the token's name, or to your user name.")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if req.Text == "" {
			return usageErrorf("the note has no text\nHint: pass it with -c")
		}
		_, filter, err := r.con.parseMatchers(args)
		if err != nil {
			return err
		}
		req.Matchers = filter
		req.By = r.author(req.By)
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			note, err := c.AddNote(ctx, req)
			if err != nil {
				return err
			}
			fmt.Fprintf(r.con.stderr, "Added a note to the group of %s\n", oneLine(note.About))
			return r.con.print(note, func(t *table) { t.row(note.ID) })
		})
	}
	return cmd
}

func newNoteListCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "List notes, newest first",
		Args:  noArgs,
		RunE: r.run(func(ctx context.Context, c *client.Client, _ []string) error {
			notes, err := c.Notes(ctx)
			if err != nil {
				return err
			}
			defer r.con.warnIfFull(len(notes))
			return r.con.printTruncated(notes, func(t *table) {
				t.row("ID", "TIME", "BY", "ALERT", "NOTE")
				for _, note := range notes {
					t.row(note.ID, r.con.formatTime(note.At), note.By, note.About, note.Text)
				}
			})
		}),
	}
}

func newNoteRemoveCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "remove ID...",
		Short: "Remove notes",
		Args:  argsBetween(1, -1, "at least one ID from `tocsin note list`"),
		RunE: r.run(func(ctx context.Context, c *client.Client, ids []string) error {
			var errs []error
			for _, id := range ids {
				errs = append(errs, c.RemoveNote(ctx, id))
			}
			return errors.Join(errs...)
		}),
	}
}
