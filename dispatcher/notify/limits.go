package notify

import (
	"html"
	"math"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"tocsin/dispatcher/alert"
)

// field describes a text of a message whose length the service limits.
type field struct {
	// max is the maximum length, as measured by count.
	max   int
	count func(string) int
	// list is set if the text describes alerts one by one. An overlong list omits alerts; any other
	// text is truncated.
	list bool
	// optional fields are left empty in a plain message. structured fields use the configured
	// template even there.
	aside, own bool
	// sanitize, if set, converts any text to one that the service accepts.
	tidy func(string) string
	// escape, if set, escapes plain text for the service's markup.
	escape func(string) string
}

// bodyField returns the field for the main text of a message.
func text(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true}
}

// titleField returns the field for a one-line summary.
func title(limit int, count func(string) int) field { return field{max: limit, count: count} }

// optionalListField returns the field for a secondary text that may list alerts.
func aside(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true, aside: true}
}

// optionalField returns the field for any other optional text.
func extra(limit int, count func(string) int) field {
	return field{max: limit, count: count, aside: true}
}

// structuredField returns the field for machine-readable data, whose format only the configuration
// knows.
func data(limit int, count func(string) int) field {
	return field{max: limit, count: count, list: true, own: true}
}

func (f field) with(tidy func(string) string) field {
	f.tidy = tidy
	return f
}

func (f field) in(escape func(string) string) field {
	f.escape = escape
	return f
}

// asHTML returns the field for use in an HTML template.
func (f field) inHTML() field {
	if f.escape == nil {
		f.escape = html.EscapeString
	}
	return f
}

// limits has the length-limited fields of each service, by their path in its configuration. Limits
// without a source below are taken from Alertmanager.
//
//	discord     title 256, description 4,096, content 2,000 characters, all embeds 6,000
//	            https://discord.com/developers/docs/resources/message#embed-object-embed-limits
//	email       998 bytes per line (RFC 5322, 2.1.1); the total size depends on the server;
//	            the subject is limited for readability
//	incidentio  512 KB
//	jira        summary 255 characters in one line, description 32,767; labels without spaces
//	mattermost  text 16,383 characters; attachments 760,000 in all, 7,600 before version 5
//	            https://developers.mattermost.com/integrate/webhooks/incoming/
//	msteams     28 KB in total, in practice 20,800 characters of text
//	msteamsv2   https://learn.microsoft.com/microsoftteams/limits-specifications-teams
//	opsgenie    message 130, description 15,000, details 8,000, entity 512, source 100,
//	            note 25,000 characters; 20 tags and 10 actions of 50; priority P1 to P5
//	            https://docs.opsgenie.com/docs/alert-api
//	pagerduty   event 512 KB, summary 1,024 characters; severity critical, error, warning, info
//	            https://developer.pagerduty.com/docs/events-API-v2/trigger-events
//	pushover    message 1,024, title 250, URL 512, URL title 100 characters
//	            https://pushover.net/api#limits
//	rocketchat  message 5,000 characters (the setting Message_MaxAllowedSize), title 1,024
//	slack       text 40,000 characters, title 1,024
//	            https://docs.slack.dev/changelog/2018-truncating-really-long-messages
//	sns         message 256 KB, or 1,600 characters by SMS; subject under 100 ASCII
//	            characters in one line; no empty attributes
//	            https://docs.aws.amazon.com/sns/latest/api/API_Publish.html
//	telegram    4,096 characters, with an emoji counting as two
//	            https://core.telegram.org/bots/api#sendmessage
//	victorops   state message 20,480 characters
//	webex       7,439 bytes
//	webhook     depends on the receiver; 100 KB (Express) and 1 MB (nginx) are common
//	wechat      2,048 bytes
//	            https://developer.work.weixin.qq.com/document/path/90236
var limits = map[string]map[string]field{
	"discord": {"Title": title(256, runes), "Message": text(4096, runes), "Content": aside(2000, runes)},
	"email": {
		"HTML": text(2_000_000, size).in(htmlLines), "Text": text(2_000_000, size),
		"Subject": title(250, runes), "Header": extra(2000, size),
	},
	"jira": {
		"Summary.Template": title(255, runes).with(oneLine), "Description.Template": text(32767, runes),
		"Labels": extra(255, runes).with(oneWord), "Priority": extra(255, runes), "Fields": data(32767, runes),
	},
	"mattermost": {
		"Title": title(1024, runes), "Text": text(16383, runes), "Pretext": aside(16383, runes),
		"Fields.Value": aside(16383, runes), "Attachments.Text": aside(16383, runes), "Props.Card": aside(16383, runes),
	},
	"msteams":   {"Title": title(1000, jsonSize), "Summary": title(1000, jsonSize), "Text": text(18000, jsonSize)},
	"msteamsv2": {"Title": title(1000, jsonSize), "Text": text(18000, jsonSize)},
	"opsgenie": {
		"Message": title(130, runes), "Description": text(15000, runes), "Note": aside(25000, runes),
		"Source": extra(100, runes), "Entity": extra(512, runes), "Tags": extra(1000, runes), "Actions": extra(500, runes),
		"Responders.Name": data(4000, runes),
		"Details":         extra(4000, runes), "Priority": extra(2, runes).with(opsgeniePriority),
	},
	"pagerduty": {
		"Description": title(1024, runes), "Details": data(100_000, jsonSize), "Source": title(1024, runes),
		"Severity": extra(8, runes).with(pagerdutySeverity),
		"Class":    extra(1024, runes), "Component": extra(1024, runes), "Group": extra(1024, runes),
		"Images.Src": extra(4096, runes), "Links.Href": extra(4096, runes),
	},
	"pushover": {
		"Title": title(250, runes), "Message": text(1024, runes), "URL": extra(512, runes), "URLTitle": extra(100, runes),
		"Priority": extra(2, runes).with(pushoverPriority), "Sound": extra(100, runes), "Device": extra(1000, runes),
	},
	"rocketchat": {
		"Title": title(1024, runes), "Text": text(5000, utf16Units), "MessageText": aside(5000, utf16Units),
		"Fields.Value": aside(5000, utf16Units),
	},
	"slack": {
		"Title": title(1024, runes).in(slackText), "Text": text(20000, runes).in(slackText),
		"MessageText": aside(20000, runes), "Pretext": aside(4000, runes), "Fallback": title(4000, runes).in(slackText),
		"Fields.Value": aside(4000, runes), "ImageURL": extra(4000, runes), "ThumbURL": extra(4000, runes),
	},
	"sns": {
		"Subject": title(99, runes).with(asciiLine), "Message": text(250_000, size), "Attributes": data(1000, size).with(notEmpty),
	},
	"sns.PhoneNumber":     {"Message": text(1600, size), "Attributes": data(1000, size).with(notEmpty)},
	"telegram":            {"Message": text(4096, utf16Units)},
	"telegram.Markdown":   {"Message": text(4096, utf16Units).in(markdown)},
	"telegram.MarkdownV2": {"Message": text(4096, utf16Units).in(markdownV2)},
	"victorops":           {"EntityDisplayName": title(1024, runes), "StateMessage": text(20480, runes), "CustomFields": extra(1000, runes)},
	"webex":               {"Message": text(7439, size)},
	"webhook":             {"Payload": data(math.MaxInt, size)},
	"wechat":              {"Message": text(2048, size)},
}

