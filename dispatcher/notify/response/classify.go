package response

import (
	"cmp"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Class says what a response means for the message.
type Class int

// The zero Class means that there was no response.
const (
	// Success means that the response reports no error.
	Success Class = iota + 1
	// Temporary means that the same message may be accepted later.
	Temporary
	// Throttled is like Temporary, but the service asks for fewer requests.
	Throttled
	// BadText means that a simpler message may be accepted, and that its routing is not at fault.
	BadText
	// BadContent means that any part of the message may be at fault.
	BadContent
	// Denied is like Permanent, but a new access token may help.
	Denied
	// Permanent means that no form of the message would be accepted.
	Permanent
)

// IsRetryable reports whether the same message may be accepted later.
func (c Class) IsRetryable() bool { return c == Temporary || c == Throttled }

// BlamesContent reports whether a simpler message may be accepted.
func (c Class) BlamesContent() bool { return c == BadText || c == BadContent }

// IsFinal reports whether the same message would be rejected again.
func (c Class) IsFinal() bool { return c.BlamesContent() || c == Denied || c == Permanent }

// Response is what a service has responded.
type Response struct {
	// Path is the path of the request.
	Path   string
	Status int
	Header http.Header
	// Body is the start of the body.
	Body []byte
}

// Verdict is the meaning of a response.
type Verdict struct {
	Class Class
	// Status is the response's status, or the one that the service has reported in another way.
	Status int
	// Pause is the least time before the next request, or 0.
	Pause time.Duration
	// Hint explains an error whose response does not. It may be empty.
	Hint string
}

// Rule describes the responses that meet all of its conditions. A zero condition always holds.
type Rule struct {
	// Statuses lists statuses, or their first digits.
	Statuses   []int
	PathSuffix string
	// Header is the name of a header, and a part of its value.
	Header [2]string
	// Body returns a pattern, which may capture the real status as "status", and a pause as "seconds".
	Body func() *regexp.Regexp

	// Class is 0 if the rules of HTTP decide by the real status.
	Class      Class
	RealStatus int
	Pause      time.Duration
	Hint       string
}

// httpRules cover the responses that a service's own rules don't.
var httpRules = []Rule{
	{Statuses: []int{2}, Class: Success},             // RFC 9110, section 15.3
	{Statuses: []int{429}, Class: Throttled},         // RFC 6585, section 4
	{Statuses: []int{408, 425, 5}, Class: Temporary}, // RFC 9110, sections 15.5.9 and 15.6; RFC 8470, section 5.2
	// RFC 9110, sections 15.5.1, 15.5.14, 15.5.15 and 15.5.21; RFC 6585, section 5.
	{Statuses: []int{400, 413, 414, 422, 431}, Class: BadContent},
	{Statuses: []int{401, 403}, Class: Denied}, // RFC 9110, sections 15.5.2 and 15.5.4
	{Class: Permanent}, // RFC 9110, section 15.5
}

// Classify returns the verdict of the first rule that matches r, among a service's own rules or else those of HTTP.
func Classify(own []Rule, r Response) Verdict {
	v := Verdict{Status: r.Status}
	for _, rules := range [][]Rule{own, httpRules} {
		if n := slices.IndexFunc(rules, func(w Rule) bool { return w.matches(r) }); n >= 0 && v.Class == 0 {
			v = rules[n].apply(v, r.Body)
			r.Status = v.Status
		}
	}
	return v
}

func (w Rule) matches(r Response) bool {
	hasStatus := w.Statuses == nil || slices.Contains(w.Statuses, r.Status) || slices.Contains(w.Statuses, r.Status/100)
	return hasStatus && strings.HasSuffix(r.Path, w.PathSuffix) &&
		strings.Contains(r.Header.Get(w.Header[0]), w.Header[1]) && (w.Body == nil || w.Body().Match(r.Body))
}

// apply adds what the rule says to v.
func (w Rule) apply(v Verdict, body []byte) Verdict {
	return Verdict{
		Class:  w.Class,
		Status: cmp.Or(w.RealStatus, w.number("status", body), v.Status),
		Pause:  max(w.Pause, time.Duration(w.number("seconds", body))*time.Second),
		Hint:   cmp.Or(w.Hint, v.Hint),
	}
}

// number returns the number that the rule captures under the given name, or 0.
func (w Rule) number(name string, body []byte) int {
	if w.Body == nil || w.Body().SubexpIndex(name) < 0 {
		return 0
	}
	n, _ := strconv.Atoi(string(w.Body().FindSubmatch(body)[w.Body().SubexpIndex(name)])) // a few digits
	return n
}
