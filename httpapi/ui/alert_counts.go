package ui

import (
	"strings"

	"tocsin/dispatcher"
	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// countChip is a button that shows a number of alerts, and toggles a filter for those alerts.
type countChip struct {
	Class, Sign, Label, URL string
	N                       int
	Selected                bool
}

func countChips(a *alertQuery, c counts) []countChip {
	var out []countChip
	for _, s := range []struct {
		value string
		sign  string
		n     int
	}{{"critical", "crit", c.Critical}, {"warning", "warn", c.Warning}, {"other", "unknown", c.Other}, {"info", "info", c.Info}} {
		chip := countChip{Class: s.sign, Sign: s.sign, Label: s.value, N: s.n}
		switch {
		case s.value == "other" && s.n == 0 && a.Severity != s.value:
			continue
		case s.n == 0:
			chip.Class += " none"
		case s.sign == "crit" && c.Unattended:
			chip.Class += " hot"
		}
		chip.setToggle(a, "severity", a.Severity, s.value)
		out = append(out, chip)
	}
	for _, s := range c.heldByState() {
		if s.n > 0 || a.State == s.value {
			chip := countChip{Class: "soft", Label: s.value, N: s.n}
			chip.setToggle(a, "state", a.State, s.value)
			out = append(out, chip)
		}
	}
	return out
}

// setToggle makes the chip select value, or clear the parameter if value is already selected.
func (c *countChip) setToggle(a *alertQuery, param, current, value string) {
	c.Selected = current == value
	if c.Selected {
		value = ""
	}
	c.URL = a.With(param, value)
}

// counts holds the numbers of alerts by state. An alert in several groups counts once, and as muted
// only if time intervals mute all of them.
type counts struct {
	Critical, Warning, Other, Info int
	Inhibited, Silenced, Muted     int
	// Unattended is set if a critical alert is firing and not acknowledged.
	Unattended bool
}

func countAlerts(views []dispatcher.GroupView) counts {
	var c counts
	shared := make(map[model.AlertHash]*dispatcher.GroupedAlert)
	for i := range views {
		for j := range views[i].Alerts {
			a := &views[i].Alerts[j]
			if len(a.Receivers) == 1 {
				*c.counterFor(a)++
			} else if shared[a.Alert.Hash] == nil || why.StateOf(a) != why.Muted {
				shared[a.Alert.Hash] = a
			}
		}
	}
	for _, a := range shared {
		*c.counterFor(a)++
	}
	return c
}

func (c *counts) counterFor(a *dispatcher.GroupedAlert) *int {
	switch why.StateOf(a) {
	case why.Inhibited:
		return &c.Inhibited
	case why.Muted:
		return &c.Muted
	case why.Silenced:
		return &c.Silenced
	}
	switch why.SeverityOf(a) {
	case alert.Critical:
		return &c.Critical
	case alert.Warning:
		return &c.Warning
	case alert.Other:
		return &c.Other
	default:
		return &c.Info
	}
}

// severity returns the number of firing alerts with the named severity. If the name is empty, it
// counts all firing alerts.
func (c counts) severity(name string) int {
	switch name {
	case "":
		return c.Firing()
	case alert.Critical.String():
		return c.Critical
	case alert.Warning.String():
		return c.Warning
	case alert.Other.String():
		return c.Other
	default:
		return c.Info
	}
}

// Firing returns the number of alerts that are not suppressed.
func (c counts) Firing() int { return c.Critical + c.Warning + c.Other + c.Info }

// Held returns the number of suppressed alerts.
func (c counts) Held() int { return c.Inhibited + c.Silenced + c.Muted }

// describeHeld lists the numbers of suppressed alerts, as in "2 inhibited, 3 silenced".
func (c counts) describeHeld() string {
	var parts []string
	for _, s := range c.heldByState() {
		if s.n > 0 {
			parts = append(parts, wording.Thousands(s.n)+" "+s.value)
		}
	}
	return strings.Join(parts, ", ")
}

// stateCount is the number of alerts whose state is value.
type stateCount struct {
	value string
	n     int
}

func (c counts) heldByState() []stateCount {
	return []stateCount{{why.Inhibited, c.Inhibited}, {why.Silenced, c.Silenced}, {why.Muted, c.Muted}}
}
