package config

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amcommon "github.com/prometheus/alertmanager/config/common"
	"github.com/prometheus/alertmanager/notify/email"
	"golang.org/x/net/publicsuffix"

	"tocsin/fsm/model"
)

// Proof holds the secrets with which a joining node proves that it has the same configuration as
// the cluster.
type Proof struct {
	// Secrets are the values that a service issued, and that therefore cannot be guessed. They are
	// sorted and distinct, and there are at most 32. See issuedFormats.
	Secrets []string
	// Passwords is the concatenation of all other masked values, or "" if there are none or one
	// cannot be read. They may have been chosen by people, so they must not be exposed to offline
	// guessing.
	Passwords string
	// Guarded is set if the configuration has anything worth stealing: any masked value, except the
	// URL of an internal webhook without a user or query.
	Guarded bool
}

// maxProofSecrets limits the number of secrets that two nodes compare.
const maxProofSecrets = 32

// errUnparsed has no details, because the parser's error may quote a secret.
var errUnparsed = errors.New("the configuration cannot be parsed; run `tocsin config check` to see why")

// ProofOf extracts the proof from the files that every node has: the main file and tocsin.yml.
// Secrets in tocsin.yml, and those embedded in other values, are used as passwords only if there
// are no others.
//
// ProofOf reads secret files, resolving relative paths in HTTP settings against baseDir. If a file
// cannot be read, it returns an error along with the proof from the rest of the version.
func ProofOf(v *model.ConfigVersion, baseDir string) (Proof, error) {
	d, problems := newDocument(MainFile, v.YAML)
	if d == nil || len(problems) > 0 {
		return Proof{}, errUnparsed
	}
	c, err := parseUpstream(d.text)
	if err != nil {
		return Proof{}, errUnparsed
	}
	(&Config{Upstream: c}).setDirectory(baseDir)
	proof, err := proofIn(c)
	others := sensitiveValues(d, configType)
	if second, _ := newDocument(ExtensionsFile, v.Tocsin); second != nil {
		others = append(others, sensitiveValues(second, extensionsType)...)
	}
	if len(others) > 0 {
		proof.Guarded = true
		if err == nil && len(proof.Secrets) == 0 && proof.Passwords == "" {
			slices.Sort(others)
			proof.Passwords = strings.Join(slices.Compact(others), "\x00")
		}
	}
	return proof, err
}

// HasSecrets reports whether a file has anything worth stealing, as defined by Proof.Guarded. name
// is MainFile, ExtensionsFile or the name of a team's file. It returns true for a file that cannot
// be parsed, and reads no other files.
func HasSecrets(name string, text []byte) bool {
	if isBlank(text) {
		return false
	}
	typ := configType
	if name == ExtensionsFile {
		typ = extensionsType
	}
	d, _ := newDocument(name, text)
	return d == nil || len(sensitiveValues(d, typ)) > 0
}

// sensitiveValues returns the secrets written in a document, except the URLs of internal webhooks.
func sensitiveValues(d *document, typ reflect.Type) (texts []string) {
	_, all := mask(d.root, typ)
	for _, s := range all {
		if !s.isURL || !isInternalURL(s.text) {
			texts = append(texts, s.text)
		}
	}
	return texts
}

func proofIn(c *amconfig.Config) (Proof, error) {
	// Global secrets count only where a receiver inherits them.
	var global, p prover
	global.visit(reflect.ValueOf(c.Global), "global")
	p.guarded = global.guarded
	for _, r := range c.Receivers {
		v := reflect.ValueOf(r)
		for i := range v.NumField() {
			if name, ok := integrationKey(yamlName(v.Type().Field(i))); ok {
				p.visit(v.Field(i), name)
			}
		}
	}
	slices.Sort(p.secrets)
	secrets := slices.Compact(p.secrets)
	out := Proof{Secrets: secrets[:min(len(secrets), maxProofSecrets)], Guarded: p.guarded}
	if p.err == nil {
		slices.Sort(p.passwords)
		out.Passwords = strings.Join(slices.Compact(p.passwords), "\x00")
	}
	return out, p.err
}

// prover collects a Proof.
type prover struct {
	secrets   []string
	passwords []string // masked values that are not in secrets
	guarded   bool
	err       error // the first error
}

// visit collects the secrets in v. place is the integration type and the keys leading to v, joined
// by dots.
func (p *prover) visit(v reflect.Value, place string) {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return
		}
		v = v.Elem()
	}
	switch {
	case isSecret(v.Type()):
		p.addSecret(place, secretText(v), isSecretURL(v.Type()))
	case v.Type() == reflect.TypeFor[url.Userinfo]():
		p.guarded = true // a proxy's credentials
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			p.visit(v.Index(i), place)
		}
	case v.Kind() == reflect.Map:
		for it := v.MapRange(); it.Next(); {
			p.visit(it.Value(), place)
		}
	case v.Kind() == reflect.Struct:
		p.fields(v, place)
	}
}

