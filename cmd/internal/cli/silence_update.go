package cli

import (
	"cmp"
	"strings"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/httpapi/client"
)

func newSilenceUpdateCmd(r *remote) *cobra.Command {
	var times periodFlags
	var comment string
	cmd := &cobra.Command{
		Use:   "update ID...",
		Short: "Update the start, end or comment of silences",
		Long: "Update the start, end or comment of silences. A silence that is moved with --start\n" +
			"keeps its length, unless you pass --end or --duration.\n\n" + silenceArgsHelp,
		RunE: func(cmd *cobra.Command, selectors []string) error {
			return r.changeSilences(cmd, selectors, silenceChange{write: r.rescheduleSilence, edit: func(s *client.Silence) error {
				s.Comment = cmp.Or(comment, s.Comment)
				return times.apply(&s.StartsAt, &s.EndsAt, r.con.now())
			}})
		},
	}
	times.register(cmd, r.con, "silence", 0, machineZone)
	cmd.Flags().StringVarP(&comment, "comment", "c", "", "New comment.")
	return r.withSilenceArgs(cmd)
}

func newSilenceExtendCmd(r *remote) *cobra.Command {
	return r.withSilenceArgs(&cobra.Command{
		Use:     "extend ID... +DURATION",
		Short:   "Extend silences",
		Long:    "Add time to the end of silences.\n\n" + silenceArgsHelp,
		Example: "  tocsin silence extend 2080 +2h\n  tocsin silence extend cluster=eu-west-1 +30m",
		RunE: func(cmd *cobra.Command, args []string) error {
			last := len(args) - 1
			extension, err := walltime.ParseDuration(strings.TrimPrefix(args[last], "+"))
			if err != nil || extension <= 0 || last == 0 {
				return usageErrorf("expected silences followed by a duration, such as: tocsin silence extend 2080 +2h")
			}
			return r.changeSilences(cmd, args[:last], silenceChange{write: r.rescheduleSilence, edit: func(s *client.Silence) error {
				s.EndsAt = s.EndsAt.Add(extension)
				return nil
			}})
		},
	})
}
