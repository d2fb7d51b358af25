package notify

import (
	"encoding/json"
	htmltemplate "html/template"
	"slices"
	"sort"
	"strings"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/sandbox"
)

// labelPlain is a route label that is "true" when a message is resent in short, plain form because
// the receiver rejected the full one.
const LabelPlain = "tocsin_plain"

// fitFunc is the template function that renders a length-limited text, so that Alertmanager's
// notifiers never get one that is too long.
const fitFunc = "tocsin_fit"

// WorstFunc is the template function that lists the most urgent alerts of a group, escaped for a
// service. Its output is empty if all alerts have the same severity.
const WorstFunc = "tocsin_worst"

// maxPlainLen limits each text of a plain message. It is short enough to pass even limits that are
// not documented.
const plainMax = 1000

// AddFuncs adds the functions that Build requires to the text and HTML halves of a template set. It
// returns the sandbox in which the set's templates run.
func AddFuncs(text *texttemplate.Template, html *htmltemplate.Template) *sandbox.Sandbox {
	box := sandbox.New(text, html, texttemplate.FuncMap{WorstFunc: func(service string, data *template.Data) string {
		return limits[service]["Text"].escaped(newDigest(data).worst())
	}})
	text.Funcs(texttemplate.FuncMap{fitFunc: func(service, path, text string, data *template.Data) (string, error) {
		return box.Render(text, false, data, func(render renderer) (string, error) { return limits[service][path].fit(data, render) })
	}})
	html.Funcs(htmltemplate.FuncMap{fitFunc: func(service, path, text string, data *template.Data) (htmltemplate.HTML, error) {
		page, err := box.Render(text, true, data, func(render renderer) (string, error) { return limits[service][path].inHTML().fit(data, render) })
		return htmltemplate.HTML(page), err
	}})
	return box
}

// fit renders data within the field's limit, omitting alerts and shortening values if necessary.
func (f field) fit(data *template.Data, render renderer) (string, error) {
	plain := data.RouteLabels[LabelPlain] != ""
	if plain {
		f.max = min(f.max, plainMax)
	}
	if plain && !f.own {
		return f.inPlain(data), nil
	}
	text, err := render(data)
	if err != nil {
		if plain {
			return "", nil
		}
		return "", &templateError{err}
	}
	if text = f.tidied(text); f.count(text) <= f.max {
		return text, nil
	}
	if !f.list {
		return f.narrower(data, render, text), nil
	}
	if fewer := f.fewer(data, render, len(text)); fewer != "" || f.own {
		return fewer, nil
	}
	return f.inPlain(data), nil
}

// templateError marks an error from rendering a configured template.
type templateError struct{ error }

func (t *templateError) Unwrap() error { return t.error }

// plainText returns the field's value without using the configured template.
func (f field) inPlain(data *template.Data) string {
	if f.aside {
		return f.tidied("")
	}
	d := newDigest(data)
	if f.list {
		render := func(short *template.Data) (string, error) { return f.escaped(d.text(short)), nil }
		if text := f.fewer(data, render, 0); text != "" {
			return text
		}
	}
	return f.truncated(f.tidied(d.title()), f.escaped)
}

// The widths to which values are truncated, in turn, until a text fits.
const (
	whole  = 1 << 30
	wide   = 200
	narrow = 40
)

// withFewerAlerts renders as many alerts as fit, most urgent first, followed by the number of
// omitted ones. It returns "" if not even one fits. fullLen is the length of the text for all
// alerts, or 0 if that is unknown.
func (f field) fewer(data *template.Data, render renderer, was int) string {
	d := newDigest(data)
	alerts := d.sorted
	if was > 0 { // estimate an upper bound, to shorten the search
		alerts = alerts[:min(len(alerts), 2+2*len(alerts)*f.max/was)]
	}
	for _, width := range []int{whole, wide, narrow} {
		short := shorter(data, alerts, width)
		among, fitting := short.Alerts, ""
		sort.Search(len(among), func(i int) bool {
			short.Alerts = among[:i+1]
			text, err := render(short)
			if err != nil || strings.TrimSpace(text) == "" {
				return true
			}
			text = f.tidied(text)
			if more := d.more(i + 1); more != "" && !isJSON(text) {
				text = strings.TrimRight(text, " \n") + f.escaped(more)
			}
			if f.count(text) > f.max {
				return true
			}
			fitting = text // the last one that fits is the longest
			return false
		})
		if fitting != "" {
			return fitting
		}
	}
	return ""
}

// withShorterValues renders data with truncated values, so that one long value does not push out
// the text after it. If the result is still too long, it is truncated.
func (f field) narrower(data *template.Data, render renderer, text string) string {
	for _, width := range []int{wide, narrow} {
		short, err := render(shorter(data, data.Alerts, width))
		if err != nil {
			break
		}
		if text = f.tidied(short); f.count(text) <= f.max {
			return text
		}
	}
	return f.truncated(text, asIs)
}

// truncate returns the longest prefix of text that fits after escaping, escaped and marked with an
// ellipsis if it is incomplete.
func (f field) truncated(text string, escape func(string) string) string {
	if f.count(escape(text)) <= f.max {
		return escape(text)
	}
	all := []rune(text)
	all = all[:min(len(all), f.max)] // no service counts a character as less than one
	n := sort.Search(len(all), func(n int) bool { return f.count(escape(string(all[:n+1])+cutMark)) > f.max })
	return escape(string(all[:n]) + cutMark)
}

func asIs(s string) string { return s }

// ellipsis ends a truncated text. It is ASCII because some services accept nothing else.
const cutMark = "..."

func (f field) tidied(s string) string {
	if f.tidy == nil {
		return s
	}
	return f.tidy(s)
}

func (f field) escaped(s string) string {
	if f.escape == nil {
		return s
	}
	return f.escape(s)
}

func isJSON(text string) bool {
	text = strings.TrimSpace(text)
	return (strings.HasPrefix(text, "{") || strings.HasPrefix(text, "[")) && json.Valid([]byte(text))
}

// shortenData returns a copy of data with only the given alerts, and with values truncated to
// width.
func shorter(data *template.Data, alerts template.Alerts, width int) *template.Data {
	short := *data
	short.Alerts = alerts
	if width == whole {
		return &short
	}
	short.Alerts = slices.Clone(alerts)
	for i := range short.Alerts {
		a := &short.Alerts[i]
		a.Labels, a.Annotations, a.GeneratorURL = valuesCut(a.Labels, width), valuesCut(a.Annotations, width), ""
	}
	short.GroupLabels = valuesCut(data.GroupLabels, width)
	short.CommonLabels, short.CommonAnnotations = valuesCut(data.CommonLabels, width), valuesCut(data.CommonAnnotations, width)
	return &short
}

func valuesCut(kv template.KV, width int) template.KV {
	out := make(template.KV, len(kv))
	for name, value := range kv {
		out[name] = cutValue(value, width)
	}
	return out
}

func cutValue(value string, width int) string {
	return field{max: width, count: runes}.truncated(value, asIs)
}
