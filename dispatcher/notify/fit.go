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

// LabelPlain is the route label that templates have, as "true", where a message is
// sent again, short and plain, because its receiver has refused the whole one.
const LabelPlain = "tocsin_plain"

// fitFunc is the template function by which the bounded texts of a configuration are
// rendered, so that Alertmanager's notifiers get none that is too long.
const fitFunc = "tocsin_fit"

// WorstFunc is the template function that names the worst alerts of a group, in the
// markup of a service. It is empty where a title tells as much.
const WorstFunc = "tocsin_worst"

// plainMax is how long the texts of a plain message are at most: so short that no
// limit, whether known or not, is likely to be in the way.
const plainMax = 1000

// AddFuncs gives a set of templates, by its two halves, what Build needs of it. It returns the
// sandbox in which the set's templates run.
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

// fit is what render makes of data, if need be of fewer alerts and shorter values.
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

// templateError is why a text of the configuration cannot be rendered.
type templateError struct{ error }

func (t *templateError) Unwrap() error { return t.error }

// inPlain is the field without the configuration's text.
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

// The widths to which values are cut, one after the other, until a text fits.
const (
	whole  = 1 << 30
	wide   = 200
	narrow = 40
)

// fewer is what render makes of as many alerts as fit, the worst first, with the
// number of the others; empty if not even one fits. was is how long the text about all
// of them is, 0 if nobody knows.
func (f field) fewer(data *template.Data, render renderer, was int) string {
	d := newDigest(data)
	alerts := d.sorted
	if was > 0 { // the search is short if it begins near its end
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

// narrower is a text with shorter values, and cut where even that is too long: one
// long value must not push out what comes behind it.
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

// truncated is as much of a text as fits when it is escaped.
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

// cutMark ends what was cut. It is ASCII because some services take nothing else.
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

// shorter is data about these alerts only, with its values cut to a width.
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
