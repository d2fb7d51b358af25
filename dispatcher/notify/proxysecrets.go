package notify

import (
	"net/url"
	"os"
	"reflect"
	"strings"

	commoncfg "github.com/prometheus/common/config"
)

// proxySecrets returns the credentials that an integration sends to proxies. The transport adds
// them below roundTripper, so they are not in the recorded requests. The result is empty unless
// conf points to a struct with an HTTPConfig field.
func proxySecrets(conf any) secrets {
	v := reflect.Indirect(reflect.ValueOf(conf))
	if v.Kind() != reflect.Struct || !v.FieldByName("HTTPConfig").IsValid() {
		return nil
	}
	c, _ := v.FieldByName("HTTPConfig").Interface().(*commoncfg.HTTPClientConfig)
	return proxySecretsOf(c)
}

func proxySecretsOf(c *commoncfg.HTTPClientConfig) secrets {
	if c == nil {
		return nil
	}
	s := make(secrets)
	s.addProxy(&c.ProxyConfig)
	if c.OAuth2 != nil {
		s.addProxy(&c.OAuth2.ProxyConfig)
	}
	return s
}

func (s secrets) addProxy(c *commoncfg.ProxyConfig) {
	if c.ProxyURL.URL != nil {
		s.addUser(c.ProxyURL.User)
	}
	for _, values := range c.ProxyConnectHeader {
		for _, v := range values {
			s.addHeader(string(v))
		}
	}
	if !c.ProxyFromEnvironment {
		return
	}
	for _, name := range []string{"HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "https_proxy"} {
		address := os.Getenv(name)
		if !strings.Contains(address, "://") {
			address = "http://" + address
		}
		if u, err := url.Parse(address); err == nil {
			s.addUser(u.User)
		}
	}
}

// addUser adds credentials as basic authentication sends them. Adding the user:password pair hides
// even a short password.
func (s secrets) addUser(u *url.Userinfo) {
	if u == nil {
		return
	}
	password, _ := u.Password()
	s.add(u.Username() + ":" + password)
	if password == "" {
		password = u.Username()
	}
	s.add(password)
}
