package notify

import (
	"errors"
	"net/http"
	"net/url"
	"reflect"

	amconfig "github.com/prometheus/alertmanager/config"
)

var errTokenRedirect = errors.New("the token endpoint responded with a redirect, and this receiver follows no redirects; check token_url")

// refuseTokenRedirects keeps the OAuth 2.0 token requests of rc from following redirects. It
// changes the integrations of rc, which must be the copies that withLimits makes.
//
// Prometheus builds the token client privately and has no option for redirects. Only the
// function that selects the proxy sees each request, so that function refuses them. As with
// clientOf, a test fails if the field changes.
func refuseTokenRedirects(rc amconfig.Receiver) {
	for _, name := range typeOrder {
		for index := 0; name != "email" && configOf(rc, name, index) != nil; index++ {
			conf := configOf(rc, name, index)
			shared := httpConfigOf(conf)
			if shared == nil || shared.OAuth2 == nil {
				continue
			}
			settings := new(*shared)
			settings.OAuth2 = new(*shared.OAuth2)
			proxy := settings.OAuth2.Proxy()
			field := reflect.ValueOf(&settings.OAuth2.ProxyConfig).Elem().FieldByName("proxyFunc")
			readable(field).Set(reflect.ValueOf(func(req *http.Request) (*url.URL, error) {
				switch {
				case req.Response != nil:
					return nil, errTokenRedirect
				case proxy == nil:
					return nil, nil
				}
				return proxy(req)
			}))
			reflect.ValueOf(conf).Elem().FieldByName("HTTPConfig").Set(reflect.ValueOf(settings))
		}
	}
}
