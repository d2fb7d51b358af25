package cli

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
	"tocsin/httpapi/apitypes"
	"tocsin/httpapi/client"
)

func newOnCallCmd(s Streams) *cobra.Command {
	cmd, r := withRemoteFlags(&cobra.Command{
		Use:   "oncall [ROTATION]",
		Short: "Show who is on call, and override shifts",
		Long: "Show who is on call for each rotation. With the name of a rotation, show its next eight\n" +
			"shifts and its overrides. See `tocsin help rotations`.",
		Example: `  tocsin oncall
  tocsin oncall ops
  tocsin oncall override ops bob -d 12h -c "ann is at the dentist"
  tocsin oncall end 7f3a`,
		Args: argsBetween(0, 1, "at most one rotation"),
	}, s)
	cmd.ValidArgsFunction = r.completeRotation(1)
	cmd.RunE = r.run(func(ctx context.Context, c *client.Client, args []string) error {
		all, err := c.Rotations(ctx, args...)
		switch {
		case err != nil:
			return err
		case len(args) == 0 || len(all) != 1:
			return r.con.print(all, func(t *table) { r.con.writeRotationRows(t, all) })
		default:
			return r.con.printRotation(&all[0])
		}
	})
	cmd.AddCommand(newOverrideCmd(r), newOverrideEndCmd(r))
	return cmd
}

func (con *console) writeRotationRows(t *table, all []apitypes.Rotation) {
	if len(all) == 0 {
		t.row("There are no rotations: see `tocsin help rotations`.")
		return
	}
	t.row("ROTATION", "ON CALL", "UNTIL", "THEN")
	for _, r := range all {
		// A member can have several shifts in a row, for example an override and then their own turn.
		until, then := "-", "-"
		if i := slices.IndexFunc(r.Shifts, func(s apitypes.Shift) bool { return s.Member != r.Shifts[0].Member }); i > 0 {
			until = con.formatShiftTime(r.Shifts[i].From)
			then = formatOnCall(&r.Shifts[i])
		}
		t.row(r.Name, formatOnCall(&r.Shifts[0]), until, then)
	}
}

// printRotation prints the shifts and the overrides of a rotation.
func (con *console) printRotation(r *apitypes.Rotation) error {
	err := con.print(r, func(t *table) {
		t.row("FROM", "UNTIL", "ON CALL")
		for _, s := range r.Shifts {
			t.row(con.formatShiftTime(s.From), con.formatShiftTime(s.Until), formatOnCall(&s))
		}
	})
	if err != nil || len(r.Overrides) == 0 || con.output == formatJSON {
		return err
	}
	con.printf("\n")
	return con.printTruncated(nil, func(t *table) {
		t.row("OVERRIDE", "MEMBER", "FROM", "UNTIL", "BY", "COMMENT")
		for _, o := range r.Overrides {
			if !slices.Contains(r.Members, o.Member) {
				o.Member += " (no longer a member: ignored)"
			}
			if o.Pending {
				o.ID += " (not replicated)"
			}
			t.row(o.ID, o.Member, con.formatShiftTime(o.From), con.formatShiftTime(o.Until), o.By, o.Comment)
		}
	})
}

func formatOnCall(s *apitypes.Shift) string {
	if s.InsteadOf == "" {
		return s.Member
	}
	return s.Member + " (for " + s.InsteadOf + ")"
}

// formatShiftTime is like formatLocal, but has the weekday instead of the seconds.
func (con *console) formatShiftTime(t model.Time) string {
	return t.In(con.zone()).Format("Mon 2006-01-02 15:04 MST")
}

