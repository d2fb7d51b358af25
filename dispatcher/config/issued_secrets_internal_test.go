package config

import (
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
)

const (
	lowerCase = "abcdefghijklmnopqrstuvwxyz"
	digits    = "0123456789"
	hexDigits = "0123456789abcdef"
	alnum     = digits + lowerCase + "ABCDEFGHIJKLMNOPQRSTUVWXYZ"
	urlSafe   = alnum + "-_"
)

// tokenGenerator deterministically generates tokens in the formats of services.
type tokenGenerator struct{ *rand.Rand }

func (m tokenGenerator) randomString(alphabet string, n int) string {
	b := make([]byte, n)
	for i := range b {
		b[i] = alphabet[m.IntN(len(alphabet))]
	}
	return string(b)
}

func (m tokenGenerator) uuid() string {
	return m.randomString(hexDigits, 8) + "-" + m.randomString(hexDigits, 4) + "-4" + m.randomString(hexDigits, 3) + "-" + m.randomString("89ab", 1) + m.randomString(hexDigits, 3) + "-" + m.randomString(hexDigits, 12)
}

// tokenGenerators has a function for each service that generates a configuration value. The entries
// that are named after a key in issuedFormats generate tokens, and the others generate URLs.
var tokenGenerators = map[string]func(tokenGenerator) string{
	"incidentio.alert_source_token": func(m tokenGenerator) string { return m.randomString(hexDigits, 64) },
	"jira.http_config.basic_auth.password": func(m tokenGenerator) string {
		return "ATATT3xFfGF0" + m.randomString(urlSafe, 171) + "=" + m.randomString("0123456789ABCDEF", 8)
	},
	"opsgenie.api_key":      tokenGenerator.uuid,
	"pagerduty.routing_key": func(m tokenGenerator) string { return m.randomString(alnum, 32) },
	"pagerduty.service_key": func(m tokenGenerator) string { return m.randomString(hexDigits, 32) },
	"pushover.token":        func(m tokenGenerator) string { return "a" + m.randomString(digits+lowerCase, 29) },
	"rocketchat.token":      func(m tokenGenerator) string { return m.randomString(urlSafe, 43) },
	"slack.http_config.authorization.credentials": func(m tokenGenerator) string {
		return "xoxb-" + m.randomString(digits, 12) + "-" + m.randomString(digits, 13) + "-" + m.randomString(alnum, 24)
	},
	"sns.sigv4.secret_key":                        func(m tokenGenerator) string { return m.randomString(alnum+"+/", 40) },
	"telegram.bot_token":                          func(m tokenGenerator) string { return m.randomString(digits, 10) + ":AA" + m.randomString(urlSafe, 33) },
	"victorops.api_key":                           tokenGenerator.uuid,
	"webex.http_config.authorization.credentials": func(m tokenGenerator) string { return m.randomString(alnum, 64) + "_PF84_" + m.uuid() },
	"wechat.api_secret":                           func(m tokenGenerator) string { return m.randomString(urlSafe, 43) },
	"amazonaws.com.auth_password":                 func(m tokenGenerator) string { return "B" + m.randomString(alnum+"+/", 43) },
	"gmail.com.auth_password":                     func(m tokenGenerator) string { return m.randomString(lowerCase, 16) },
	"sendgrid.net.auth_password": func(m tokenGenerator) string {
		return "SG." + m.randomString(urlSafe, 22) + "." + m.randomString(urlSafe, 43)
	},

	"Slack": func(m tokenGenerator) string {
		return "https://hooks.slack.com/services/T" + m.randomString(alnum[:10], 8) + "/B0/" + m.randomString(alnum, 24)
	},
	"Slack's workflows": func(m tokenGenerator) string {
		return "https://hooks.slack.com/triggers/T0/12/" + m.randomString(hexDigits, 32)
	},
	"Discord": func(m tokenGenerator) string {
		return "https://discord.com/api/webhooks/12/" + m.randomString(urlSafe, 68)
	},
	"Mattermost": func(m tokenGenerator) string {
		return "https://chat.corp.com/hooks/" + m.randomString("ybndrfg8ejkmcpqxot1uwisza345h769", 26)
	},
	"Rocket.Chat": func(m tokenGenerator) string {
		return "https://chat.corp.com/hooks/" + m.randomString(hexDigits, 24) + "/" + m.randomString(alnum, 48)
	},
	"Teams": func(m tokenGenerator) string {
		return "https://x.webhook.office.com/webhookb2/" + m.uuid() + "@" + m.uuid() + "/IncomingWebhook/" + m.randomString(hexDigits, 32) + "/" + m.uuid()
	},
	"Teams' workflows": func(m tokenGenerator) string {
		return "https://prod-1.westeurope.logic.azure.com:443/workflows/" + m.randomString(hexDigits, 32) +
			"/triggers/manual/paths/invoke?api-version=2016-06-01&sp=%2Ftriggers%2Fmanual%2Frun&sv=1.0&sig=" + m.randomString(urlSafe, 43)
	},
	"Squadcast": func(m tokenGenerator) string {
		return "https://api.squadcast.com/v2/incidents/prometheus/" + m.randomString(hexDigits, 40)
	},
	"a UUID in a path": func(m tokenGenerator) string { return "https://oncall.corp.com/hook/" + m.uuid() },
	"a token in a query": func(m tokenGenerator) string {
		return "https://oncall.corp.com/?channel=2&token=" + m.randomString(urlSafe, 64)
	},
}

