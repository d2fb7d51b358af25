package notify

import (
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/alert/describe"
	"tocsin/dispatcher/match"
	"tocsin/dispatcher/notify/render"
)

func (z *summarizer) setURLs(s *summary, m *Message, alerts []*alert.Alert, over bool) {
	if z.externalURL != "" {
		s.url = z.externalURL + "/"
	}
	if s.url != "" && s.group != "" {
		s.url += "?group=" + s.group
		if !over {
			s.ackURL = z.externalURL + "/ack?group=" + s.group
			s.silence = z.externalURL + "/silence-new?group=" + s.group + "&" + silenceQuery(alerts).Encode()
		}
	}
	wantsSignedLink := s.url != "" && !over && !z.isChat
	if token := m.linkToken(); token != "" && wantsSignedLink {
		s.ackURL = z.externalURL + LinkPath + "?" + LinkParam + "=" + token
		s.isSigned = true
	}
	s.links = linkRow("Acknowledge", s.ackURL) + linkRow("Silence", s.silence) + linkRow("Runbook", s.runbook)
}

// silenceQuery restricts the Silence link to the rule of the first alert, which the title names, and to
// the alerts that fire now. The link of a warning must not propose to mute a critical alert.
func silenceQuery(alerts []*alert.Alert) url.Values {
	q := url.Values{}
	rule := describe.RuleOf(alerts[0])
	ofRule, others := prefer(alerts, func(a *alert.Alert) bool { return describe.RuleOf(a) == rule })
	if len(others) > 0 && len(rule.Name) <= maxNameLen {
		q.Set("q", match.EqualText("alertname", rule.Name))
		q.Set("severity", rule.Severity.String())
		alerts = ofRule
	}
	q.Set("seen", alert.NewSeen(alerts).String())
	return q
}

func linkRow(text, url string) string {
	if url == "" {
		return ""
	}
	return render.Row(text, url)
}

// unsafeInLink matches the characters that could end a link in some service's markup, and all that
// are not printable ASCII.
var unsafeInLink = regexp.MustCompile("[^!-~]|[<>|()\"'`*\\\\{}]")

// runbookURL returns text as a link that is safe in any markup, or "" if it is not an HTTP URL.
func runbookURL(text string) string {
	text = strings.TrimSpace(text)
	if len(text) > maxRunbookLen {
		return ""
	}
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	// A user name can disguise the host, as in https://wiki.example.com@evil.example.
	if !isHTTP || u.Host == "" || u.User != nil {
		return ""
	}
	return unsafeInLink.ReplaceAllStringFunc(text, func(c string) string {
		return "%" + strings.ReplaceAll(fmt.Sprintf("% X", c), " ", "%")
	})
}