func (p *prover) fields(v reflect.Value, place string) {
	if mail, ok := v.Interface().(email.EmailConfig); ok {
		place = domainOf(mail.Smarthost.Host) // the provider that issued the password
	}
	s := cmp.Or(schemaOf(v.Type()), &schema{})
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() {
			continue
		}
		name := yamlName(f)
		key, isFile := strings.CutSuffix(name, "_file")
		switch typ := s.typeOf(key); {
		case isFile && typ != nil && isSecret(typ):
			p.addFile(place+"."+key, v.Field(i).String(), isSecretURL(typ))
		case name == "files": // of HTTP headers
			p.guarded = p.guarded || v.Field(i).Len() > 0
		default:
			p.visit(v.Field(i), place+"."+name)
		}
	}
}

// secretText returns the value of a secret.
func secretText(v reflect.Value) string {
	if u, ok := v.Interface().(amcommon.SecretURL); ok {
		if u.URL == nil {
			return ""
		}
		return u.URL.String()
	}
	return v.String()
}

// addFile is like addSecret, for a value in a file.
func (p *prover) addFile(place, path string, isAddress bool) {
	if path == "" {
		return
	}
	text, err := readSecret(path)
	if err != nil {
		p.guarded = true
		p.err = cmp.Or(p.err, fmt.Errorf("read secret: %w", err))
		return
	}
	p.addSecret(place, text, isAddress)
}

// maxSecretBytes limits the bytes read from a secret file.
const maxSecretBytes = 4096

func readSecret(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, maxSecretBytes))
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(b))
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// addSecret classifies a value as an issued secret or a password.
func (p *prover) addSecret(place, text string, isAddress bool) {
	if text == "" {
		return
	}
	found := issuedAt(place, text)
	if isAddress {
		found = issuedInURL(text)
	}
	switch {
	case found != "":
		p.secrets = append(p.secrets, found)
	case isAddress && isInternalURL(text):
		return
	default:
		p.passwords = append(p.passwords, text)
	}
	p.guarded = true
}

// isInternalURL reports whether a URL has no user or query, and a host that is not on the public
// internet.
func isInternalURL(isAddress string) bool {
	u, err := url.Parse(isAddress)
	if err != nil || u.Hostname() == "" || u.User != nil || u.RawQuery != "" {
		return false
	}
	host := strings.TrimSuffix(u.Hostname(), ".")
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback() || ip.IsPrivate() || ip.IsLinkLocalUnicast()
	}
	top, known := publicsuffix.PublicSuffix(strings.ToLower(host))
	return !known && !strings.Contains(top, ".")
}

// domainOf returns the last two labels of a host name.
func domainOf(host string) string {
	parts := strings.Split(strings.ToLower(host), ".")
	return strings.Join(parts[max(0, len(parts)-2):], ".")
}

var (
	uuid         = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	pagerDutyKey = regexp.MustCompile(`^[0-9A-Za-z]{32}$`)
)

// issuedFormats lists the keys under which a service accepts only credentials that it issued, and
// the format of those credentials. The receiver of a proof could guess a weak secret offline, so a
// value counts as issued only if all of these hold:
//
//   - Its key is listed here. Other keys hold passwords that people choose, or widely known
//     names such as Pushover's user_key and Rocket.Chat's token_id.
//   - It has the listed format. Anything else is an unfilled placeholder.
//   - It passes isPlausibleSecret, because examples from manuals have the format too.
//
// Values in a *_file count like inline ones. For URLs, see issuedInURL.
var issuedFormats = map[string]*regexp.Regexp{
	"incidentio.alert_source_token":               regexp.MustCompile(`^[0-9a-f]{64}$`),
	"jira.http_config.basic_auth.password":        regexp.MustCompile(`^ATATT3[0-9A-Za-z_=-]{100,}$`),
	"opsgenie.api_key":                            uuid,
	"pagerduty.routing_key":                       pagerDutyKey,
	"pagerduty.service_key":                       pagerDutyKey,
	"pushover.token":                              regexp.MustCompile(`^[0-9A-Za-z]{30}$`),
	"rocketchat.token":                            regexp.MustCompile(`^[0-9A-Za-z_-]{43}$`),
	"slack.http_config.authorization.credentials": regexp.MustCompile(`^(xoxe\.)?xox[a-z]-[0-9]+-[0-9A-Za-z-]{24,}$`), // and app_token
	"sns.sigv4.secret_key":                        regexp.MustCompile(`^[0-9A-Za-z/+]{40}$`),
	"telegram.bot_token":                          regexp.MustCompile(`^[0-9]+:[0-9A-Za-z_-]{35}$`),
	"victorops.api_key":                           uuid,
	"webex.http_config.authorization.credentials": regexp.MustCompile(`^[0-9A-Za-z]{64}_[0-9A-Za-z]+_[0-9a-z-]+$`),
	"wechat.api_secret":                           regexp.MustCompile(`^[0-9A-Za-z_-]{43}$`),
	// For email, the domain of the smarthost identifies the issuer.
	"amazonaws.com.auth_password": regexp.MustCompile(`^B[0-9A-Za-z/+]{43}$`),
	"gmail.com.auth_password":     regexp.MustCompile(`^([a-z]{4} ?){4}$`),
	"sendgrid.net.auth_password":  regexp.MustCompile(`^SG\.[0-9A-Za-z_-]{22}\.[0-9A-Za-z_-]{43}$`),
}

