package config

import (
	"encoding/base64"
	"regexp"
	"slices"
	"strings"
)

var (
	uuid         = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)
	pagerDutyKey = regexp.MustCompile(`^[0-9A-Za-z]{32}$`)
)

// The same rules apply to a value that is read from a *_file. For URLs, see issuedInURL.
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

// issuedAt returns text, without spaces, if it counts as an issued secret for the given key.
// Otherwise it returns "".
func issuedAt(keyPath, text string) string {
	if format := issuedFormats[keyPath]; format == nil || !format.MatchString(text) || !isPlausibleSecret(text) {
		return ""
	}
	return strings.ReplaceAll(text, " ", "") // Gmail displays passwords in groups of four letters
}

var (
	// longRuns matches the candidates for tokens in a URL.
	longRuns = regexp.MustCompile(`[0-9A-Za-z_-]{20,}`)
	// knownTokens matches the URLs of well-known services. Their tokens might fail looksRandom,
	// because they can resemble a word or a hash.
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
// is a run of at least 20 letters, digits, hyphens and underscores. Tokens count only if one of
// them looks random or the URL belongs to a known service. All tokens of a URL form one secret,
// because anyone who sees one of them sees them all.
//
// A hand-picked password in a webhook's path is mistaken for a token if it mixes digits, upper case
// and lower case throughout.
func issuedInURL(text string) string {
	text = userChosenParts.ReplaceAllString(text, "")
	runs := slices.DeleteFunc(longRuns.FindAllString(text, -1), func(run string) bool { return !isPlausibleSecret(run) })
	if !knownTokens.MatchString(text) && !slices.ContainsFunc(runs, looksRandom) {
		return ""
	}
	return strings.Join(runs, " ")
}

// minDistinctChars is the minimum number of distinct characters in a token. Gmail's passwords are
// the shortest tokens, and only one in five million of them has fewer distinct characters.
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
	distinct := 0
	for _, b := range []byte(text) {
		if !seen[b] {
			seen[b] = true
			distinct++
		}
	}
	low := strings.ToLower(text)
	return distinct >= minDistinctChars && !isBase64Text(text) &&
		!slices.ContainsFunc(exampleTokens, func(e string) bool { return strings.Contains(low, e) })
}

func isBase64Text(text string) bool {
	b, err := base64.RawURLEncoding.DecodeString(text)
	return err == nil && !slices.ContainsFunc(b, func(c byte) bool { return c < ' ' || c > '~' })
}

// hexadecimal matches runs that could be the hash of a word.
var hexadecimal = regexp.MustCompile(`^[0-9a-fA-F]+$`)

// looksRandom reports whether a person is unlikely to have chosen the string. That is true of a
// UUID, and of a string that often switches between digits, upper case and lower case. Plain
// hexadecimal is rejected, because it could be the hash of a word.
func looksRandom(run string) bool {
	return uuid.MatchString(run) || !hexadecimal.MatchString(run) && countClassChanges(run)*6 > len(run)
}

// countClassChanges counts the transitions between digits, upper case and lower case in run. Words
// have few. The transition after a word's initial capital is not counted.
func countClassChanges(run string) int {
	const digit, lower, upper = 1, 2, 3
	n, last := 0, 0
	for _, c := range run {
		kind := 0
		switch {
		case c >= '0' && c <= '9':
			kind = digit
		case c >= 'a' && c <= 'z':
			kind = lower
		case c >= 'A' && c <= 'Z':
			kind = upper
		}
		if kind != last && kind != 0 && last != 0 && !(last == upper && kind == lower) {
			n++
		}
		last = kind
	}
	return n
}
