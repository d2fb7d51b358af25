package describe

import (
	"slices"

	"tocsin/dispatcher/alert"
)

// Place knows the common labels, but any other may name what is broken. This file adds those.

const (
	// maxWherePairs limits the labels that Where adds.
	maxWherePairs = 4
	// maxOtherPairs limits the result of OtherLabels.
	maxOtherPairs = 12
	// keptTitleBytes is how much of a title its reader can be expected to see.
	keptTitleBytes = 60
)

// Where says what is broken and where, in a line that follows the Title. It adds to the Place, as
// name=value, the labels that tell the alerts apart and those that their description cites. If that
// cites none, any label may matter, and Where adds the likeliest. OtherLabels returns more.
// The result may be empty, and does not depend on the order of the alerts.
func Where(alerts []*alert.Alert) Location { return WhereEach([][]*alert.Alert{alerts})[0] }

// WhereEach is Where for each row of a list. Rows that would read the same get the labels in which
// they differ. keys names labels that tell the rows from others outside the list, such as group labels.
func WhereEach(rows [][]*alert.Alert, keys ...string) []Location {
	locations, titles := make([]Location, len(rows)), make([]string, len(rows))
	for i, alerts := range rows {
		if len(alerts) > 0 {
			titles[i] = keptTitle(alerts)
			ofRule := ByRule(alerts)[0]
			locations[i] = locate(ofRule, titles[i], keys)
			if len(keys) == 0 {
				continue
			}
			if thing, values := findThing(ofRule); len(values) == 1 && slices.Contains(keys, thing.name) {
				locations[i][0] = values[0] // another group may differ only in the port or the domain
			}
		}
	}
	tellRowsApart(rows, titles, locations)
	return locations
}

// WhereInFull is WhereEach followed by OtherLabels, for rows that have no further text.
func WhereInFull(rows [][]*alert.Alert) []Location {
	locations := WhereEach(rows)
	for i, alerts := range rows {
		locations[i] = append(locations[i], OtherLabels(alerts, keptTitle(alerts)+" "+locations[i].String())...)
	}
	return locations
}

// WhereInGroup is Where for a list of a group's alerts, which shows their names but no titles. Of
// the parts that all alerts share, it keeps only a leading one.
func WhereInGroup(alerts []*alert.Alert) []Location {
	keys := make(map[string][]string)
	for name, ofRule := range groupBy(alerts, (*alert.Alert).Name) {
		keys[name] = DifferingLabels(ofRule)
	}
	rows, names := make([][]*alert.Alert, len(alerts)), make([]string, len(alerts))
	locations, uses := make([]Location, len(alerts)), make(map[string]int)
	for i, a := range alerts {
		rows[i] = []*alert.Alert{a}
		names[i] = a.Name()
		locations[i] = locate(rows[i], "", keys[a.Name()])
		for _, part := range slices.Compact(slices.Sorted(slices.Values(locations[i]))) {
			uses[part]++
		}
	}
	for i, l := range locations {
		locations[i] = slices.DeleteFunc(slices.Clone(l), func(part string) bool { return part != l[0] && uses[part] == len(alerts) })
	}
	tellRowsApart(rows, names, locations)
	return locations
}

// OtherLabels returns, as name=value, the labels of the Lead's rule that text does not mention. It
// leaves out those that only say how the series were collected.
func OtherLabels(alerts []*alert.Alert, text string) Location {
	if len(alerts) == 0 {
		return nil
	}
	return pickLabels(ByRule(alerts)[0], text, nil, maxOtherPairs, func(l rankedLabel) bool { return !l.isTechnical })
}

func keptTitle(alerts []*alert.Alert) string {
	title := Title(alerts)
	return title[:min(len(title), keptTitleBytes)]
}

