package config

import (
	"slices"
	"strings"

	amconfig "github.com/prometheus/alertmanager/config"
	amemail "github.com/prometheus/alertmanager/notify/email"
	"gopkg.in/yaml.v3"
)

// An email integration without a smarthost in a team's file uses the global SMTP settings. It takes all that
// concern the connection, or none, so the team can't send the password elsewhere or without TLS.

// Alertmanager's parser needs a server and a sender. These stand in until the file joins a configuration.
const (
	globalSmarthost = "global.invalid:25"
	globalSender    = "global@global.invalid"
)

// markGlobalMail fills in the stand-ins, and reports the settings that can't be mixed with the global ones.
func (w *walker) markGlobalMail() {
	isUnset := func(mail *yaml.Node, key string) bool {
		n := lookup(mail, key)
		return n == nil || isNull(n) || n.Kind == yaml.ScalarNode && n.Value == ""
	}
	w.eachIntegration(func(list string, mail *yaml.Node) {
		if list != "email_configs" || mail.Kind != yaml.MappingNode || !isUnset(mail, "smarthost") {
			return
		}
		for pair := range slices.Chunk(mail.Content, 2) {
			key := pair[0].Value
			if strings.HasPrefix(key, "auth_") || slices.Contains([]string{"hello", "require_tls", "tls_config", "force_implicit_tls"}, key) {
				w.report(pair[0], "%s: a team cannot change the global SMTP settings; remove this, or set a smarthost of your own", key)
			}
		}
		setValue(mail, syntheticKey(mail, "smarthost"), textNode(mail, globalSmarthost))
		if isUnset(mail, "from") {
			setValue(mail, syntheticKey(mail, "from"), textNode(mail, globalSender))
		}
	})
}

func usesGlobalSMTP(c *amemail.EmailConfig) bool { return c.Smarthost.String() == globalSmarthost }

// checkGlobalMail reports the email integrations of c that need global settings which the team can't have.
func (w *walker) checkGlobalMail(t *Team, c *amconfig.Config, global *amconfig.GlobalConfig) {
	for _, rc := range c.Receivers {
		for i, mail := range rc.EmailConfigs {
			switch at := entry(w.doc.receiver(rc.Name), "email_configs", i); {
			case !usesGlobalSMTP(mail):
			case !t.GlobalSMTP:
				w.report(at, "smarthost is missing; set it, or ask an admin to set teams.%s.global_smtp in %s", t.Name, ExtensionsFile)
			case global.SMTPSmarthost.String() == "":
				w.report(at, "smarthost is missing; set it, or ask an admin to set global.smtp_smarthost in %s", MainFile)
			case mail.From == globalSender && global.SMTPFrom == "":
				w.report(at, "from is missing; set it, or ask an admin to set global.smtp_from in %s", MainFile)
			}
		}
	}
}

// inheritGlobalSMTP replaces the stand-ins in rc, and returns the positions of the email integrations that had them.
func inheritGlobalSMTP(rc amconfig.Receiver, g *amconfig.GlobalConfig) (indexes []int) {
	for i, c := range rc.EmailConfigs {
		if !usesGlobalSMTP(c) {
			continue
		}
		indexes = append(indexes, i)
		if c.From == globalSender {
			c.From = g.SMTPFrom
		}
		c.Smarthost, c.Hello = g.SMTPSmarthost, g.SMTPHello
		c.AuthUsername, c.AuthIdentity = g.SMTPAuthUsername, g.SMTPAuthIdentity
		c.AuthPassword, c.AuthPasswordFile = g.SMTPAuthPassword, g.SMTPAuthPasswordFile
		c.AuthSecret, c.AuthSecretFile = g.SMTPAuthSecret, g.SMTPAuthSecretFile
		c.RequireTLS = new(g.SMTPRequireTLS)
		c.TLSConfig = g.SMTPTLSConfig
		c.ForceImplicitTLS = g.SMTPForceImplicitTLS
	}
	return indexes
}
