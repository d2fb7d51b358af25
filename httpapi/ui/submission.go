package ui

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/google/uuid"
	"github.com/hashicorp/golang-lru/v2/simplelru"
	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/policy/ack"
	"tocsin/httpapi/access"
)

// A form acts once, however often it is sent. Each page has a random token, which its forms send back.
// A node answers a repetition from memory. Other nodes recognize it by its effect:
// whatever a form creates has an ID that is derived from the token, and a button that changes something
// names the version that it was shown for.

const (
	// tokenField is the name of the hidden field with the token.
	tokenField = "once"
	// emptyToken is that field in a template or a cached page.
	emptyToken = `<input type="hidden" name="` + tokenField + `" value="">`
	// maxSubmissions limits the results that a node remembers.
	maxSubmissions = 1024

	submissionKey = "ui.submission"
	resultKey     = "ui.result"
)

var postForm = regexp.MustCompile(`<form\s[^>]*method="post"[^>]*>`)

// addTokenFields adds an empty token to each form of a template that posts.
func addTokenFields(text string) string { return postForm.ReplaceAllString(text, "${0}"+emptyToken) }

// fillTokens returns a copy of a page whose forms have the given token.
func fillTokens(page []byte, token string) []byte {
	field := emptyToken[:len(emptyToken)-len(`">`)] + html.EscapeString(token) + `">`
	return bytes.ReplaceAll(page, []byte(emptyToken), []byte(field))
}

// tokenOf returns the token that the request has posted, or else a new one. A form that comes back with an
// error thus keeps its token, because the failed attempt may still take effect.
func tokenOf(r *http.Request) string {
	if token := r.PostFormValue(tokenField); token != "" && len(token) <= maxText {
		return token
	}
	return rand.Text()
}

// errOtherValues is returned for a form that was saved, and is sent again with other values.
var errOtherValues = errors.New("the form was already saved with other values")

// submission identifies one press of a button, and all its repetitions.
type submission [sha256.Size]byte

func submissionOf(c echo.Context) submission {
	s, _ := c.Get(submissionKey).(submission)
	return s
}

// buttonQuery returns the part of a button's query that identifies it. That leaves out when its alerts started,
// which changes if a second Prometheus reports an earlier start.
func buttonQuery(target *url.URL) string {
	q := target.Query()
	if q.Has("seen") {
		q.Set("seen", alert.ParseSeen(q.Get("seen")).WithoutStart().String())
	}
	return q.Encode()
}

// recordID returns the ID for an acknowledgement, a note or an override that the submission creates.
func (s submission) recordID() string { return ack.IDFrom(s) }

// silenceID returns the ID for a silence that the submission creates.
func (s submission) silenceID() string { return uuid.NewSHA1(uuid.Nil, s[:]).String() }

// result is the outcome of a submission that has succeeded.
type result struct {
	// describe returns the view that shows the outcome, and a toast about the present state of what was changed.
	// Each repetition calls it again, so it must not refer to the request.
	describe   func() (to string, t toast)
	isRepeated bool
}

// fixedResult returns the result of an action whose outcome nothing can change.
func fixedResult(to, text string) result {
	return result{describe: func() (string, toast) { return to, toast{Text: text} }}
}

// repeated returns the result for a repetition of the submission.
func (r result) repeated() result {
	r.isRepeated = true
	return r
}

// attempt is the state of a submission on this node.
type attempt struct {
	// turn has room for one value, and is full while a request handles the submission.
	turn   chan struct{}
	result *result // guarded by turn; nil until the submission succeeds
}

// attempts holds the most recent submissions. It is safe for concurrent use.
type attempts struct {
	mu     sync.Mutex
	recent *simplelru.LRU[submission, *attempt] // guarded by mu
}

func (all *attempts) of(s submission) *attempt {
	all.mu.Lock()
	defer all.mu.Unlock()
	a, ok := all.recent.Get(s)
	if !ok {
		a = &attempt{turn: make(chan struct{}, 1)}
		all.recent.Add(s, a)
	}
	return a
}

// once is the middleware that lets a submission succeed only once on this node. The handler must report
// success with UI.finish.
func (u *UI) once(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c echo.Context) error {
		r := c.Request()
		// The public forms sign in and out, or carry their own credential.
		if r.Method != http.MethodPost || !access.May(r.Context(), access.Operator) {
			return next(c)
		}
		if err := parseForm(c); err != nil {
			return u.showAlertsError(c, fmt.Errorf("%w: %w", errForm, err))
		}
		// The buttons of a page share its token, and differ in their URL. Nodes may differ in their prefix.
		s := submission(sha256.Sum256(fmt.Appendf(nil, "%q %q %q %q",
			access.Actor(r.Context()).Name, tokenOf(r), c.Path()[len(u.prefix):], buttonQuery(r.URL))))
		// With other values, the handler must compare them to what it has saved.
		a := u.attempts.of(sha256.Sum256(append(s[:], r.PostForm.Encode()...)))
		select {
		case a.turn <- struct{}{}:
			defer func() { <-a.turn }()
		case <-r.Context().Done():
			return r.Context().Err()
		}
		if a.result != nil {
			return u.finish(c, a.result.repeated())
		}
		// The second click of a double click aborts the first request, and must find its result.
		// A deadline would replace those that the cluster sets for each wait, as it does for the API.
		c.SetRequest(r.WithContext(context.WithoutCancel(r.Context())))
		c.Set(submissionKey, s)
		err := next(c)
		a.result, _ = c.Get(resultKey).(*result)
		return err
	}
}

// parseForm reads the posted values, and replaces bytes that are not UTF-8, as the JSON API does. Alertmanager's files
// can't hold them.
func parseForm(c echo.Context) error {
	if _, err := c.FormParams(); err != nil {
		return err
	}
	for _, form := range []url.Values{c.Request().Form, c.Request().PostForm} {
		for _, values := range form {
			for i, value := range values {
				values[i] = strings.ToValidUTF8(value, "\uFFFD")
			}
		}
	}
	return nil
}

// finish responds to a submission that has succeeded. It redirects, so that a reload sends nothing.
func (u *UI) finish(c echo.Context, r result) error {
	c.Set(resultKey, &r)
	u.cache.invalidate()
	to, t := r.describe()
	if r.isRepeated {
		t.Text = "Already done. " + t.Text
	}
	leaveToast(c, t)
	return c.Redirect(http.StatusSeeOther, to)
}

// saveOnce calls save, unless another node has handled the submission. find returns what that node has
// saved, or nil. If the two nodes race, one save must fail, as it does for an ID that is taken.
func saveOnce[T any](find func() *T, save func() (*T, error), describe func(*T) result) (result, error) {
	if earlier := find(); earlier != nil {
		return describe(earlier).repeated(), nil
	}
	saved, err := save()
	if err == nil {
		return describe(saved), nil
	}
	if earlier := find(); earlier != nil {
		return describe(earlier).repeated(), nil
	}
	return result{}, err
}

// saveFormOnce is saveOnce for a form that the user can change and send again, after Back or a lost
// response. Unless isSame accepts what was saved before, the form gets a new token, and errOtherValues.
func saveFormOnce[T any](
	c echo.Context, find func() *T, isSame func(*T) bool, save func() (*T, error), describe func(*T) result,
) (result, error) {
	if earlier := find(); earlier != nil && !isSame(earlier) {
		c.Request().PostForm.Del(tokenField)
		return result{}, errOtherValues
	}
	return saveOnce(find, save, describe)
}
