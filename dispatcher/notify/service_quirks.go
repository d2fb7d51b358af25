package notify

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	commoncfg "github.com/prometheus/common/config"
	"gopkg.in/telebot.v3"

	"tocsin/dispatcher/notify/catalog"
	"tocsin/dispatcher/notify/transport"
)

// wrapTransport installs a transport.RoundTripper for the named integration type in n.client, and
// returns it.
func (n *notifier) wrapTransport(name string, settings *commoncfg.HTTPClientConfig) *transport.RoundTripper {
	limitHeaders(n.client.Transport)
	t := catalog.Lookup(name)
	r := &transport.RoundTripper{
		Next: n.client.Transport, Service: name, Current: &n.current, FollowsRedirects: settings.FollowRedirects,
		StatusDecides: !t.ReadsBody, UpdatesByPut: t.UpdatesByPut, Responses: t.Responses, OAuth2: settings.OAuth2 != nil,
	}
	switch name {
	case "slack", "telegram":
		r.EditRequest = func(req *http.Request) (*http.Request, error) { return addButtons(req), nil }
	case "discord":
		r.EditRequest = func(req *http.Request) (*http.Request, error) { return withConfirmation(req), nil }
	case "pushover":
		r.EditRequest = func(req *http.Request) (*http.Request, error) { return asForm(req), nil }
		r.FollowsRedirects = false // the client would repeat the request without the form body
	}
	n.client.Transport = r
	n.transport = r
	n.cachesToken = r.OAuth2 || t.CachesToken
	n.tokenKeptUntil = time.Now().Add(minTokenTTL)
	return r
}

// asForm moves the query parameters of a Pushover request to its body, because most servers limit
// URLs to about 8,000 bytes, and because URLs get logged.
func asForm(req *http.Request) *http.Request {
	req = withForm(req, req.URL.Query())
	req.URL.RawQuery = ""
	return req
}

// withConfirmation makes Discord respond only once it has saved the message. Otherwise it reports
// success even for a message that it then loses.
func withConfirmation(req *http.Request) *http.Request {
	if req.URL.Query().Has("wait") {
		return req
	}
	req = req.Clone(req.Context())
	req.URL.RawQuery = strings.TrimPrefix(req.URL.RawQuery+"&wait=true", "&")
	return req
}

// withNewChatID adds the new ID of a group that Telegram has upgraded to err, and returns other errors
// unchanged. Messages do not follow that ID, because only the configuration chooses a destination.
func withNewChatID(err error) error {
	if upgraded, ok := errors.AsType[telebot.GroupError](err); ok {
		return fmt.Errorf("%w; set chat_id to %d", err, upgraded.MigratedTo)
	}
	return err
}

// jsonToForm returns a copy of req with a form in place of its JSON object. It closes req's body.
func jsonToForm(req *http.Request) (*http.Request, error) {
	if req.Body == nil { // a redirect has dropped the body
		return req, nil
	}
	defer req.Body.Close()
	var f map[string]string
	if err := json.NewDecoder(req.Body).Decode(&f); err != nil {
		return nil, fmt.Errorf("encode form: %w", err)
	}
	values := make(url.Values, len(f))
	for key, value := range f {
		values.Set(key, value)
	}
	return withForm(req, values), nil
}

// withForm returns a copy of req whose body is a form.
func withForm(req *http.Request, values url.Values) *http.Request {
	req, body := req.Clone(req.Context()), values.Encode()
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.ContentLength = int64(len(body))
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(body)), nil }
	req.Body = io.NopCloser(strings.NewReader(body))
	return req
}
