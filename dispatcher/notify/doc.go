// Package notify delivers one message through one integration of a receiver.
//
// [Build] turns a receiver's configuration into [Integration] values, and [Integration.Send]
// makes one attempt to deliver a [Message]. The [Result] reports whether and when to retry. The
// caller decides when to send and to retry; this package knows nothing about groups, claims or
// the ledger.
//
// # Compatibility
//
// Most messages are rendered by Alertmanager's own notifiers. The default webhook, incident.io and
// the packages email and jira are Tocsin's own implementations, which send the same content. Tocsin
// adds the delivery ID: webhooks get an Idempotency-Key header and a deliveryId field, and email gets
// a Message-Id unless the configuration sets one. A webhook sent without a quorum also has the field
// degraded. "tocsin help compatibility" lists all differences.
//
// Package catalog describes each type. [BuildForward] adds an integration that posts alerts to another cluster.
//
// # Summaries and layouts
//
// If a template of an integration asks for it, Send computes a summary of the message for a human
// reader (summary.go), and passes it to the templates as route labels. Package render has the
// layouts that show it.
//
// # Long and rejected messages
//
// Package render cuts a text that exceeds the service's limit. Webhooks and incident.io omit whole
// alerts instead, and count them in truncatedAlerts and in Result.Note. Further requests carry the
// omitted ends that the receiver needs (size_limit.go). The setting max_alerts causes none (max_alerts.go).
//
// Package response says what a response means. If it blames the content, or a template fails, Send
// tries a list of simpler forms (fallback_message.go). Result.Warning names the form that was
// delivered.
//
// # Misbehaving receivers
//
// Package transport limits connections and responses, and masks the secrets in errors. Connections,
// tokens and cached secrets belong to a notifier, which is replaced after a failure or when an
// attempt's context ends.
//
// The package upholds two invariants. Retries and takeovers have the same delivery ID (I3). A
// Receiver is built from one configuration and never changes (I13). See "tocsin help invariants".
package notify
