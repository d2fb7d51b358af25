package ui

import (
	"errors"
	"fmt"
	"time"

	"tocsin/dispatcher/text/walltime"
)

const (
	// wallLayout is how a form shows and accepts a date with a time.
	wallLayout = walltime.Layout
	// zonedLayout shows a time with its offset, because abbreviations such as IST are ambiguous.
	zonedLayout = "Mon Jan 2 2006 15:04 (UTC-07:00)"
)

// parseMoment parses a field with walltime.Start or walltime.End. Errors wrap errForm.
func parseMoment(text string, from, now time.Time, parse walltime.Parser) (time.Time, error) {
	t, err := parse(text, from, now)
	switch {
	case errors.Is(err, walltime.ErrSyntax):
		return t, fmt.Errorf("%w: enter a duration such as 2h or 3d, or a time such as 18:00, Fri 6pm, tomorrow 9:00 or %s 18:00",
			errForm, from.Format(time.DateOnly))
	case err != nil:
		return t, fmt.Errorf("%w: %w", errForm, err)
	}
	return t.In(from.Location()), nil
}

// parseDuration parses a positive duration. Errors wrap errForm.
func parseDuration(text string) (time.Duration, error) {
	d, err := walltime.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fmt.Errorf("%w: %w", errForm, walltime.ErrDuration)
	}
	return d, nil
}