func newOverrideCmd(r *remote) *cobra.Command {
	var req apitypes.CreateOverrideRequest
	var times periodFlags
	cmd := &cobra.Command{
		Use:   "override ROTATION MEMBER",
		Short: "Put a member on call for a while",
		Long: "Put a member of a rotation on call for a while, and print the override's ID. When the\n" +
			"override begins, the member is notified of the alerts that nobody has acknowledged.\n" +
			"Where overrides overlap, the newer one applies. This command needs no quorum.\n\n" +
			"A time without an offset is in the rotation's time zone, as in tocsin.yml, or in --zone.",
		Example: `  tocsin oncall override ops bob -d 12h -c "ann is at the dentist"
  tocsin oncall override ops cem --start "2027-01-09 09:00" -d 2d`,
		Args:              argsBetween(2, 2, "a rotation and one of its members"),
		ValidArgsFunction: r.completeRotation(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			if times.duration == 0 && times.end == "" {
				return usageErrorf("the override has no end\nHint: add -d 12h, for example, or --end")
			}
			if r.con.chosenZone == nil && (walltime.NeedsZone(times.start) || walltime.NeedsZone(times.end)) {
				var err error
				if r.con.chosenZone, err = r.rotationZone(cmd, args[0]); err != nil {
					return err
				}
			}
			from, until := r.con.now(), time.Time{}
			if err := times.apply(&from, &until, from); err != nil {
				return err
			}
			req.Rotation = args[0]
			req.Member = args[1]
			req.Until = model.At(until)
			req.By = r.author(req.By)
			if times.start != "" { // otherwise the node's clock decides
				req.From = model.At(from)
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				o, err := c.AddOverride(ctx, req)
				if err != nil {
					return err
				}
				if err := r.con.print(o, func(t *table) { t.row(o.ID) }); err != nil {
					return err
				}
				r.printOverrideEffect(ctx, c, "Created", &o)
				return nil
			})
		},
	}
	times.register(cmd, r.con, "override", 0, "that of the rotation")
	cmd.Flags().StringVarP(&req.Comment, "comment", "c", "", "Reason for the override.")
	cmd.Flags().StringVarP(&req.By, "author", "a", "", "Author of the override. Defaults to the token's name, or to your user name.")
	return cmd
}

// rotationZone asks the node for the time zone of a rotation.
func (r *remote) rotationZone(cmd *cobra.Command, name string) (zone *time.Location, err error) {
	err = r.call(cmd, func(ctx context.Context, c *client.Client) error {
		found, err := c.Rotations(ctx, name)
		if err != nil {
			return err
		}
		if len(found) != 1 || found[0].Zone == "" {
			return fmt.Errorf("the node did not report the time zone of %s\n"+
				"Hint: write the time with an offset, such as 2027-01-09T09:00:00+01:00", name)
		}
		zone, err = time.LoadLocation(found[0].Zone)
		return err
	})
	return zone, err
}

func newOverrideEndCmd(r *remote) *cobra.Command {
	return &cobra.Command{
		Use:   "end ID",
		Short: "End an override",
		Long:  "End an override now, or cancel one that has not begun. A unique prefix of the ID is enough.",
		Args:  argsBetween(1, 1, "an override's ID from `tocsin oncall ROTATION`"),
		ValidArgsFunction: r.completeFromAPI(func(ctx context.Context, c *client.Client) (ids []string, err error) {
			all, err := c.Rotations(ctx)
			for _, rotation := range all {
				for _, o := range rotation.Overrides {
					ids = append(ids, cobra.CompletionWithDesc(o.ID, o.Member+" for "+o.Rotation))
				}
			}
			return ids, err
		}),
		RunE: func(cmd *cobra.Command, args []string) error {
			if args[0] == "" {
				return usageErrorf("the ID is empty")
			}
			return r.call(cmd, func(ctx context.Context, c *client.Client) error {
				o, err := c.EndOverride(ctx, args[0])
				if err != nil {
					return err
				}
				r.printOverrideEffect(ctx, c, "Ended", &o)
				return r.con.printIfJSON(o)
			})
		},
	}
}

// printOverrideEffect confirms a change to an override, and says who is on call now. It returns no
// error, because the change has already been made.
func (r *remote) printOverrideEffect(ctx context.Context, c *client.Client, verb string, o *apitypes.Override) {
	text := fmt.Sprintf("%s an override of %s: %s", verb, o.Rotation, o.Member)
	if o.Until.After(o.From.Time) { // a canceled override has no period
		text += ", from " + r.con.formatShiftTime(o.From) + " until " + r.con.formatShiftTime(o.Until) +
			" (" + walltime.FormatLength(o.Until.Sub(o.From.Time)) + ")"
	}
	fmt.Fprintln(r.con.stderr, wording.StripControls(text+"."))
	if all, err := c.Rotations(ctx, o.Rotation); err == nil && len(all) == 1 {
		fmt.Fprintln(r.con.stderr, wording.StripControls("On call now: "+formatOnCall(&all[0].Shifts[0])+"."))
	}
	if o.Pending {
		fmt.Fprintln(r.con.stderr, "Warning: this node has no quorum, so the change applies only to the nodes that it can reach.\n"+
			"Until the quorum returns, the other nodes may notify the member who was on call before.")
	}
}

// completeRotation completes a rotation and then one of its members, up to maxArgs arguments.
func (r *remote) completeRotation(maxArgs int) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		if len(args) >= maxArgs {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return r.completeFromAPI(func(ctx context.Context, c *client.Client) (names []string, err error) {
			all, err := c.Rotations(ctx, args...)
			for _, rotation := range all {
				if len(args) > 0 {
					return rotation.Members, nil
				}
				names = append(names, rotation.Name)
			}
			return names, err
		})(cmd, args, prefix)
	}
}
