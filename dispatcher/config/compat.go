package config

import (
	"fmt"
	"net/textproto"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"gopkg.in/yaml.v3"
)

// This file rewrites two kinds of settings that Alertmanager's parser would reject. The first is
// the email keys that only Tocsin accepts. The second is settings that Alertmanager accepted up to
// 0.34, which are rewritten so that a working configuration keeps its meaning.

// nameOutputs gives each unnamed output of event_recorder a number as its name.
// It reports whether the document changed.
func (d *document) nameOutputs() (changed bool) {
	recorder := lookup(d.root, "event_recorder")
	for _, key := range []string{"file_outputs", "webhook_outputs", "kafka_outputs", "stdout_outputs"} {
		outputs := elements(lookup(recorder, key))
		taken := make(map[string]bool)
		for _, output := range outputs {
			if name := lookup(output, "name"); name != nil {
				taken[name.Value] = true
			}
		}
		number := 1
		for _, output := range outputs {
			if output.Kind != yaml.MappingNode || lookup(output, "name") != nil {
				continue
			}
			for taken[strconv.Itoa(number)] {
				number++
			}
			setValue(output, syntheticKey(output, "name"), textNode(output, strconv.Itoa(number)))
			number++
			changed = true
		}
	}
	return changed
}

// clampMonths removes month numbers outside 1 to 12 from the time intervals, and
// adds a warning for each. It reports whether the document changed.
func (d *document) clampMonths() bool {
	before := len(d.warnings)
	for _, key := range []string{"time_intervals", "mute_time_intervals"} {
		for _, named := range elements(lookup(d.root, key)) {
			if intervals := lookup(named, "time_intervals"); len(elements(intervals)) > 0 {
				intervals.Content = slices.DeleteFunc(intervals.Content, d.clampInterval)
			}
		}
	}
	return len(d.warnings) > before
}

// clampInterval clamps the months of one interval, and reports whether that removed all of them.
// The caller must then remove the interval: as written it never matched, but with an empty list of
// months it would match all year.
func (d *document) clampInterval(interval *yaml.Node) (neverMatches bool) {
	months := lookup(interval, "months")
	if len(elements(months)) == 0 {
		return false
	}
	months.Content = slices.DeleteFunc(months.Content, func(n *yaml.Node) bool {
		first, last, ok := monthRange(n.Value)
		if !ok || first >= 1 && last <= 12 {
			return false
		}
		d.warnings = append(d.warnings, d.problem(n, fmt.Sprintf(
			"months: %q includes numbers outside 1 to 12, which never match and which Alertmanager 0.35 rejects; correct or remove them", n.Value)))
		first, last = max(first, 1), min(last, 12)
		*n = *textNode(n, fmt.Sprintf("%d:%d", first, last))
		return first > last
	})
	return len(months.Content) == 0
}

// monthRange parses a month or an ascending range of months, given as names or numbers.
func monthRange(text string) (first, last int, ok bool) {
	from, to, isRange := strings.Cut(text, ":")
	if !isRange {
		to = from
	}
	first, okFirst := monthNumber(from)
	last, okLast := monthNumber(to)
	return first, last, okFirst && okLast && first <= last
}

func monthNumber(text string) (int, bool) {
	if t, err := time.Parse("January", text); err == nil {
		return int(t.Month()), true
	}
	n, err := strconv.Atoi(text)
	return n, err == nil
}

// extraKeys returns the keys that Tocsin accepts for a type in addition to Alertmanager's.
func extraKeys(typ reflect.Type) []string {
	if deref(typ) == mailType {
		return []string{"subject", "body"}
	}
	return nil
}

// rewriteExtraKeys converts Tocsin's additional keys to the equivalent Alertmanager keys. It
// reports whether it found any. It returns a problem for each additional key whose equivalent is
// set too.
func (d *document) rewriteExtraKeys() (bool, Problems) {
	rewritten := false
	var problems Problems
	for _, r := range elements(lookup(d.root, "receivers")) {
		for _, mail := range elements(lookup(r, "email_configs")) {
			if mail.Kind != yaml.MappingNode {
				continue
			}
			changed, ps := d.rewriteEmail(mail)
			rewritten = rewritten || changed
			problems = append(problems, ps...)
		}
	}
	return rewritten, problems
}

// rewriteEmail converts subject to a header and body to text. If there is a body but no html, it
// disables the HTML part, because mail clients would show Alertmanager's default HTML instead of
// the body.
func (d *document) rewriteEmail(mail *yaml.Node) (bool, Problems) {
	rewritten := false
	var problems Problems
	if key, value := pair(mail, "subject"); key != nil {
		rewritten = true
		mail.Content = without(mail, indexOf(mail, "subject")).Content
		if p := d.rewriteSubject(mail, key, value); p != nil {
			problems = append(problems, *p)
		}
	}
	if key, value := pair(mail, "body"); key != nil {
		rewritten = true
		mail.Content = without(mail, indexOf(mail, "body")).Content
		if text := lookup(mail, "text"); text != nil {
			problems = append(problems, d.problem(key, "body and text are the same thing; keep one of the two"))
		} else {
			setValue(mail, syntheticKey(key, "text"), value)
		}
		if lookup(mail, "html") == nil {
			setValue(mail, syntheticKey(key, "html"), textNode(key, ""))
		}
	}
	return rewritten, problems
}

func (d *document) rewriteSubject(mail, key, value *yaml.Node) *Problem {
	headers := lookup(mail, "headers")
	if headers == nil || isNull(headers) {
		headers = mappingNode(key)
		setValue(mail, syntheticKey(key, "headers"), headers)
	}
	if headers.Kind != yaml.MappingNode {
		// The type check reports this.
		return nil
	}
	for i := 0; i+1 < len(headers.Content); i += 2 {
		if textproto.CanonicalMIMEHeaderKey(headers.Content[i].Value) == "Subject" {
			p := d.problem(key, "subject and headers.Subject are the same thing; keep one of the two")
			return &p
		}
	}
	setValue(headers, syntheticKey(key, "Subject"), value)
	return nil
}

// syntheticKey returns a new key node with the position of origin.
func syntheticKey(origin *yaml.Node, key string) *yaml.Node {
	k := textNode(origin, key)
	k.Style = 0
	return k
}
