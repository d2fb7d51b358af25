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
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newReportCmd(s Streams) *cobra.Command {
	var since, until string
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "report",
		Short: "Summarize an on-call shift as Markdown",
		Long: "Summarize an on-call shift: notifications, the noisiest groups, failures, active\n" +
			"silences and changes. The output is Markdown, for pasting into a chat.",
		Example: "  tocsin report --since 12h\n  tocsin report --since 2026-01-02T18:00:00Z --until 2026-01-03T06:00:00Z",
		Args:    noArgs,
	}, s)
	fs := cmd.Flags()
	fs.StringVar(&since, "since", "12h", "Start of the shift: an RFC 3339 time, or an age such as 12h or 7d.")
	fs.StringVar(&until, "until", "", "End of the shift, in the same format as --since. Defaults to now.")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		from, err := r.con.parseTimeOrAge("--since", since)
		if err != nil {
			return err
		}
		to, err := r.con.parseTimeOrAge("--until", until)
		if err != nil {
			return err
		}
		return r.call(cmd, func(ctx context.Context, c *client.Client) error {
			report, err := c.Report(ctx, from, to)
			if err != nil {
				return err
			}
			if r.con.output == formatJSON {
				return printJSON(r.con.stdout, report)
			}
			_, err = fmt.Fprint(r.con.stdout, formatReport(&report))
			return err
		})
	}
	return cmd
}

// maxNoisyGroups is the number of groups listed under "Noisiest".
const maxNoisyGroups = 5

// formatReport renders r as Markdown.
func formatReport(r *apitypes.Report) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("**On call, %s to %s UTC**\n", r.Since.UTC().Format("Jan 2 15:04"), r.Until.UTC().Format("Jan 2 15:04"))
	if r.Firing == 0 {
		line("No one was notified of a firing alert.")
	} else {
		line("%s for %s, and %s.", pluralize(r.Firing, "notification"), pluralize(r.Groups, "group"), pluralize(r.Resolved, "resolved notification"))
	}
	if r.Truncated {
		line("The history was truncated, so the oldest notifications are not counted.")
	}
	writeSection(&b, "Noisiest", r.Noisiest[:min(len(r.Noisiest), maxNoisyGroups)], func(g apitypes.ReportGroup) string {
		return fmt.Sprintf("%s: %s to %s, last at %s", codeSpan(formatGroupKey(g.Group)), pluralize(g.Times, "time"), singleLine(g.Receiver), formatClock(g.Last))
	})
	writeSection(&b, "Failed notifications", r.Failed, func(f apitypes.ReportFailure) string {
		state := "**still failing**"
		if f.Works {
			state = "works again"
		}
		return fmt.Sprintf("%s of %s: %s, last at %s, %s. %s", why.IntegrationName(f.Integration), singleLine(f.Receiver), pluralize(f.Times, "time"), formatClock(f.Last), state, singleLine(f.Error))
	})
	writeSection(&b, "Active silences", r.Silences, func(s apitypes.ReportSilence) string {
		return fmt.Sprintf("%s until %s, by %s: %s", codeSpan(s.Matchers), s.EndsAt.UTC().Format("Jan 2 15:04"), singleLine(s.CreatedBy), singleLine(s.Comment))
	})
	if r.MoreSilences > 0 {
		line("- and %d more", r.MoreSilences)
	}
	writeSection(&b, "Changes", r.Changes, func(c apitypes.ReportChange) string {
		text := fmt.Sprintf("%s %s: %s", formatClock(c.At), singleLine(c.Who), c.Action)
		if c.Outcome != "ok" {
			text += " (" + c.Outcome + ")"
		}
		return text + " " + singleLine(cmp.Or(c.Detail, c.Target))
	})
	if r.MoreChanges {
		line("- and more: `tocsin audit list --since %s`", r.Since.UTC().Format(time.RFC3339))
	}
	return b.String()
}

// writeSection writes a heading and a list, or nothing if rows is empty.
func writeSection[T any](b *strings.Builder, title string, rows []T, text func(T) string) {
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(b, "\n**%s**\n\n", title)
	for _, row := range rows {
		fmt.Fprintf(b, "- %s\n", strings.TrimSpace(text(row)))
	}
}

func formatClock(t model.Time) string { return t.UTC().Format("15:04") }

// formatGroupKey formats the labels in a group key, alertname first.
func formatGroupKey(key string) string {
	set := route.ParseKeyLabels(key)
	if set == nil {
		return key
	}
	name := set[alertnameLabel]
	delete(set, alertnameLabel)
	return cmp.Or(strings.TrimSpace(name+" "+formatLabelArgs(set)), "all alerts of a route")
}

// singleLine trims text and replaces its tabs and line breaks with spaces.
func singleLine(text string) string { return strings.Map(flattenRune, strings.TrimSpace(text)) }

// codeSpan formats untrusted text as Markdown inline code.
func codeSpan(text string) string { return "`" + strings.ReplaceAll(singleLine(text), "`", "'") + "`" }
