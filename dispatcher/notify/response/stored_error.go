package response

import "regexp"

// The history has no field for the cause of a failure, so it is read from the text of model.Delivery.Error. The wordings are
// those of Alertmanager's notifiers, the clients of Telegram and AWS, package oauth2 and Go's templates. Only the first cause counts,
// because the receiver's response follows it. Quoted text, such as the name of a channel, is skipped.
var errorCause = regexp.MustCompile(`^(?:[^"]|"(?:[^"\\]|\\.)*")*?` +
	`(?:(?:unexpected status code |telegram: .*\(|cannot fetch token: |StatusCode: )(\d{3})\b|\b(template: |html/template:))`)

// IsRateLimitError reports whether the text of a model.Delivery.Error says that the response had status 429.
func IsRateLimitError(text string) bool {
	m := errorCause.FindStringSubmatch(text)
	return m != nil && m[1] == "429"
}

// IsTemplateError reports whether the text of a model.Delivery.Error says that a template has failed.
func IsTemplateError(text string) bool {
	m := errorCause.FindStringSubmatch(text)
	return m != nil && m[2] != ""
}
