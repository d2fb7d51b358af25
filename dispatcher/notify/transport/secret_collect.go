package transport

import (
	"bytes"
	"encoding/base64"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"

	commoncfg "github.com/prometheus/common/config"
	"golang.org/x/oauth2"
)

// Secrets is a set of strings that must not appear in errors. They are collected from the requests
// that were sent. Collection is deferred until there is a text to mask.
//
// A key may end in text that only has to follow the secret, and stays visible. The value is its length.
type Secrets map[string]int

// Mask returns the text with the attempt's secrets masked. A request that got no response is known
// only from its error, so Mask also collects secrets from err, which may be nil.
func (att *Attempt) Mask(text string, err error) string {
	if text == "" {
		return ""
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	found := make(Secrets)
	maps.Copy(found, att.ProxySecrets)
	for _, resp := range att.responses {
		found.AddRequest(resp.Request)
		if location, err := resp.Location(); err == nil {
			found.addHost(location.Host)
			found.addTokens(strings.Split(location.EscapedPath(), "/"))
		}
	}
	for _, host := range att.hosts {
		found.addHost(host)
	}
	for _, p := range att.passwords {
		found.Add(p)
	}
	found.addErrors(err)
	return found.Mask(text)
}

// recordHost records the host of a request. Most notifiers remove the URL from an error, but not the
// host from its cause.
func (att *Attempt) recordHost(host string) {
	att.mu.Lock()
	defer att.mu.Unlock()
	att.hosts = append(att.hosts, host)
}

// MaskClientError returns the text of an error from an HTTP client that has no Attempt. It omits the
// request's URL, and masks what Attempt.Mask would, and the known secrets. settings are those of the client.
func MaskClientError(err error, settings *commoncfg.HTTPClientConfig, known ...string) string {
	s := ProxySecrets(settings)
	for _, secret := range known {
		s.Add(secret)
	}
	if failed, ok := errors.AsType[*url.Error](err); ok {
		if u, parseErr := url.Parse(failed.URL); parseErr == nil {
			s.addHost(u.Host)
		}
		err = failed.Err
		s.addQuotedInput(err)
	}
	s.addErrors(err)
	return s.Mask(err.Error())
}

// publicHeaders never contain secrets. Any other header may, because the configuration can add
// arbitrary ones.
var publicHeaders = map[string]bool{
	"Accept": true, "Accept-Encoding": true, "Connection": true, "Content-Length": true, "Content-Type": true,
	"Host": true, IdempotencyKey: true, "Transfer-Encoding": true, "User-Agent": true,
	"Baggage": true, "Traceparent": true, "Tracestate": true,
	"Amz-Sdk-Invocation-Id": true, "Amz-Sdk-Request": true, "X-Amz-Date": true,
}

// IsSecretHeader reports whether a header with the given canonical name may contain a secret.
func IsSecretHeader(name string) bool { return !publicHeaders[name] }

// publicWords are documented parts of the services' URLs. They are not secret, and errors often
// contain the same words.
var publicWords = func() map[string]bool {
	words := make(map[string]bool)
	for _, w := range strings.Fields(`alert alert_events alertmanager alerts cgi-bin chat.postMessage
		chat.update close enqueue events generic gettoken getUpdates hook hooks http https identifierType incidents
		IncomingWebhook integrations invoke issue json latest manual message messages messages.json notify
		oauth oauth2 paths prometheus rest search send sendMessage services token transitions triggers true
		webhook webhookb2 webhooks workflows`) {
		words[w] = true
	}
	return words
}()

// Add adds a secret in two forms: as it was sent, and unescaped.
func (s Secrets) Add(text string) {
	for _, t := range []string{text, string(newMappedText(text).unescape().text)} {
		if len(t) >= minSecretLen && !publicWords[t] {
			s[foldText(t)] = 0
		}
	}
}

// Remove removes a text that has turned out to be public.
func (s Secrets) Remove(text string) { delete(s, foldText(text)) }

// AddRequest adds the secrets in a request as it was written, including headers that transports
// added.
func (s Secrets) AddRequest(r *http.Request) {
	s.addURL(r.URL)
	for name, values := range r.Header {
		if IsSecretHeader(name) {
			for _, v := range values {
				s.addHeader(v)
			}
		}
	}
	if r.GetBody == nil {
		return
	}
	body, err := r.GetBody()
	if err != nil {
		return // cannot happen: the body is in memory
	}
	defer body.Close()
	text, _ := io.ReadAll(body) // cannot fail either
	if r.Header.Get("Content-Type") == "application/x-www-form-urlencoded" {
		s.addForm(text)
	} else {
		s.AddJSON(text)
	}
}

func (s Secrets) addForm(body []byte) {
	for pair := range bytes.SplitSeq(body, []byte("&")) {
		if name, value, _ := bytes.Cut(pair, []byte("=")); isSecretName(name) || string(name) == "user" { // "user" is Pushover's user key
			s.Add(string(value))
		}
	}
}

// AddJSON adds the string values of secret fields in a JSON document. The document may be large, so
// AddJSON scans it instead of decoding it.
func (s Secrets) AddJSON(body []byte) {
	var before []byte // the previous string
	for {
		between, rest, found := bytes.Cut(body, []byte(`"`))
		if !found {
			return
		}
		end := 0
		for end < len(rest) && rest[end] != '"' {
			if rest[end] == '\\' {
				end++
			}
			end++
		}
		text := rest[:min(end, len(rest))]
		if string(bytes.TrimSpace(between)) == ":" && isSecretName(before) {
			s.Add(string(text))
		}
		before, body = text, rest[min(end+1, len(rest)):]
	}
}

// isSecretName reports whether a field with the given name holds a secret.
func isSecretName(name []byte) bool {
	name = bytes.ToLower(name)
	switch string(name) {
	case "dedup_key", "groupkey", "incident_key":
		return false
	case "auth", "pass", "pwd":
		return true
	}
	return bytes.HasSuffix(name, []byte("key")) || slices.ContainsFunc([]string{"assertion", "credential", "passw", "secret", "token"},
		func(part string) bool { return bytes.Contains(name, []byte(part)) })
}

// addURL adds the URL's credentials, the tokens in its host, its path and query, and their components.
func (s Secrets) addURL(u *url.URL) {
	password, _ := u.User.Password()
	s.addCredentials(u.User.Username(), password)
	s.addHost(u.Host)
	if u.Opaque != "" { // TOKEN:x@host
		s.Add(u.Scheme)
		s.Add(u.Opaque)
	}
	s.Add(u.EscapedFragment()) // the rest of a password that has an unescaped #
	before := len(s)
	s.addURLParts(u.EscapedPath())
	for pair := range strings.SplitSeq(u.RawQuery, "&") {
		_, value, named := strings.Cut(pair, "=")
		if !named {
			value = pair
		}
		s.Add(value)
		s.addURLParts(value)
	}
	if len(s) > before {
		s.Add(u.EscapedPath())
		s.Add(u.RequestURI())
	}
}

// readableName matches a name of words and small numbers, such as chat-eu1 or ann@example.org. A
// generated token mixes letters and digits, or is longer than a word.
var readableName = regexp.MustCompile(`^(?:(?:[A-Za-z]{0,14}\d{0,4}|[a-z]\d{1,2}[a-z])(?:[^A-Za-z\d]|$))*$`)

// plainWord matches what may also be a word of an error message.
var plainWord = regexp.MustCompile(`^[A-Za-z]{0,14}$`)

// addHost adds the parts of a host's subdomain that MaskURL hides. A plain word is masked only within the
// host's name, or status.example.org would garble "unexpected status code".
func (s Secrets) addHost(host string) {
	host = strings.TrimSuffix((&url.URL{Host: host}).Hostname(), ".")
	if net.ParseIP(host) != nil {
		return
	}
	for strings.Count(host, ".") > 1 {
		part, rest, _ := strings.Cut(host, ".")
		if !isPublicPart(part) {
			s[foldText(host)] = len(host) - len(part)
		}
		if !plainWord.MatchString(part) {
			s.Add(part)
		}
		host = rest
	}
}

// addTokens adds the parts that are not readable names.
func (s Secrets) addTokens(parts []string) {
	for _, part := range parts {
		if !readableName.MatchString(part) {
			s.Add(part)
		}
	}
}

// addCredentials adds a password, and a user name that may be a token.
func (s Secrets) addCredentials(name, password string) {
	s.Add(password)
	if password == "" || !readableName.MatchString(name) {
		s.Add(name)
	}
}

// addURLParts adds the components of text, split at URL delimiters.
func (s Secrets) addURLParts(text string) {
	for part := range strings.FieldsFuncSeq(text, func(c rune) bool { return strings.ContainsRune("/:@?&=#", c) }) {
		s.Add(part)
	}
}

// addHeader adds a header value, with and without its authentication scheme.
func (s Secrets) addHeader(value string) {
	s.Add(value)
	scheme, credentials, ok := strings.Cut(value, " ")
	if !ok {
		return
	}
	s.Add(credentials)
	if !strings.EqualFold(scheme, "Basic") {
		for field := range strings.FieldsSeq(credentials) {
			s.Add(field)
		}
		return
	}
	if plain, err := base64.StdEncoding.DecodeString(credentials); err == nil {
		name, password, _ := strings.Cut(string(plain), ":")
		s.addCredentials(name, password)
	}
}

// quotedInput matches the part of a net/http error that quotes an unparsable URL or response. That
// part is masked entirely, because such a response could echo any request header.
var quotedInput = regexp.MustCompile(`(?s)(?:"|line: ).+`)

// addQuotedInput adds the input that the cause of a url.Error quotes.
func (s Secrets) addQuotedInput(cause error) {
	if !errors.As(cause, new(*url.Error)) && !errors.As(cause, new(*oauth2.RetrieveError)) {
		s.Add(quotedInput.FindString(cause.Error()))
	}
}

// addErrors adds the secrets that it finds in err and in the errors that err wraps. Errors are the
// only record of requests that got no response, and of OAuth 2.0 token requests.
func (s Secrets) addErrors(err error) {
	switch e := err.(type) { //nolint:errorlint // addErrors visits each wrapped error itself
	case nil:
		return
	case *url.Error:
		if u, parseErr := url.Parse(e.URL); parseErr == nil {
			s.addURL(u)
		} else {
			s.Add(e.URL)
		}
		s.addQuotedInput(e.Err)
	case *net.DNSError:
		s.addHost(e.Name)
	case *strconv.NumError: // the content of chat_id_file, which may be the wrong file
		s.Add(e.Num)
	case *oauth2.RetrieveError:
		if e.Response != nil && e.Response.Request != nil {
			s.AddRequest(e.Response.Request)
		}
	}
	switch e := err.(type) { //nolint:errorlint // this is the unwrapping
	case interface{ Unwrap() []error }:
		for _, inner := range e.Unwrap() {
			s.addErrors(inner)
		}
	default:
		s.addErrors(errors.Unwrap(err))
	}
}

// AddPassword records a password, so that it is masked in errors.
func (att *Attempt) AddPassword(password string) {
	if att == nil {
		return
	}
	att.mu.Lock()
	defer att.mu.Unlock()
	att.passwords = append(att.passwords, password)
}

// ProxySecrets returns the credentials that a client sends to proxies. The recorded requests lack
// them, because the transport adds them below RoundTripper. c may be nil.
func ProxySecrets(c *commoncfg.HTTPClientConfig) Secrets {
	if c == nil {
		return nil
	}
	s := make(Secrets)
	s.addProxy(&c.ProxyConfig)
	if c.OAuth2 != nil {
		s.addProxy(&c.OAuth2.ProxyConfig)
	}
	return s
}

func (s Secrets) addProxy(c *commoncfg.ProxyConfig) {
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
func (s Secrets) addUser(u *url.Userinfo) {
	if u == nil {
		return
	}
	password, _ := u.Password()
	s.Add(u.Username() + ":" + password)
	s.addCredentials(u.Username(), password)
}
