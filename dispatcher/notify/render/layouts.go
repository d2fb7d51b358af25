package render

import (
	_ "embed" // layouts.tmpl
	"strings"
	"sync"
	texttemplate "text/template"
	"unicode"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/template"

	"tocsin/dispatcher/text/markup"
)

// LayoutPrefix starts the names of Tocsin's templates. The template LayoutPrefix+NAME replaces
// Alertmanager's template NAME if tocsin.yml has "messages: tocsin".
const LayoutPrefix = "tocsin."

//go:embed layouts.tmpl
var layoutsText string

// Layouts returns Tocsin's templates, which lay out a summary for each service. They need the
// functions from AddFuncs. The result is shared and must not be modified.
var Layouts = sync.OnceValues(func() ([]*texttemplate.Template, error) {
	parsed, err := texttemplate.New(LayoutPrefix + "layouts").
		Funcs(texttemplate.FuncMap(template.DefaultFuncs)).
		Funcs(layoutFuncs).
		Parse(layoutsText)
	if err != nil {
		return nil, err
	}
	return parsed.Templates(), nil
})

// Templates describes the template set of a configuration.
type Templates interface {
	// UsesSummary reports whether any template in conf, or any template that it calls, satisfies
	// notify.MentionsSummary.
	UsesSummary(conf any) bool
	// IsReplaced reports whether one of the Layouts has replaced the named template.
	IsReplaced(name string) bool
}

// MaxListed is the number of alerts that a summary lists.
const MaxListed = 10

// rowsFunc names the template function that splits a table into rows. Its arguments are the table,
// which has a row on each line and tabs between the cells, and the names of the columns.
const rowsFunc = "tocsin_rows"

var layoutFuncs = texttemplate.FuncMap{
	rowsFunc:        rows,
	"tocsin_escape": escapeFor,
}

// Row returns a row of a table. The cells must not contain tabs or line breaks.
func Row(cells ...string) string { return strings.Join(cells, "\t") + "\n" }

func rows(table string, columns ...string) []template.KV {
	var all []template.KV
	for line := range strings.Lines(table) {
		if len(all) == MaxListed {
			break
		}
		kv := template.KV{}
		for i, cell := range strings.SplitN(strings.TrimSuffix(line, "\n"), "\t", len(columns)) {
			kv[columns[i]] = cell
		}
		all = append(all, kv)
	}
	return all
}

// slackMentionStart disarms Slack's own syntax for mentions, as in <!channel> and <@U123>.
var slackMentionStart = strings.NewReplacer("<!", "&lt;!", "<@", "&lt;@")

// withoutSlackMentions returns a copy of data whose group labels and common labels mention nobody in Slack.
// It changes nothing else, so a template's own mentions still work.
func withoutSlackMentions(data *template.Data) *template.Data {
	defuse := func(value string) string { return markup.DefuseMentions(slackMentionStart.Replace(value)) }
	safe := *data
	safe.GroupLabels = mapValues(data.GroupLabels, defuse)
	safe.CommonLabels = mapValues(data.CommonLabels, defuse)
	return &safe
}

var (
	// Slack and Teams cannot escape their markup, so similar characters stand in for it.
	slackSpan   = strings.NewReplacer("*", "∗", "`", "'").Replace
	escapeTeams = strings.NewReplacer("*", "∗", "](", "] (", "]:", "] :", "<", "<\u200b", "{{", "{ {").Replace
)

// ASCIIPunctuation replaces the separators, dashes and ellipses of a summary with ASCII.
var ASCIIPunctuation = strings.NewReplacer(" · ", ", ", "–", "-", "…", "...").Replace

// escapeFor escapes plain text for a format. HTML needs no format, because package template escapes
// it.
func escapeFor(format, text string) string {
	switch format {
	case "slack":
		return markup.EscapeSlackText(text)
	case "mentions":
		return markup.DefuseMentions(text)
	case "slack.span": // inside bold text or code
		return escapeFor("slack", slackSpan(text))
	case "slack.url":
		return markup.EscapeSlack(text)
	case "teams":
		return escapeTeams(text)
	case "ascii":
		return ASCIIPunctuation(text)
	default: // a result of catalog.Type.LimitsKey, such as a parse mode of Telegram
		return fieldOf(format, "Message").escaped(text)
	}
}

// WithLayoutFields returns a copy of rc with the parts of Tocsin's layouts that have no default
// template to replace: an email's text and Slack's fields. It adds them only beside Tocsin's own
// main text.
func WithLayoutFields(rc amconfig.Receiver, t Templates) amconfig.Receiver {
	if t == nil {
		return rc
	}
	if t.IsReplaced("email.default.html") {
		rc.EmailConfigs = editCopies(rc.EmailConfigs, func(c *email.EmailConfig) {
			if c.Text == "" && c.HTML == email.DefaultEmailConfig.HTML {
				c.Text = `{{ template "tocsin.text" . }}`
			}
		})
	}
	if t.IsReplaced("slack.default.text") {
		rc.SlackConfigs = editCopies(rc.SlackConfigs, func(c *slack.SlackConfig) {
			if c.Fields == nil && c.Text == slack.DefaultSlackConfig.Text {
				c.Fields = []*slack.SlackField{
					{Title: "Rule", Value: `{{ template "tocsin.slack.rule" . }}`, Short: new(true)},
					{Title: "Sent to", Value: `{{ template "tocsin.slack.receiver" . }}`, Short: new(true)},
				}
			}
		})
	}
	return rc
}

func editCopies[T any](all []*T, edit func(*T)) (copies []*T) {
	for _, c := range all {
		c = new(*c)
		edit(c)
		copies = append(copies, c)
	}
	return copies
}

// Clean returns text as one line of at most width characters. Without line breaks and directional
// controls, the text of an alert cannot imitate another part of the notification.
func Clean(text string, width int) string {
	const maxBytesPerChar = 16 // generous, because white space collapses
	text = strings.ToValidUTF8(text[:min(len(text), maxBytesPerChar*width)], "")
	return TruncateValue(markup.OneLine(strings.Map(func(r rune) rune {
		forbiddenInXML := r == 0xfffe || r == 0xffff
		if unicode.IsControl(r) || unicode.Is(unicode.Bidi_Control, r) || forbiddenInXML {
			return ' '
		}
		return r
	}, text)), width)
}
