package transport

import (
	"fmt"
	"net/http"
)

// checkRedirect returns an error for a redirect that must not be followed.
//
// After 301, 302 or 303, the client repeats a POST as a GET without the message. Some receivers,
// such as Google Apps Script, act on the POST and then redirect to its result with 302 or 303. A 301
// only says that the URL has moved, so a 200 after it would not mean delivery.
func (r *RoundTripper) checkRedirect(req *http.Request, resp *http.Response) error {
	status := resp.StatusCode
	if status/100 != 3 {
		return nil
	}
	location, err := resp.Location()
	if err != nil {
		return fmt.Errorf("the receiver responded with a redirect (%d) without a valid location", status)
	}
	problem := "which would drop the message"
	switch {
	case !r.FollowsRedirects:
		problem = "and this receiver follows no redirects"
	case req.Method == http.MethodGet, redirectsToResult(status):
		return nil
	case (status == http.StatusTemporaryRedirect || status == http.StatusPermanentRedirect) && req.GetBody != nil:
		return nil
	}
	return fmt.Errorf("the receiver responded with a redirect (%d) to %s%s, %s; check the URL and the credentials", status, location.Host, location.EscapedPath(), problem)
}

func redirectsToResult(status int) bool {
	return status == http.StatusFound || status == http.StatusSeeOther
}

// RefusedRedirect reports whether the receiver responded with a redirect that was not followed.
func (att *Attempt) RefusedRedirect() bool { return att.redirectRefused.Load() }

// RedirectNote returns a note for the result if the attempt followed a redirect without the
// message. A redirect to a sign-in page looks the same as one to a result. The note omits the
// location, which may hold a secret.
func (att *Attempt) RedirectNote() string {
	att.mu.Lock()
	defer att.mu.Unlock()
	for _, resp := range att.responses {
		if redirectsToResult(resp.StatusCode) && resp.Request.Method != http.MethodGet {
			return fmt.Sprintf("The receiver responded with a redirect (%d), which was followed without the message. "+
				"If the message did not arrive, check the URL and set follow_redirects: false", resp.StatusCode)
		}
	}
	return ""
}