// locate returns the Location of the alerts of one rule, without repeating their title.
func locate(alerts []*alert.Alert, title string, keys []string) Location {
	place, lead := knownPlace(alerts, maxListed), Lead(alerts)
	description, citesLabels := lead.Annotations.Get("description"), false
	for name, value := range lead.Labels.All() {
		citesLabels = citesLabels || !IsGenericLabel(name) && mentions(description, value)
	}
	var things []string
	if len(alerts) <= maxListed {
		_, things = findThing(alerts)
	}
	matters := func(l rankedLabel) bool {
		isPartOfEach := l.differs && len(things) > 1 // Place omits these
		return !l.isTechnical && (l.isKey || l.isCited || isPartOfEach || !citesLabels || len(place) == 0)
	}
	return append(place, pickLabels(alerts, title+" "+place.String(), keys, maxWherePairs, matters)...)
}

// pickLabels returns at most limit labels that text lacks: first those that tell the alerts apart, and
// then wanted ones.
func pickLabels(alerts []*alert.Alert, text string, keys []string, limit int, isWanted func(rankedLabel) bool) (pairs Location) {
	labels := rankLabels(alerts, keys)
	alike := [][]*alert.Alert{alerts}
	canTellApart := func(l rankedLabel) bool {
		return l.differs && !l.isCounted && (len(alerts) <= maxListed || !l.isTechnical)
	}
	if !slices.ContainsFunc(labels, canTellApart) {
		alike = nil // dividing a large group is costly
	}
	for _, l := range labels {
		if l.isCounted || canTellApart(l) && l.isIn(text) {
			alike, _ = splitAlike(alike, l.name)
		}
	}
	var rest []rankedLabel
	for _, l := range labels {
		isNeeded := false
		if canTellApart(l) && len(pairs) < limit {
			alike, isNeeded = splitAlike(alike, l.name)
		}
		if isNeeded {
			pairs = append(pairs, l.String())
		} else {
			rest = append(rest, l)
		}
	}
	for _, l := range rest {
		if len(pairs) < limit && isWanted(l) && !l.isIn(text) && !l.repeats(pairs) {
			pairs = append(pairs, l.String())
		}
	}
	return pairs
}

// splitAlike divides sets of alerts by a label. It returns the sets that still have several alerts,
// and whether the label divided any.
func splitAlike(sets [][]*alert.Alert, name string) (alike [][]*alert.Alert, divided bool) {
	for _, set := range sets {
		for _, same := range groupBy(set, func(a *alert.Alert) string { return a.Labels.Get(name) }) {
			divided = divided || len(same) < len(set)
			if len(same) > 1 {
				alike = append(alike, same)
			}
		}
	}
	return alike, divided
}

// tellRowsApart adds labels to the locations of rows that read the same, until they differ.
func tellRowsApart(rows [][]*alert.Alert, titles []string, locations []Location) {
	byText := make(map[string][]int)
	for i := range rows {
		text := titles[i] + "\n" + locations[i].String()
		byText[text] = append(byText[text], i)
	}
	for _, indexes := range byText {
		if len(indexes) == 1 {
			continue
		}
		// One alert with the shared labels stands for each row.
		var standIns []*alert.Alert
		locationOf := make(map[*alert.Alert]*Location)
		for _, i := range indexes {
			a := &alert.Alert{Labels: SharedLabels(rows[i])}
			standIns = append(standIns, a)
			locationOf[a] = &locations[i]
		}
		alike := [][]*alert.Alert{standIns}
		for _, l := range rankLabels(standIns, nil) {
			for _, set := range alike {
				appendIfDifferent(set, l.name, locationOf)
			}
			alike, _ = splitAlike(alike, l.name)
		}
	}
}

func appendIfDifferent(alerts []*alert.Alert, name string, locationOf map[*alert.Alert]*Location) {
	values := distinctValues(alerts, name)
	if len(values) == 1 {
		return
	}
	short := make(map[string]string, len(values))
	for i, text := range shortValues(values) {
		short[values[i]] = text
	}
	for _, a := range alerts {
		if value := a.Labels.Get(name); value != "" {
			*locationOf[a] = append(*locationOf[a], name+"="+short[value])
		}
	}
}

func groupBy(alerts []*alert.Alert, key func(*alert.Alert) string) map[string][]*alert.Alert {
	groups := make(map[string][]*alert.Alert)
	for _, a := range alerts {
		k := key(a)
		groups[k] = append(groups[k], a)
	}
	return groups
}
