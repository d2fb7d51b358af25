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

// Proof holds the parts of a configuration by which a node proves that it has it.
type Proof struct {
	// Secrets are the values that count: issued by a service, so that nobody can
	// guess them. Sorted, each once, 32 at most.
	Secrets []string
	// Passwords are all other masked values, as one text; "" if there are none, or one
	// cannot be read. People choose them, so they can be guessed: nobody may get
	// anything that they could be tried out on.
	Passwords string
	// Guarded reports whether the configuration has anything that is worth
	// stealing: a masked value other than the address of a webhook without user
	// and query on the internal network.
	Guarded bool
}

// maxProofSecrets bounds what two nodes have to compare.
const maxProofSecrets = 32

// errUnparsed names no detail, because the parser's complaint may quote a secret.
var errUnparsed = errors.New("the configuration cannot be parsed; `tocsin config check` says why")

// ProofOf finds the proof in the files that each node has: the main file and tocsin.yml. Secrets
// in tocsin.yml and inside other values are passwords if there is nothing else to prove. It reads the files that hold secrets which
// may count; relative paths in HTTP settings start from baseDir. If one of them
// cannot be read, there is an error beside what the rest of the version has.
func ProofOf(v *model.ConfigVersion, baseDir string) (Proof, error) {
	d, problems := newDocument(MainFile, v.YAML)
	if d == nil || len(problems) > 0 {
		return Proof{}, errUnparsed
	}
	c, err := load(d.text)
	if err != nil {
		return Proof{}, errUnparsed
	}
	(&Config{Upstream: c}).setDirectory(baseDir)
	proof, err := proofIn(c)
	others := sensitive(d, configType)
	if second, _ := newDocument(ExtensionsFile, v.Tocsin); second != nil {
		others = append(others, sensitive(second, extensionsType)...)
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

// HasSecrets reports whether the text of a file has anything that is worth stealing, as
// Proof.Guarded defines it. name is MainFile, ExtensionsFile or that of a team's file. A text that
// cannot be parsed may have secrets. It reads no files.
func HasSecrets(name string, text []byte) bool {
	if isBlank(text) {
		return false
	}
	typ := configType
	if name == ExtensionsFile {
		typ = extensionsType
	}
	d, _ := newDocument(name, text)
	return d == nil || len(sensitive(d, typ)) > 0
}

// sensitive returns the secrets that are written in a document, except the URLs of internal webhooks.
func sensitive(d *document, typ reflect.Type) (texts []string) {
	_, all := mask(d.root, typ)
	for _, s := range all {
		if !s.isURL || !internal(s.text) {
			texts = append(texts, s.text)
		}
	}
	return texts
}

func proofIn(c *amconfig.Config) (Proof, error) {
	// What the global settings have counts where a receiver uses it.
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
		slices.Sort(p.typed)
		out.Passwords = strings.Join(slices.Compact(p.typed), "\x00")
	}
	return out, p.err
}

// prover collects the proof.
type prover struct {
	secrets []string
	typed   []string // masked, and not among secrets
	guarded bool
	err     error // the first
}

// visit looks for secrets at and below v. place is the type of receiver and the keys
// that lead to v, joined by dots.
func (p *prover) visit(v reflect.Value, place string) {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			return
		}
		v = v.Elem()
	}
	switch {
	case isSecret(v.Type()):
		p.secret(place, secretText(v), isSecretURL(v.Type()))
	case v.Type() == reflect.TypeFor[url.Userinfo]():
		p.guarded = true // of a proxy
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
		place = domainOf(mail.Smarthost.Host) // who issues its password
	}
	s := cmp.Or(shapeOf(v.Type()), &shape{})
	for i := range v.NumField() {
		f := v.Type().Field(i)
		if !f.IsExported() {
			continue
		}
		name := yamlName(f)
		key, isFile := strings.CutSuffix(name, "_file")
		switch typ := s.typeOf(key); {
		case isFile && typ != nil && isSecret(typ):
			p.file(place+"."+key, v.Field(i).String(), isSecretURL(typ))
		case name == "files": // of HTTP headers
			p.guarded = p.guarded || v.Field(i).Len() > 0
		default:
			p.visit(v.Field(i), place+"."+name)
		}
	}
}

// secretText is the text of a secret.
func secretText(v reflect.Value) string {
	if u, ok := v.Interface().(amcommon.SecretURL); ok {
		if u.URL == nil {
			return ""
		}
		return u.URL.String()
	}
	return v.String()
}

// file is secret for a value in a file.
func (p *prover) file(place, path string, address bool) {
	if path == "" {
		return
	}
	text, err := readSecret(path)
	if err != nil {
		p.guarded = true
		p.err = cmp.Or(p.err, fmt.Errorf("read secret: %w", err))
		return
	}
	p.secret(place, text, address)
}

// longestSecret is how many bytes of a file are read.
const longestSecret = 4096

func readSecret(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	b, err := io.ReadAll(io.LimitReader(f, longestSecret))
	if err != nil {
		return "", err
	}
	text := strings.TrimSpace(string(b))
	if text == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	return text, nil
}

