package notify

import (
	"errors"
	"net/http"
	"net/url"
	"reflect"
)

var errTokenRedirect = errors.New("the token endpoint responded with a redirect, and this receiver follows no redirects; check token_url")

// forbidTokenRedirects prevents the OAuth 2.0 token requests of an integration from following redirects. It
// modifies conf, which must be a copy made by render.WithLimits.
//
// Prometheus's HTTP client builds the token client internally and has no option for redirects. The
// proxy function is the only hook that sees each request, so this function replaces it with one
// that rejects redirects.
func forbidTokenRedirects(conf any) {
	shared := httpConfigOf(conf)
	if shared == nil || shared.OAuth2 == nil {
		return
	}
	settings := new(*shared)
	settings.OAuth2 = new(*shared.OAuth2)
	proxy := settings.OAuth2.Proxy()
	setProxyFunc(&settings.OAuth2.ProxyConfig, func(req *http.Request) (*url.URL, error) {
		switch {
		case req.Response != nil:
			return nil, errTokenRedirect
		case proxy == nil:
			return nil, nil
		}
		return proxy(req)
	})
	reflect.ValueOf(conf).Elem().FieldByName("HTTPConfig").Set(reflect.ValueOf(settings))
}
