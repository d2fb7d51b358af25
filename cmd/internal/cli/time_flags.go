package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"tocsin/dispatcher/text/walltime"
)

// timeForms lists the forms that every time flag accepts, for help texts and errors.
const timeForms = `22:00, "Fri 10pm", "tomorrow 9:00", "2027-01-09 22:00" or 2027-01-09T22:00:00Z`

// registerZone adds the flag --zone, which sets the time zone in which the command reads and prints
// times. defaultZone names the zone that applies otherwise.
func (con *console) registerZone(cmd *cobra.Command, defaultZone string) {
	cmd.Flags().Func("zone", "Time `zone`, such as Europe/Berlin. Defaults to "+defaultZone+".", func(name string) error {
		zone, err := walltime.LoadZone(name)
		if err != nil {
			return err
		}
		if zone == time.Local { // a node needs the zone's name
			zone = localZone()
		}
		con.chosenZone = zone
		return nil
	})
}

// machineZone is the usual argument of registerZone.
const machineZone = "that of this machine"

// zone returns the time zone in which the command reads and prints times.
func (con *console) zone() *time.Location {
	switch {
	case con.chosenZone != nil:
		return con.chosenZone
	case con.utc:
		return time.UTC
	default:
		return localZone()
	}
}

// localZone returns this machine's time zone under a name that a node can look up, which time.Local
// does not have. It returns UTC if the name is unknown.
func localZone() *time.Location {
	name, set := os.LookupEnv("TZ")
	name = strings.TrimPrefix(name, ":")
	if !set || name == "/etc/localtime" {
		var err error
		if name, err = os.Readlink("/etc/localtime"); err != nil { // a copy, as in many containers
			text, _ := os.ReadFile("/etc/timezone") // an error leaves the name empty, which means UTC
			name = strings.TrimSpace(string(text))
		}
	}
	if _, rest, isPath := strings.Cut(name, "zoneinfo/"); isPath {
		name = rest
	}
	zone, err := time.LoadLocation(name)
	if err != nil {
		return time.UTC
	}
	return zone
}

// parseTime parses a flag's value in the console's time zone. It returns the zero time if text is
// empty.
func (con *console) parseTime(flag, text string, parse walltime.Parser, from time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	if strings.EqualFold(text, "now") {
		return con.now().In(con.zone()), nil
	}
	t, err := parse(text, from.In(con.zone()), con.now())
	switch {
	case errors.Is(err, walltime.ErrSyntax):
		return time.Time{}, usageErrorf("%s %q is not a time such as %s", flag, text, timeForms)
	case err != nil:
		return time.Time{}, usageErrorf("%s: %v", flag, err)
	}
	return t, nil
}

// confirmTime is like parseTime, but prints the meaning of a time that has no offset. It is for
// commands whose output does not show that time.
func (con *console) confirmTime(flag, text string, parse walltime.Parser, from time.Time) (time.Time, error) {
	t, err := con.parseTime(flag, text, parse, from)
	if err == nil && walltime.NeedsZone(text) {
		fmt.Fprintf(con.stderr, "%s is %s (%s)\n", flag, con.formatWithWeekday(t), con.zone())
	}
	return t, err
}

// parseRange parses --since and --until. Each is a time, an age such as "24h", or empty, which gives
// the zero time. The range from 22:00 to 06:00 is the latest night that has begun.
func (con *console) parseRange(sinceText, untilText string) (since, until time.Time, err error) {
	if since, err = con.parseTimeOrAge("--since", sinceText, walltime.Last, con.now()); err != nil {
		return since, until, err
	}
	if walltime.NeedsZone(sinceText) {
		until, err = con.parseTimeOrAge("--until", untilText, walltime.Next, since)
	} else {
		until, err = con.parseTimeOrAge("--until", untilText, walltime.Last, con.now())
	}
	return since, until, err
}

func (con *console) parseTimeOrAge(flag, text string, parse walltime.Parser, from time.Time) (time.Time, error) {
	if age, err := walltime.ParseDuration(text); err == nil && age >= 0 {
		return con.now().Add(-age), nil
	}
	t, err := con.confirmTime(flag, text, parse, from)
	if err != nil {
		return t, fmt.Errorf("%w\nHint: an age such as 24h works too", err)
	}
	return t, nil
}

// sinceHelp describes the values of --since.
const sinceHelp = "an age such as 24h or 7d, or a time such as " + timeForms + "."