// issuedAt returns text if a service issued it for the given key, or else "".
func issuedAt(place, text string) string {
	if like := issuedFormats[place]; like == nil || !like.MatchString(text) || !isPlausibleSecret(text) {
		return ""
	}
	return strings.ReplaceAll(text, " ", "") // Gmail displays passwords in groups of four letters
}

var (
	// longRuns matches the candidates for tokens in a URL.
	longRuns = regexp.MustCompile(`[0-9A-Za-z_-]{20,}`)
	// knownTokens matches the URLs of services whose tokens could otherwise be mistaken for a word
	// or its hash.
	knownTokens = regexp.MustCompile(strings.Join([]string{
		`/services/T\w+/B\w+/[0-9A-Za-z]{24}$`, // Slack
		`/triggers/\w+/\d+/[0-9a-f]{32}$`,      // Slack's workflows
		`/hooks/[13-9a-km-uw-z]{26}$`,          // Mattermost
		`/webhooks/\d+/[0-9A-Za-z_-]{60,}`,     // Discord
		`/IncomingWebhook/[0-9a-f]{32}/`,       // Teams
		`[?&]sig=[0-9A-Za-z_-]{43}`,            // Teams' workflows
		`/v2/incidents/\w+/[0-9a-f]{40}$`,      // Squadcast
	}, "|"))
	// userChosenParts matches the parts of a URL that users choose: user, host and passwords.
	userChosenParts = regexp.MustCompile(`^[^:]*://[^/?]*|(?i:pass|pwd)\w*=[^&]*`)
)

// issuedInURL returns the tokens in the path and query of a URL, or "" if there are none. A token
// is a run of at least 20 characters that looks random, or is in the URL of a known service. All
// tokens of a URL form one secret, because anyone who sees one of them sees them all.
//
// A hand-picked password in a webhook's path is mistaken for a token if it mixes digits and cases
// throughout.
func issuedInURL(text string) string {
	text = userChosenParts.ReplaceAllString(text, "")
	runs := slices.DeleteFunc(longRuns.FindAllString(text, -1), func(run string) bool { return !isPlausibleSecret(run) })
	if !knownTokens.MatchString(text) && !slices.ContainsFunc(runs, looksRandom) {
		return ""
	}
	return strings.Join(runs, " ")
}

// minDistinctChars is the minimum number of distinct characters in a token. Of Gmail's passwords,
// which are the shortest, one in five million has fewer.
const minDistinctChars = 6

// exampleTokens are lower-case fragments of tokens from manuals, and of common filler values.
var exampleTokens = []string{
	"example", "123456", "abcdef",
	"123e4567-e89b", "550e8400-e29b", "f81d4fae-7dec", // UUIDs
	"3d89bb7572e0fb30d8128367", // Discord
	"eb243592-faa2-4ba2",       // Opsgenie
	"e93facc04764012d7bfb0025", // PagerDuty
	"azgdorepk8gmac0qoyamyeeu", // Pushover's token
	"uqirzpo4dxghdmr9qzzfqu27", // and user
	"9hqllyzougostsxcufd_0ydw", // Rocket.Chat
	"ngevfqfyqlku0ufo8x5d1a",   // SendGrid
	"aahdqtcvch1vgwjxfseofsas", // Telegram
	"abc-def1234ghikl",         // Telegram
}

// isPlausibleSecret reports whether text has enough distinct characters, and is neither an example
// nor the base64 encoding of printable text.
func isPlausibleSecret(text string) bool {
	var seen [256]bool
	different := 0
	for _, b := range []byte(text) {
		if !seen[b] {
			seen[b] = true
			different++
		}
	}
	low := strings.ToLower(text)
	return different >= minDistinctChars && !isBase64Text(text) &&
		!slices.ContainsFunc(exampleTokens, func(e string) bool { return strings.Contains(low, e) })
}

func isBase64Text(text string) bool {
	b, err := base64.RawURLEncoding.DecodeString(text)
	return err == nil && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' || c > '~' })
}

// hexadecimal matches runs that could be the hash of a word.
var hexadecimal = regexp.MustCompile(`^[0-9a-fA-F]+$`)

// looksRandom reports whether run is unlikely to have been chosen by a person: it is a UUID, or it
// is neither a hash nor words with numbers.
func looksRandom(run string) bool {
	return uuid.MatchString(run) || !hexadecimal.MatchString(run) && countClassChanges(run)*6 > len(run)
}

// countClassChanges counts the transitions between digits, upper case and lower case in run. Words
// have few. The transition after a word's initial capital is not counted.
func countClassChanges(run string) int {
	const digit, small, capital = 1, 2, 3
	n, last := 0, 0
	for _, c := range run {
		kind := 0
		switch {
		case c >= '0' && c <= '9':
			kind = digit
		case c >= 'a' && c <= 'z':
			kind = small
		case c >= 'A' && c <= 'Z':
			kind = capital
		}
		if kind != last && kind != 0 && last != 0 && !(last == capital && kind == small) {
			n++
		}
		last = kind
	}
	return n
}
