package config

import (
	"time"

	"gopkg.in/yaml.v3"
)

// The values of Extensions.Messages.
const (
	messagesAlertmanager = "alertmanager"
	messagesTocsin       = "tocsin"
)

// messages returns the value of the key messages, or "" if it is absent.
func (r *extensionsReader) messages(root *yaml.Node) string {
	n := r.optional(root, "messages")
	value := valueOf[string](n)
	if n != nil && value != messagesTocsin && value != messagesAlertmanager {
		r.w.report(n, "messages: write %s or %s", messagesTocsin, messagesAlertmanager)
	}
	return value
}

// timeZone returns the value of the key time_zone, or "" if it is absent.
func (r *extensionsReader) timeZone(root *yaml.Node) string {
	n := r.optional(root, "time_zone")
	name := valueOf[string](n)
	// Local would depend on the node that sends.
	if _, err := time.LoadLocation(name); err != nil || name == "Local" {
		r.w.report(n, "time_zone: there is no time zone %q; write a name such as Europe/Berlin", name)
	}
	return name
}