func issuedIn(keyPath, text string) string {
	if strings.Contains(text, "://") {
		return issuedInURL(text)
	}
	return issuedAt(keyPath, text)
}

// Each of 1,000 generated tokens per service counts as issued.
func TestTokensCount(t *testing.T) {
	for keyPath := range issuedFormats {
		if tokenGenerators[keyPath] == nil {
			t.Errorf("%s has no entry in tokenGenerators", keyPath)
		}
	}
	for keyPath, token := range tokenGenerators {
		m, seen := tokenGenerator{rand.New(rand.NewPCG(1, 2))}, make(map[string]bool)
		for range 1_000 {
			text := token(m)
			found := issuedIn(keyPath, text)
			if found == "" || seen[found] {
				t.Errorf("%s: %s is not recognized as a distinct issued secret", keyPath, text)
				break
			}
			seen[found] = true
		}
	}
}

// guessable returns values that people choose, or that appear in manuals.
func guessable() []string {
	texts := []string{
		"changeme", "secret", "<secret>", "your-integration-key-goes-here", "REPLACE_ME_WITH_YOUR_TOKEN", "${PAGERDUTY_ROUTING_KEY}",
		"2026-12-18", "20261218150405", "2026-12-18T15-04-05Z", "1234567890123456789012345678901234567890",
		"mail.example.com", "ip-10-0-12-34.eu-west-1.compute.internal", "ip-10-0-12-34-eu-west-1-compute-internal", "k8s-prod-eu1-node-12-web01",
		"alertmanager-webhook-adapter-production-2", "MyCompanyProductionAlerts2026", "CorrectHorseBatteryStaple1", "correct horse battery staple",
		strings.Repeat("x", 32), strings.Repeat("X", 24), strings.Repeat("0", 40), strings.Repeat("ab12", 8), "0123456789abcdef0123456789abcdef",
		"00000000-0000-0000-0000-000000000000", "12345678-1234-1234-1234-123456789012", "123e4567-e89b-12d3-a456-426614174000",
		"a1b2c3d4-e5f6-7890-abcd-ef1234567890", "e93facc04764012d7bfb002500d5d1a6", "eb243592-faa2-4ba2-a551q-1afdf565c889",
		"110201543:AAHdqTcvCH1vGWJxfSeofSAs0K5PALDsaw", "123456:ABC-DEF1234ghIkl-zyx57W2v1u123ew11",
		"azGDORePK8gMaC0QOYAMyEEuzJnyUi", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "xoxb-your-slack-bot-token-goes-here-please",
	}
	for _, word := range []string{"password", "alertmanager", "changeme", "Summer2026!", "prometheus:hunter2hunter2"} {
		texts = append(texts, fmt.Sprintf("%x", sha256.Sum256([]byte(word))))
		for _, text := range []string{"admin:" + word, "user:password-of-" + word} {
			texts = append(texts, base64.StdEncoding.EncodeToString([]byte(text)), base64.RawURLEncoding.EncodeToString([]byte(text)))
		}
	}
	return texts
}

