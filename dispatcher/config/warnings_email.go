package config

import (
	netmail "net/mail"

	"gopkg.in/yaml.v3"

	"tocsin/dispatcher/notify/email"
)

// warnEmailAddresses reports sender and recipient addresses that can never work. It skips
// templates, whose values depend on the alert.
func (w *walker) warnEmailAddresses() {
	w.warnSender(lookup(lookup(w.doc.root, "global"), "smtp_from"))
	for _, r := range elements(lookup(w.doc.root, "receivers")) {
		for _, c := range elements(lookup(r, "email_configs")) {
			w.warnSender(lookup(c, "from"))
			if to := lookup(c, "to"); isLiteral(to) {
				if _, err := netmail.ParseAddressList(email.Unfold(to.Value)); err != nil {
					w.report(to, "no mail can be sent to %q (%v): write addresses like a@example.org, b@example.org", to.Value, err)
				}
			}
		}
	}
}

func (w *walker) warnSender(sender *yaml.Node) {
	if !isLiteral(sender) {
		return
	}
	if _, err := netmail.ParseAddress(email.Unfold(sender.Value)); err != nil {
		w.report(sender, "no mail can be sent from %q (%v): write one address, like Alerts <alerts@example.org>", sender.Value, err)
	}
}
