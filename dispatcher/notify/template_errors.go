package notify

import (
	"errors"
	"regexp"
	"strings"

	"tocsin/dispatcher/notify/render"
	"tocsin/dispatcher/text/sandbox"
	"tocsin/dispatcher/text/wording"
)

// The error of a template quotes the failed action, and the sandbox's wrapper quotes the whole text. Any
// string in them may be a key. No request has been sent, so transport.Attempt cannot know which ones are.

// withoutTemplateStrings returns the message of err. If a template has failed, the message has the field,
// the position, the action, the cause and the names of templates, but no other string of the template.
func (i *Integration) withoutTemplateStrings(err error) string {
	cause := findTemplateError(err)
	if cause == nil {
		return err.Error()
	}
	prefix, _, found := strings.Cut(err.Error(), cause.Error())
	if !found {
		prefix = ""
	}
	if failed, ok := errors.AsType[*sandbox.RenderError](err); ok {
		cause = failed // omit the wrapper
		// Tocsin's own notifiers name the field, but most of Alertmanager's do not.
		if key := render.KeyOf(i.conf, failed.Text); key != "" && !strings.HasPrefix(prefix, "render ") {
			prefix = "render " + key + ": "
		}
	}
	return prefix + shortenAction(maskStrings(cause.Error()))
}

// findTemplateError returns the outermost error of the template packages in err's tree, or nil. It goes by
// the message, because a syntax error has no type of its own.
func findTemplateError(err error) error {
	if err == nil || strings.HasPrefix(err.Error(), "template: ") || strings.HasPrefix(err.Error(), "html/template:") {
		return err
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		for _, inner := range joined.Unwrap() {
			if found := findTemplateError(inner); found != nil {
				return found
			}
		}
	}
	return findTemplateError(errors.Unwrap(err))
}

// quotedValue matches a value in a template's error. The closing quote is optional, because the sandbox
// truncates long errors. The only group captures the words that introduce a name. An undefined
// function does not count, because a key without its quotes looks the same.
var quotedValue = regexp.MustCompile(`(?s)` + strings.Join([]string{
	`(: executing |: template |\{\{template |no such template |undefined variable )"[^"]*"`, // : executing "slack.title"
	`"(?:\\.|[^"])*"?`,   // "KEY"
	`\B'(?:\\.|[^'])*'?`, // 'KEY', but not the apostrophe in can't
	"`[^`]*`?",           // `KEY`
	`map\[[^]]*:.*`,      // map[db:KEY] and all after it, but not the type map[string]any
}, "|"))

// unquotedValue matches the causes that print a value without quotes. The group captures the words before it.
var unquotedValue = regexp.MustCompile(`(?s)(range can't iterate over|non-comparable types?|unknown time zone) .*`)

// maskStrings masks the values in a template's error, except for names and values of one or two characters.
func maskStrings(text string) string {
	text = quotedValue.ReplaceAllStringFunc(text, func(value string) string {
		isName := quotedValue.FindStringSubmatch(value)[1] != ""
		if isName || len(value) <= len(`"\\"`) {
			return value
		}
		return `"<secret>"`
	})
	return unquotedValue.ReplaceAllString(text, `$1 "<secret>"`)
}

// maxActionBytes limits the failed action in an error, so that a long table of keys leaves room for the
// cause within model.MaxErrorBytes.
const maxActionBytes = 200

// shortenAction truncates the action in a text like "executing "" at <ACTION>: CAUSE".
func shortenAction(text string) string {
	position, rest, _ := strings.Cut(text, " at <")
	action, cause, found := strings.Cut(rest, ">: ")
	if !found {
		return text
	}
	return position + " at <" + wording.Truncate(action, maxActionBytes) + ">: " + cause
}
