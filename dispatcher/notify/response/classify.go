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

// row describes the responses that meet all of its conditions. A zero condition always holds.
type row struct {
	// statuses lists statuses, or their first digits.
	statuses   []int
	pathSuffix string
	// header is the name of a header, and a part of its value.
	header [2]string
	// body may capture the real status as "status", and a pause as "seconds".
	body *regexp.Regexp

	// class is 0 if the table of HTTP decides by the real status.
	class      Class
	realStatus int
	pause      time.Duration
	hint       string
}

// Classify returns the verdict of the first row that matches r, in the table of the named type of
// integration or else in that of HTTP.
func Classify(service string, r Response) Verdict {
	v := Verdict{Status: r.Status}
	for _, table := range [][]row{tables()[service], httpTable} {
		if n := slices.IndexFunc(table, func(w row) bool { return w.matches(r) }); n >= 0 && v.Class == 0 {
			v = table[n].apply(v, r.Body)
			r.Status = v.Status
		}
	}
	return v
}

func (w row) matches(r Response) bool {
	hasStatus := w.statuses == nil || slices.Contains(w.statuses, r.Status) || slices.Contains(w.statuses, r.Status/100)
	return hasStatus && strings.HasSuffix(r.Path, w.pathSuffix) &&
		strings.Contains(r.Header.Get(w.header[0]), w.header[1]) && (w.body == nil || w.body.Match(r.Body))
}

// apply adds what the row says to v.
func (w row) apply(v Verdict, body []byte) Verdict {
	return Verdict{
		Class:  w.class,
		Status: cmp.Or(w.realStatus, w.number("status", body), v.Status),
		Pause:  max(w.pause, time.Duration(w.number("seconds", body))*time.Second),
		Hint:   cmp.Or(w.hint, v.Hint),
	}
}

// number returns the number that the row captures under the given name, or 0.
func (w row) number(name string, body []byte) int {
	if w.body == nil || w.body.SubexpIndex(name) < 0 {
		return 0
	}
	n, _ := strconv.Atoi(string(w.body.FindSubmatch(body)[w.body.SubexpIndex(name)])) // a few digits
	return n
}
