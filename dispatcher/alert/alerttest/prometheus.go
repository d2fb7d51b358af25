package alerttest

import (
	"maps"
	"strconv"
	"strings"
	"time"
)

const (
	// Duration is the length of the incident. Many alerts still fire at its end.
	Duration = 30 * time.Minute
	// Interval is the time between evaluations. Every alert starts and ends at a multiple of it.
	Interval = 30 * time.Second

	// validity is how far Prometheus sets the end of a firing alert in the future.
	validity = 4 * time.Minute
)

// Groupings are the common values of group_by, as YAML.
var Groupings = []string{"[namespace]", "[alertname]", "['...']", "[]"}

// Alert is an element of the body of POST /api/v2/alerts.
type Alert struct {
	Labels       map[string]string `json:"labels"`
	Annotations  map[string]string `json:"annotations"`
	StartsAt     time.Time         `json:"startsAt"`
	EndsAt       time.Time         `json:"endsAt"`
	GeneratorURL string            `json:"generatorURL"`
}

// Step is the start of one rule's alerts.
type Step struct {
	// At is the time since the start of the incident.
	At time.Duration
	// Name describes the event.
	Name string
	// Where is a text that a description of the alerts' location must contain.
	Where string
	// Lasts is how long the alerts fire. It is 0 if they never resolve.
	Lasts time.Duration
	// Every is the time between the starts of alerts that flap, and otherwise 0.
	Every time.Duration
	// Alerts have no times, and "$value" in place of the current value.
	Alerts []Alert
}

// At returns the alerts that Prometheus posts when the given time has elapsed since start. Those
// that have resolved are included, with an EndsAt that is not after that time.
func At(start time.Time, elapsed time.Duration) []Alert {
	var posted []Alert
	for _, step := range Steps() {
		if step.At <= elapsed {
			posted = append(posted, step.evaluate(start, elapsed)...)
		}
	}
	return posted
}

func (s Step) evaluate(start time.Time, elapsed time.Duration) []Alert {
	from := s.At
	if s.Every > 0 {
		from += (elapsed - s.At).Truncate(s.Every)
	}
	until := elapsed + validity
	if s.Lasts > 0 && from+s.Lasts <= elapsed {
		until = from + s.Lasts
	}
	evaluations := int(min(elapsed, until) / Interval)

	alerts := make([]Alert, len(s.Alerts))
	for i, a := range s.Alerts {
		value := strconv.FormatFloat(9.7-float64(evaluations+i%30)/10, 'f', 1, 64)
		a.Annotations = maps.Clone(a.Annotations)
		for name, text := range a.Annotations {
			a.Annotations[name] = strings.ReplaceAll(text, "$value", value)
		}
		a.StartsAt = start.Add(from)
		a.EndsAt = start.Add(until)
		alerts[i] = a
	}
	return alerts
}