// secret takes a value in.
func (p *prover) secret(place, text string, address bool) {
	if text == "" {
		return
	}
	found := issuedAt(place, text)
	if address {
		found = issuedInAddress(text)
	}
	switch {
	case found != "":
		p.secrets = append(p.secrets, found)
	case address && internal(text):
		return
	default:
		p.typed = append(p.typed, text)
	}
	p.guarded = true
}

// internal reports whether an address has neither user nor query, and a host that the
// internet does not know.
func internal(address string) bool {
	u, err := url.Parse(address)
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

// domainOf is the last two parts of a host's name.
func domainOf(host string) string {
	parts := strings.Split(strings.ToLower(host), ".")
	return strings.Join(parts[max(0, len(parts)-2):], ".")
}

var (
	uuid         = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	pagerDutyKey = regexp.MustCompile(`^[0-9A-Za-z]{32}$`)
)

// issued are the places whose values a service makes up, with what these look like.
// What stands elsewhere may be typed by hand, and then somebody can guess it.
// Addresses are not listed: see issuedInAddress.
var issued = map[string]*regexp.Regexp{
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
	// Mail: the domain of the smarthost says who issues the password.
	"amazonaws.com.auth_password": regexp.MustCompile(`^B[0-9A-Za-z/+]{43}$`),
	"gmail.com.auth_password":     regexp.MustCompile(`^([a-z]{4} ?){4}$`),
	"sendgrid.net.auth_password":  regexp.MustCompile(`^SG\.[0-9A-Za-z_-]{22}\.[0-9A-Za-z_-]{43}$`),
}

// issuedAt is the text at a place if a service made it up, "" if not.
func issuedAt(place, text string) string {
	if like := issued[place]; like == nil || !like.MatchString(text) || !varied(text) {
		return ""
	}
	return strings.ReplaceAll(text, " ", "") // Gmail shows its letters in groups of four
}

var (
	// longRuns are what tokens in an address are looked for in.
	longRuns = regexp.MustCompile(`[0-9A-Za-z_-]{20,}`)
	// knownTokens are addresses by which a service is known, for tokens that could
	// be a word or the hash of one elsewhere.
	knownTokens = regexp.MustCompile(strings.Join([]string{
		`/services/T\w+/B\w+/[0-9A-Za-z]{24}$`, // Slack
		`/triggers/\w+/\d+/[0-9a-f]{32}$`,      // Slack's workflows
		`/hooks/[13-9a-km-uw-z]{26}$`,          // Mattermost
		`/webhooks/\d+/[0-9A-Za-z_-]{60,}`,     // Discord
		`/IncomingWebhook/[0-9a-f]{32}/`,       // Teams
		`[?&]sig=[0-9A-Za-z_-]{43}`,            // Teams' workflows
		`/v2/incidents/\w+/[0-9a-f]{40}$`,      // Squadcast
	}, "|"))
	// typedInAddress is what people fill in themselves: user, host and passwords.
	typedInAddress = regexp.MustCompile(`^[^:]*://[^/?]*|(?i:pass|pwd)\w*=[^&]*`)
)

// issuedInAddress are the tokens in the path and the query of an address, "" if there
// are none. All of them together are one secret, because who has the one has the others.
func issuedInAddress(text string) string {
	text = typedInAddress.ReplaceAllString(text, "")
	runs := slices.DeleteFunc(longRuns.FindAllString(text, -1), func(run string) bool { return !varied(run) })
	if !knownTokens.MatchString(text) && !slices.ContainsFunc(runs, byChance) {
		return ""
	}
	return strings.Join(runs, " ")
}

// leastVariety is how many different characters a token has at least: of five million of
// Gmail's, which are the shortest, one has fewer.
const leastVariety = 6

// examples are parts of tokens that stand in manuals, and of what people type to fill a
// field, in small letters.
var examples = []string{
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

// varied reports whether a text is neither a few characters again and again, nor an
// example, nor base64 of something readable.
func varied(text string) bool {
	var seen [256]bool
	different := 0
	for _, b := range []byte(text) {
		if !seen[b] {
			seen[b] = true
			different++
		}
	}
	low := strings.ToLower(text)
	return different >= leastVariety && !readable(text) &&
		!slices.ContainsFunc(examples, func(e string) bool { return strings.Contains(low, e) })
}

func readable(text string) bool {
	b, err := base64.RawURLEncoding.DecodeString(text)
	return err == nil && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' || c > '~' })
}

// hexadecimal digits may be the hash of a word.
var hexadecimal = regexp.MustCompile(`^[0-9a-fA-F]+$`)

// byChance reports whether a run looks as if no person had made it up: it is a UUID, or
// neither a hash nor words with numbers.
func byChance(run string) bool {
	return uuid.MatchString(run) || !hexadecimal.MatchString(run) && changes(run)*6 > len(run)
}

// changes counts where a run goes over from digits, capitals or small letters to
// another of these. Words do that seldom; a capital at their beginning does not count.
func changes(run string) int {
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
