package describe

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"tocsin/dispatcher/alert"
)

// Alerts are untrusted, and each label costs a pass over all alerts and over the text.
const (
	maxRankedLabels  = 64
	maxSearchedBytes = 2048
)

// rankedLabel is a label of some alerts, with the signs of whether it names what is broken.
type rankedLabel struct {
	name string
	// values is not empty, and has "" if an alert lacks the label. It has repeats only if a few alerts
	// differ in a combination of labels, which the reader pairs up by position. For many alerts,
	// a counted or technical label has only the value of the Lead, because it is never listed.
	values  []string
	differs bool
	// isKey is set if the label tells the alerts from others, and isCited if their texts have it.
	isKey, isCited bool
	// isTechnical is set if the label says how the series were collected.
	isTechnical bool
	// isCounted is set if Place stands for the label, even if it does not list all values.
	isCounted bool
	// isHost is set if Place may have shortened the values with ShortHost.
	isHost bool
	score  int
}

// rankLabels returns the labels of one or more alerts, except the severity, the most telling first.
func rankLabels(alerts []*alert.Alert, keys []string) (labels []rankedLabel) {
	thing, _ := findThing(alerts)
	lead, differing := Lead(alerts), differingLabels(alerts, thing)
	differing = differing[:min(len(differing), maxRankedLabels)]
	isFew := len(alerts) <= maxListed
	if isFew { // so that the values of all labels are in the order of the things
		alerts = sortedByLabels(alerts, differing)
	}
	names := slices.Clone(differing)
	for name := range lead.Labels.All() {
		if len(names) < maxRankedLabels && name != "alertname" && !slices.Contains(differing, name) {
			names = append(names, name)
		}
	}
	identifiesEach := func(name string) bool { return len(distinctValues(alerts, name)) == len(alerts) }
	needsRepeats := isFew && !slices.ContainsFunc(differing, identifiesEach)
	summary, description := Summary(lead), lead.Annotations.Get("description")
	for i, name := range names {
		l := rankedLabel{name: name, values: []string{lead.Labels.Get(name)}, differs: i < len(differing)}
		own := strings.TrimPrefix(name, "exported_")
		l.isKey = slices.Contains(keys, name)
		l.isCited = mentions(description, l.values[0]) || mentions(summary, l.values[0])
		l.isTechnical = isTechnicalLabel(lead, name) || name == "job" && !l.isKey && !l.isCited
		if l.isKey && len(keys) < lead.Labels.Len() && (name == "service" || name == "endpoint") {
			l.isTechnical = false // the route has chosen this label
		}
		isPlace := own == thing.name || own == "cluster" || own == "namespace" && thing.noun != "host"
		l.isCounted = !isFew && l.differs && isPlace
		l.isHost = own == thing.name && thing.noun == "host"
		switch {
		case l.differs && needsRepeats:
			l.values = nil
			for _, a := range alerts {
				l.values = append(l.values, cmp.Or(a.Labels.Get(name), noValue))
			}
		case l.differs && isFew:
			l.values = distinctValues(alerts, name)
		case l.differs && !l.isCounted && !l.isTechnical:
			l.values = slices.Sorted(slices.Values(distinctValues(alerts, name)))
		}
		l.score = l.scoreFor(lead.Name())
		labels = append(labels, l)
	}
	// A name tends to be longer than a category, such as a team or a tier.
	slices.SortFunc(labels, func(a, b rankedLabel) int {
		return cmp.Or(b.score-a.score, len(b.values[0])-len(a.values[0]), cmp.Compare(a.name, b.name))
	})
	return slices.DeleteFunc(labels, func(l rankedLabel) bool { return l.name == alert.SeverityLabel })
}

var (
	generatedID = regexp.MustCompile(`[0-9a-fA-F]{12}|[0-9a-f]{8}-[0-9a-f]{4}`)
	quantity    = regexp.MustCompile(`^[0-9.]{1,6}[a-z]?$`)
)

// scoreFor rates the label for the named rule. Each sign outweighs all later ones.
func (l rankedLabel) scoreFor(rule string) (score int) {
	value := l.values[len(l.values)-1]
	noun, _, _ := strings.Cut(strings.ToLower(l.name), "_")
	isInRule := len(noun) > 2 && strings.Contains(strings.ToLower(rule), noun)
	isName := strings.HasSuffix(strings.ToLower(l.name), "name")
	isWord := !quantity.MatchString(value) && !strings.Contains(value, "://")
	for _, sign := range []bool{!l.isTechnical, l.isKey, !generatedID.MatchString(value), l.isCited, l.differs, isName, isInRule, isWord} {
		score *= 2
		if sign {
			score++
		}
	}
	return score
}