// Length functions, for field.count.

func runes(s string) int { return utf8.RuneCountInString(s) }

func size(s string) int { return len(s) }

func utf16Units(s string) int {
	n := 0
	for _, r := range s {
		n += max(utf16.RuneLen(r), 1)
	}
	return n
}

// jsonSize returns the length of s as encoded by encoding/json, without the quotes.
func jsonSize(s string) int {
	n := 0
	for _, r := range s {
		switch {
		case r == '"', r == '\\', r == '\n', r == '\r', r == '\t':
			n += 2
		case r < ' ', r == '<', r == '>', r == '&', r == '\u2028', r == '\u2029', r == utf8.RuneError:
			n += len(`\u0000`)
		default:
			n += utf8.RuneLen(r)
		}
	}
	return n
}

// Sanitizers, for field.sanitize.

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func oneWord(s string) string { return notEmpty(strings.Join(strings.Fields(s), "_")) }

func notEmpty(s string) string {
	if s == "" {
		return "none"
	}
	return s
}

// asciiLine returns s as one line, with a question mark for each non-ASCII character.
func asciiLine(s string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII || r < ' ' {
			return '?'
		}
		return r
	}, oneLine(s))
}

func pagerdutySeverity(s string) string {
	switch s = strings.ToLower(s); s {
	case "critical", "error", "warning", "info":
		return s
	case "":
		return "error"
	default:
		return alert.ParseSeverity(s).String()
	}
}

// opsgeniePriority returns "" for an unknown priority, which Opsgenie treats as P3.
func opsgeniePriority(s string) string {
	if s = strings.ToUpper(strings.TrimSpace(s)); len(s) == 2 && s[0] == 'P' && '1' <= s[1] && s[1] <= '5' {
		return s
	}
	return ""
}

// pushoverPriority returns high priority for an unknown one.
func pushoverPriority(s string) string {
	switch s = strings.TrimSpace(s); s {
	case "-2", "-1", "0", "1", "2":
		return s
	default:
		return "1"
	}
}

// Escapers, for field.escape.

var slackText = strings.NewReplacer("&", "&amp;", "<", "&lt;", ">", "&gt;").Replace

func htmlLines(s string) string { return strings.ReplaceAll(html.EscapeString(s), "\n", "<br>\n") }

func markdown(s string) string { return backslashed(s, "_*`[") }

func markdownV2(s string) string { return backslashed(s, "\\_*[]()~`>#+-=|{}.!") }

func backslashed(s, special string) string {
	var b strings.Builder
	for _, r := range s {
		if strings.ContainsRune(special, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}
