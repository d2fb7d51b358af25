package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/route"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/admin"
	"tocsin/httpapi/client"
)

func newReport(s Streams) *cobra.Command {
	var since, until string
	cmd, r := attach(&cobra.Command{
		Use:   "report",
		Short: "Summarize an on-call shift as Markdown",
		Long: "Summarize an on-call shift: notifications, the noisiest groups, failures, active\n" +
			"silences and changes. The output is Markdown, for pasting into a chat.",
		Example: "  tocsin report --since 12h\n  tocsin report --since 2026-01-02T18:00:00Z --until 2026-01-03T06:00:00Z",
		Args:    nothing,
	}, s)
	fs := cmd.Flags()
	fs.StringVar(&since, "since", "12h", "Start of the shift: an RFC 3339 time, or an age such as 12h or 7d.")
	fs.StringVar(&until, "until", "", "End of the shift, in the same format as --since. Defaults to now.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		from, err := r.moment("--since", since)
		if err != nil {
			return err
		}
		to, err := r.moment("--until", until)
		if err != nil {
			return err
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			all, err := c.Report(ctx, from, to)
			if err != nil {
				return err
			}
			if r.output == asJSON {
				return printJSON(r.Out, all)
			}
			_, err = fmt.Fprint(r.Out, markdown(&all))
			return err
		})
	}
	return cmd
}

// maxNoisyGroups is the number of groups listed under "Noisiest".
const noisiest = 5

// formatReport renders r as Markdown.
func markdown(r *admin.Report) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("**On call, %s to %s UTC**\n", r.Since.UTC().Format("Jan 2 15:04"), r.Until.UTC().Format("Jan 2 15:04"))
	if r.Firing == 0 {
		line("No one was notified of a firing alert.")
	} else {
		line("%s for %s, and %s.", count(r.Firing, "notification"), count(r.Groups, "group"), count(r.Resolved, "resolved notification"))
	}
	if r.Truncated {
		line("The history was truncated, so the oldest notifications are not counted.")
	}
	section(&b, "Noisiest", r.Noisiest[:min(len(r.Noisiest), noisiest)], func(g admin.ReportGroup) string {
		return fmt.Sprintf("%s: %s to %s, last at %s", code(groupWords(g.Group)), count(g.Times, "time"), oneLined(g.Receiver), hour(g.Last))
	})
	section(&b, "Failed notifications", r.Failed, func(f admin.ReportFailure) string {
		now := "**still failing**"
		if f.Works {
			now = "works again"
		}
		return fmt.Sprintf("%s of %s: %s, last at %s, %s. %s", why.IntegrationName(f.Integration), oneLined(f.Receiver), count(f.Times, "time"), hour(f.Last), now, oneLined(f.Error))
	})
	section(&b, "Active silences", r.Silences, func(s admin.ReportSilence) string {
		return fmt.Sprintf("%s until %s, by %s: %s", code(s.Matchers), s.EndsAt.UTC().Format("Jan 2 15:04"), oneLined(s.CreatedBy), oneLined(s.Comment))
	})
	if r.MoreSilences > 0 {
		line("- and %d more", r.MoreSilences)
	}
	section(&b, "Changes", r.Changes, func(c admin.ReportChange) string {
		text := fmt.Sprintf("%s %s: %s", hour(c.At), oneLined(c.Who), c.Action)
		if c.Outcome != "ok" {
			text += " (" + c.Outcome + ")"
		}
		return text + " " + oneLined(cmp.Or(c.Detail, c.Target))
	})
	if r.MoreChanges {
		line("- and more: `tocsin audit list --since %s`", r.Since.UTC().Format(time.RFC3339))
	}
	return b.String()
}

// writeSection writes a heading and a list, or nothing if rows is empty.
func section[T any](b *strings.Builder, title string, rows []T, text func(T) string) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(b, "\n**%s**\n\n", title)
	for _, row := range rows {
		fmt.Fprintf(b, "- %s\n", strings.TrimSpace(text(row)))
	}
}

func hour(t model.Time) string { return t.UTC().Format("15:04") }

// formatGroupKey formats the labels in a group key, alertname first.
func groupWords(key string) string {
	of := route.ParseKeyLabels(key)
	if of == nil {
		return key
	}
	name := of[alertname]
	delete(of, alertname)
	return cmp.Or(strings.TrimSpace(name+" "+labelWords(of)), "all alerts of a route")
}

// singleLine trims text and replaces its tabs and line breaks with spaces.
func oneLined(text string) string { return strings.Map(oneLine, strings.TrimSpace(text)) }

// codeSpan formats untrusted text as Markdown inline code.
func code(text string) string { return "`" + strings.ReplaceAll(oneLined(text), "`", "'") + "`" }
