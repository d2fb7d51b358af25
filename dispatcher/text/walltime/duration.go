package walltime

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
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

// ParseDuration parses a duration in Go's syntax ("1.5h"), in that of Prometheus ("2d"), or in words
// ("1 hour 30 min"). The result can be zero or negative.
func ParseDuration(text string) (time.Duration, error) {
	text = unitPattern.ReplaceAllStringFunc(strings.TrimSpace(text), func(unit string) string {
		unit = strings.TrimSpace(unit)
		return cmp.Or(unitWords[strings.TrimSuffix(strings.ToLower(unit), "s")], unit)
	})
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	d, err := model.ParseDuration(text)
	if err != nil {
		return 0, ErrDuration
	}
	return time.Duration(d), nil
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
