package notify

import (
	_ "embed" // layouts.tmpl
	"regexp"
	"strings"
	"sync"
	texttemplate "text/template"

	amconfig "github.com/prometheus/alertmanager/config"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/template"
)

// LayoutPrefix starts the names of Tocsin's templates. The template LayoutPrefix+NAME replaces
// Alertmanager's template NAME if tocsin.yml has "messages: tocsin".
const LayoutPrefix = "tocsin."

//go:embed layouts.tmpl
var layoutsText string

// Layouts returns Tocsin's templates, which lay out a summary for each service. They need the
// functions from AddFuncs. The result is shared and must not be modified.
var Layouts = sync.OnceValues(func() ([]*texttemplate.Template, error) {
	parsed, err := texttemplate.New(LayoutPrefix + "layouts").Funcs(texttemplate.FuncMap(template.DefaultFuncs)).Funcs(layoutFuncs).Parse(layoutsText)
	if err != nil {
		return nil, err
	}
	return parsed.Templates(), nil
})

// Templates describes the template set of a configuration.
type Templates interface {
	// UsesSummary reports whether any template in conf, or any template that it calls, satisfies
	// MentionsSummary.
	UsesSummary(conf any) bool
	// IsReplaced reports whether one of the Layouts has replaced the named template.
	IsReplaced(name string) bool
}

// rowsFunc names the template function that splits a table into rows. Its arguments are the table,
// which has a row on each line and tabs between the cells, and the names of the columns.
const rowsFunc = "tocsin_rows"

var layoutFuncs = texttemplate.FuncMap{
	rowsFunc:        rows,
	"tocsin_escape": escapeFor,
}

// row returns a row of a table. The cells must not contain tabs or line breaks.
func row(cells ...string) string { return strings.Join(cells, "\t") + "\n" }

func rows(table string, columns ...string) []template.KV {
	var all []template.KV
	for line := range strings.Lines(table) {
		if len(all) == maxListed {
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

// mentionStart matches an @ that Telegram, or Slack with link_names, may turn into a mention, and
// the character before it. It skips email addresses, but not _@here_, which is italic text.
var mentionStart = regexp.MustCompile(`(\B|_)@\b`)

// urlPattern matches a URL in text. Its groups are the part up to the host, and the rest.
var urlPattern = regexp.MustCompile(`(https?://[^\s/?#]+)([/?#]\S*)`)

// defuseMentions puts a zero-width space after each @ that may start a mention. That would break a
// URL, so there it percent-encodes the @. Leaving URLs alone is not safe, because a service may not
// take the same text for a URL.
func defuseMentions(text string) string {
	text = urlPattern.ReplaceAllStringFunc(text, func(link string) string {
		parts := urlPattern.FindStringSubmatch(link)
		return parts[1] + mentionStart.ReplaceAllString(parts[2], "${1}%40")
	})
	return mentionStart.ReplaceAllString(text, "${1}@\u200b")
}

var (
	// Slack and Teams cannot escape their markup, so similar characters stand in for it.
	slackSpan        = strings.NewReplacer("*", "∗", "`", "'").Replace
	escapeTeams      = strings.NewReplacer("*", "∗", "](", "] (", "]:", "] :", "<", "<\u200b", "{{", "{ {").Replace
	asciiPunctuation = strings.NewReplacer(" · ", ", ", "–", "-", "…", "...").Replace
)

// escapeFor escapes plain text for a format. HTML needs no format, because package template escapes
// it.
func escapeFor(format, text string) string {
	switch format {
	case "slack":
		return escapeFor("mentions", escapeSlack(text))
	case "mentions":
		return defuseMentions(text)
	case "slack.span": // inside bold text or code
		return escapeFor("slack", slackSpan(text))
	case "slack.url":
		return escapeSlack(text)
	case "teams":
		return escapeTeams(text)
	case "ascii":
		return asciiPunctuation(text)
	default: // a key of the limits table, such as a parse mode of Telegram
		return limits[format]["Message"].escaped(text)
	}
}

// withLayoutFields returns a copy of rc with the parts of Tocsin's layouts that have no default
// template to replace: an email's text and Slack's fields. It adds them only beside Tocsin's own
// main text.
func withLayoutFields(rc amconfig.Receiver, t Templates) amconfig.Receiver {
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

// newSummarizer returns the summarizer for an integration, or nil if none of its templates uses a
// summary.
func newSummarizer(i *Integration, conf any, o Options) *summarizer {
	texts := []any{conf}
	if c, ok := conf.(*email.EmailConfig); ok && c.Headers["Subject"] == "" {
		texts = append(texts, email.DefaultEmailSubject)
	}
	if o.Templates == nil || !o.Templates.UsesSummary(texts) {
		return nil
	}
	return &summarizer{
		zone: o.Zone, externalURL: strings.TrimSuffix(o.Template.ExternalURL.String(), "/"),
		format: limitsKey(i.Name(), conf), sendResolved: i.SendResolved(),
	}
}
