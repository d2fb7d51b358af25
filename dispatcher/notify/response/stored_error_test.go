package response_test

import (
	"testing"

	"tocsin/dispatcher/notify/response"
)

func TestCauseOfAStoredError(t *testing.T) {
	for _, c := range []struct {
		text                    string
		isRateLimit, isTemplate bool
	}{
		{text: "unexpected status code 429", isRateLimit: true},
		{text: `channel "a\"b": unexpected status code 429: {"error":"template: `, isRateLimit: true},
		{text: "search for the issue: unexpected status code 429: slow down", isRateLimit: true},
		{text: "operation error SNS: Publish, https response error StatusCode: 429, RequestID: ", isRateLimit: true},
		{text: "telegram: retry after 7 (429)", isRateLimit: true},
		{text: `Post "https://hook.test/": oauth2: cannot fetch token: 429 Too Many Requests`, isRateLimit: true},
		{text: `sent as plain text: render text: template: :1:429: executing "" at <.X>: bad`, isTemplate: true},
		{text: `sent as a plain message: render html: html/template::1:12: no such template "ticket"`, isTemplate: true},
		{text: "unexpected status code 502: the backend said: unexpected status code 429"},
		{text: "unexpected status code 400: unknown template: card"},
		{text: `channel "#http-429": unexpected status code 403`},
		{text: `channel "unexpected status code 429": unexpected status code 403`},
		{text: "telegram: Bad Request: wrong entity (429) (400)"},
		{text: "dial tcp 10.0.0.2:429: connection refused"},
	} {
		if got := response.IsRateLimitError(c.text); got != c.isRateLimit {
			t.Errorf("IsRateLimitError(%q) = %t, want %t", c.text, got, c.isRateLimit)
		}
		if got := response.IsTemplateError(c.text); got != c.isTemplate {
			t.Errorf("IsTemplateError(%q) = %t, want %t", c.text, got, c.isTemplate)
		}
	}
}
