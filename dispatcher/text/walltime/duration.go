package walltime

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/common/model"
)

// ErrDuration is returned for a text that [ParseDuration] does not accept.
var ErrDuration = errors.New("not a duration such as 30m, 1h30m or 2d")

// unitPattern finds a unit with the spaces around it.
var unitPattern = regexp.MustCompile(` *\pL+ *`)

// unitWords maps the words for units, in the singular, to their symbols.
var unitWords = map[string]string{
	"sec": "s", "second": "s", "min": "m", "minute": "m", "hr": "h", "hour": "h", "day": "d", "week": "w", "year": "y",
}

// errMonthsOrMinutes is returned for the unit "M", unless it follows hours.
const errMonthsOrMinutes ambiguityError = "the unit M can mean minutes or months; write m for minutes, or days such as 30d"

type ambiguityError string

func (e ambiguityError) Error() string { return string(e) }

// ParseDuration parses a duration in Go's syntax ("1.5h"), in that of Prometheus ("2d"), as a fraction of a
// long unit ("1.5d"), or in words ("1 hour 30 min"), in any case. The result can be zero or negative.
func ParseDuration(text string) (time.Duration, error) {
	var previous string
	var isAmbiguous bool
	text = unitPattern.ReplaceAllStringFunc(strings.TrimSpace(text), func(unit string) string {
		unit = strings.TrimSpace(unit)
		isAmbiguous = isAmbiguous || unit == "M" && previous != "h"
		unit = strings.ToLower(unit)
		previous = cmp.Or(unitWords[strings.TrimSuffix(unit, "s")], unit)
		return previous
	})
	d, ok := parseSymbols(text)
	switch {
	case !ok:
		return 0, ErrDuration
	case isAmbiguous:
		return 0, errMonthsOrMinutes
	}
	return d, nil
}

// parseSymbols parses a duration whose units are symbols.
func parseSymbols(text string) (time.Duration, bool) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, true
	}
	if d, err := model.ParseDuration(text); err == nil {
		return time.Duration(d), true
	}
	number := strings.TrimRight(text, "dwy")
	unit, unitErr := model.ParseDuration("1" + text[len(number):])
	n, err := strconv.ParseFloat(number, 64)
	if unitErr != nil || err != nil || strings.Trim(number, "0123456789") != "." || n*float64(unit) >= math.MaxInt64 {
		return 0, false
	}
	return time.Duration(n * float64(unit)).Round(time.Millisecond), true
}

// DurationFlag is the value of every command-line flag that takes a duration.
type DurationFlag struct {
	target  *time.Duration
	minimum time.Duration
}

// NewDurationFlag returns a flag that sets target, and refuses values below minimum. The current value
// of target is the default.
func NewDurationFlag(target *time.Duration, minimum time.Duration) *DurationFlag {
	return &DurationFlag{target, minimum}
}

// Type returns the name that help texts show for the flag's argument.
func (*DurationFlag) Type() string { return "duration" }

// String returns the flag's value.
func (f *DurationFlag) String() string { return formatFlag(*f.target) }

// Set parses the flag's argument.
func (f *DurationFlag) Set(text string) error {
	d, err := ParseDuration(text)
	if err != nil {
		return err
	}
	if d < f.minimum {
		return fmt.Errorf("must be at least %s", formatFlag(f.minimum))
	}
	*f.target = d
	return nil
}

// formatFlag leaves out zero minutes and seconds. Help texts omit a default of "0".
func formatFlag(d time.Duration) string {
	switch {
	case d == 0:
		return "0"
	case d%time.Hour == 0:
		return strings.TrimSuffix(d.String(), "0m0s")
	case d%time.Minute == 0:
		return strings.TrimSuffix(d.String(), "0s")
	default:
		return d.String()
	}
}