// String returns the label as in "port=1, 2", or "port=1, 2 and 7 more".
func (l rankedLabel) String() string {
	named, more := l.values, ""
	if len(named) > maxListed {
		named, more = named[:MaxNamed], " and "+strconv.Itoa(len(named)-MaxNamed)+" more"
	}
	return l.name + "=" + strings.Join(shortValues(named), ", ") + more
}

// isIn reports whether text says all that the label would.
func (l rankedLabel) isIn(text string) bool {
	if l.isCounted || mentions(text, l.String()) {
		return true
	}
	isPositional := len(l.values) <= maxListed && !areDistinct(l.values)
	if isPositional || l.isKey && quantity.MatchString(l.values[0]) { // "for 5 minutes" does not name disk 5
		return false
	}
	hasAll := func(values []string) bool {
		return !slices.ContainsFunc(values, func(v string) bool { return !mentions(text, v) })
	}
	return hasAll(l.values) || l.isHost && hasAll(shortHosts(l.values))
}

// repeats reports whether other labels have the same text. Equal numbers are a coincidence.
func (l rankedLabel) repeats(pairs Location) bool {
	return !quantity.MatchString(l.values[0]) && l.isIn(pairs.String())
}

// mentions reports whether text has value as a word. A short value must stand alone: 10.0.0.1 does
// not mention CPU 1.
func mentions(text, value string) bool {
	text = text[:min(len(text), maxSearchedBytes)]
	if value == "" || !strings.Contains(text, value) {
		return false
	}
	if len(value) <= 3 {
		return slices.ContainsFunc(strings.Fields(text), func(word string) bool { return strings.Trim(word, `.,:;()"'`) == value })
	}
	around := strings.Split(" "+text+" ", value)
	for i, after := range around[1:] {
		previous, _ := utf8.DecodeLastRuneInString(around[i])
		next, _ := utf8.DecodeRuneInString(after)
		if !isInWord(previous) && previous != '.' && !isInWord(next) && next != '=' {
			return true
		}
	}
	return false
}

func isInWord(r rune) bool {
	return r == '_' || r == utf8.RuneError || unicode.In(r, unicode.Letter, unicode.Digit)
}

// noValue stands for a label that an alert lacks.
const noValue = "(none)"

// valueEndLen is the number of characters that shortValues keeps at each end. A UUID stays whole.
const valueEndLen = 24

// shortValues prepares distinct values for display. Long ones lose their middle, or if they differ
// only there, the start that they share.
func shortValues(values []string) []string {
	shorten := func(skip int, mark string) (short []string) {
		for _, v := range values {
			r := []rune(v)[skip:]
			if len(r) > 2*valueEndLen {
				r = slices.Concat(r[:valueEndLen], []rune("…"), r[len(r)-valueEndLen:])
			}
			short = append(short, cmp.Or(mark+string(r), noValue))
		}
		return short
	}
	if short := shorten(0, ""); areDistinct(short) {
		return short
	}
	first, last := []rune(slices.Min(values)), []rune(slices.Max(values))
	shared := 0
	for shared < min(len(first), len(last)) && first[shared] == last[shared] && first[shared] != unicode.ReplacementChar {
		shared++
	}
	if short := shorten(max(0, shared-valueEndLen/3), "…"); areDistinct(short) {
		return short
	}
	return values
}

func areDistinct(values []string) bool {
	return len(slices.Compact(slices.Sorted(slices.Values(values)))) == len(values)
}

// distinctValues returns the values of a label in the order of the alerts.
func distinctValues(alerts []*alert.Alert, name string) (values []string) {
	seen := make(map[string]bool)
	for _, a := range alerts {
		if v := a.Labels.Get(name); !seen[v] {
			seen[v] = true
			values = append(values, v)
		}
	}
	return values
}

func sortedByLabels(alerts []*alert.Alert, names []string) []*alert.Alert {
	return slices.SortedFunc(slices.Values(alerts), func(a, b *alert.Alert) (order int) {
		for _, name := range names {
			order = cmp.Or(order, cmp.Compare(a.Labels.Get(name), b.Labels.Get(name)))
		}
		return order
	})
}