func TestGuessableTextsDoNotCount(t *testing.T) {
	for _, text := range guessable() {
		for keyPath := range issuedFormats {
			if found := issuedAt(keyPath, text); found != "" && keyPath != "incidentio.alert_source_token" {
				t.Errorf("%s: guessable value %s is taken for an issued secret", keyPath, text)
			}
		}
		for _, address := range []string{
			"https://hooks.slack.com/services/T00000000/B00000000/%s", "https://chat.corp.com/hooks/%s", "https://a.corp.com/%s/alerts",
			"https://a.corp.com/?token=%s&x=y", "https://me:%s@a.corp.com/", "https://%s/",
		} {
			if found := issuedInURL(fmt.Sprintf(address, text)); found != "" {
				t.Errorf(address+" is taken for a URL with an issued secret", text)
			}
		}
	}
	for _, address := range []string{
		fmt.Sprintf("https://a.corp.com/?token=%x", md5.Sum([]byte("alertmanager"))),
		"https://sms.corp.com/send?user=ops&password=Sup3rS3cretP4ssw0rd2026&to=1",
		"https://discord.com/api/webhooks/223704706495545344/3d89bb7572e0fb30d8128367b3b1b44fecd1726de135cbe28a41f8b2f777c372ba2939e72279b94526ff5d1bd4358d65cf11",
	} {
		if found := issuedInURL(address); found != "" {
			t.Errorf("%s is taken for a URL with an issued secret", address)
		}
	}
}

// A token that appears in several URLs is one secret, because anyone who knows one of the URLs
// knows the token.
func TestOneTokenIsOneSecret(t *testing.T) {
	const token = "0f8c2e7a-91b4-4d0f-a3e6-d51c7b2a9e44"
	a, b := issuedInURL("https://a.corp.com/generic/"+token+"/ops"), issuedInURL("https://a.corp.com/generic/"+token+"/web?x=1")
	if a != token || b != token {
		t.Errorf("issuedInURL() = %s and %s, want the bare token for both", a, b)
	}
}

// userChosen lists the secrets of receivers that do not count as issued. Neither do those in HTTP
// and TLS settings, except as listed in issuedFormats.
var userChosen = []string{
	"email.auth_password", "email.auth_secret", // but see the smarthosts in issuedFormats
	"slack.app_token",     // Alertmanager copies it to http_config, where it counts
	"pushover.user_key",   // every application that notifies this person has it
	"rocketchat.token_id", // a user ID, visible to everyone in the chat
}

// Every secret of every integration type must be classified, including those of new types.
func TestEverySecretIsClassified(t *testing.T) {
	found := make(map[string]bool)
	for i := range receiverType.NumField() {
		f := receiverType.Field(i)
		if name, ok := integrationKey(yamlName(f)); ok {
			collectSecretPaths(f.Type.Elem(), name, found)
		}
	}
	for keyPath := range found {
		if issuedFormats[keyPath] == nil && !strings.Contains(keyPath, ".http_config.") && !strings.Contains(keyPath, ".tls_config.") && !slices.Contains(userChosen, keyPath) {
			t.Errorf("%s: does a service issue it? If so, add it to issuedFormats; otherwise add it to userChosen", keyPath)
		}
	}
	for keyPath := range issuedFormats {
		if !found[keyPath] && !strings.Contains(keyPath, ".auth_password") {
			t.Errorf("%s: there is no such secret", keyPath)
		}
	}
}

// collectSecretPaths collects the paths of all secrets that are not URLs.
func collectSecretPaths(typ reflect.Type, keyPath string, found map[string]bool) {
	if isSecret(typ) {
		if !isSecretURL(typ) {
			found[keyPath] = true
		}
		return
	}
	if s := schemaOf(deref(typ)); s != nil {
		for key, inner := range s.keys {
			collectSecretPaths(inner, keyPath+"."+key, found)
		}
	}
}
