package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/spf13/cobra"

	"tocsin/dispatcher/walltime"
)

// timeForms lists the forms that every time flag accepts, for help texts and errors.
const timeForms = `22:00, "Fri 22:00", "2027-01-09 22:00" or 2027-01-09T22:00:00Z`

// registerZone adds the flag --zone, which sets the time zone in which the command reads and prints
// times. defaultZone names the zone that applies otherwise.
func (con *console) registerZone(cmd *cobra.Command, defaultZone string) {
	cmd.Flags().Func("zone", "Time `zone`, such as Europe/Berlin. Defaults to "+defaultZone+".", func(name string) error {
		zone, err := time.LoadLocation(name)
		if err != nil || name == "" {
			return errors.New("not a time zone such as Europe/Berlin")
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
	if !set {
		name, _ = os.Readlink("/etc/localtime") // an error leaves the name empty, which means UTC
	}
	if _, rest, isPath := strings.Cut(name, "zoneinfo/"); isPath {
		name = rest
	}
	zone, err := time.LoadLocation(strings.TrimPrefix(name, ":"))
	if err != nil {
		return time.UTC
	}
	return zone
}

// timeParser is walltime.Next or walltime.Last.
type timeParser func(text string, from time.Time) (time.Time, error)

// parseTime parses a flag's value in the console's time zone. It returns the zero time if text is
// empty.
func (con *console) parseTime(flag, text string, parse timeParser, from time.Time) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	t, err := parse(text, from.In(con.zone()))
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
func (con *console) confirmTime(flag, text string, parse timeParser, from time.Time) (time.Time, error) {
	t, err := con.parseTime(flag, text, parse, from)
	if err == nil && walltime.NeedsZone(text) {
		fmt.Fprintf(con.stderr, "%s is %s (%s)\n", flag, con.formatLocal(t), con.zone())
	}
	return t, err
}

// parseRange parses --since and --until. Each is a time in the past, an age such as "24h", or empty,
// which gives the zero time. The range from 22:00 to 06:00 is the last whole night.
func (con *console) parseRange(sinceText, untilText string) (since, until time.Time, err error) {
	parse := func(flag, text string, before time.Time) (time.Time, error) {
		if age, err := model.ParseDuration(text); err == nil {
			return con.now().Add(-time.Duration(age)), nil
		}
		t, err := con.confirmTime(flag, text, walltime.Last, before)
		if err != nil {
			return t, fmt.Errorf("%w\nHint: an age such as 24h works too", err)
		}
		return t, nil
	}
	end := con.now()
	if until, err = parse("--until", untilText, end); err != nil {
		return since, until, err
	}
	if !until.IsZero() {
		end = until
	}
	since, err = parse("--since", sinceText, end)
	return since, until, err
}

// sinceHelp describes the values of --since.
const sinceHelp = "an age such as 24h or 7d, or a time such as " + timeForms + "."
