package ui

import (
	"cmp"
	"html/template"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/route"
	"tocsin/dispatcher/text/wording"
	"tocsin/fsm/model"
)

// Limits on untrusted text, in bytes.
const (
	// maxText limits each text from an alert or a silence.
	maxText = 500
	// maxURLBytes limits each URL built from such text. A longer URL is left out, because it would
	// be useless if truncated. The limit is generous because Prometheus puts an alert's expression
	// into the generator URL.
	maxURLBytes = 2000
)

// clip prepares untrusted text for display. It truncates the text to maxText at a character
// boundary, and removes control characters.
func clip(text string) string {
	return wording.StripControls(wording.Truncate(text, maxText))
}

// age returns a <time> element that shows how far t is from the current time. app.js keeps it up to
// date.
func (u *UI) age(t time.Time) template.HTML {
	return timeTag("", t, wording.Roughly(u.now().Sub(t)))
}

// clock returns a <time> element that shows t as a time of day. app.js converts it to local time.
func (u *UI) clock(t time.Time) template.HTML {
	text := t.UTC().Format("15:04")
	if u.now().Sub(t).Abs() > 20*time.Hour {
		text = t.UTC().Format("Jan 2 15:04")
	}
	return timeTag(` class="at"`, t, text+" UTC")
}

// markTimes replaces the text of each of the times with its clock. Other text stays, even if it looks like a time.
func (u *UI) markTimes(times map[string]model.Time, text template.HTML) template.HTML {
	var pairs []string
	for written, t := range times {
		pairs = append(pairs, written, string(u.clock(t.Time)))
	}
	return template.HTML(strings.NewReplacer(pairs...).Replace(string(text)))
}

func timeTag(class string, t time.Time, text string) template.HTML {
	return template.HTML("<time" + class + ` datetime="` + t.UTC().Format("2006-01-02T15:04:05Z") + `">` + text + "</time>")
}

// count formats n with a noun in the singular or plural.
func count(n int, noun string) string {
	return wording.Thousands(n) + " " + wording.Noun(n, noun)
}

// markCode escapes text, and turns the parts in backticks into <code> elements.
func markCode(text string) template.HTML {
	var b strings.Builder
	for i, part := range strings.Split(clip(text), "`") {
		if i%2 == 1 {
			b.WriteString(string(codeElement(part)))
		} else {
			b.WriteString(markFlags(part))
		}
	}
	return template.HTML(b.String())
}

// flagName matches a flag of a command, and the space before it.
var flagName = regexp.MustCompile(`(^| )(--?[a-z][a-z0-9.-]{0,35})`)

// markFlags escapes text, and marks its flags, which a browser would otherwise break after a hyphen.
func markFlags(text string) string {
	return flagName.ReplaceAllString(template.HTMLEscapeString(text), `$1<span class="flag">$2</span>`)
}

// codeElement returns a <code> element with the given text.
func codeElement(text string) template.HTML {
	return template.HTML("<code>" + markFlags(text) + "</code>")
}

// groupTitle returns a title for a group from the labels in its ledger key.
func groupTitle(ledgerKey string) string {
	labelSet := route.ParseKeyLabels(ledgerKey)
	if labelSet == nil {
		return clip(ledgerKey)
	}
	words := []string{labelSet["alertname"]}
	for _, n := range slices.Sorted(maps.Keys(labelSet)) {
		if n != "alertname" {
			words = append(words, labelSet[n])
		}
	}
	return clip(cmp.Or(strings.TrimSpace(strings.Join(words, " ")), "all alerts of the route"))
}

// describeAlerts says in one line what is wrong and where.
func describeAlerts(alerts []*alert.Alert) string {
	return describe.Join(titleOf(alerts), clip(describe.Where(alerts).String()))
}

// titleOf is like describe.Title, but counts the alerts of one name as one rule, whatever their severities.
func titleOf(alerts []*alert.Alert) string {
	var mostSevere []*alert.Alert
	isNamed := make(map[string]bool)
	for _, rule := range describe.ByRule(alerts) {
		if name := rule[0].Name(); !isNamed[name] {
			isNamed[name] = true
			mostSevere = append(mostSevere, rule...)
		}
	}
	return clip(describe.Title(mostSevere))
}
