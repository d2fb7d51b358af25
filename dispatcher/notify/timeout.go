package notify

import (
	"reflect"
	"time"
)

const (
	// defaultTimeout lets a receiver take 50 s, and retries a hung request within a minute.
	defaultTimeout = 55 * time.Second
	// deduplicatedTimeout applies to services that merge the messages of one group or alert, so that
	// an early retry notifies no one twice. Webhooks are not among them: a receiver that was written
	// for Alertmanager ignores Idempotency-Key.
	deduplicatedTimeout = 15 * time.Second
)

// Timeout returns how long the caller should allow for the first send of a notification. It exceeds
// the integration's own timeout setting, which the notifier applies to each request.
func (i *Integration) Timeout() time.Duration {
	switch i.Name() {
	case "pagerduty", "opsgenie", "victorops", "incidentio", forwardType:
		return i.configuredTimeout + deduplicatedTimeout
	default:
		return i.configuredTimeout + defaultTimeout
	}
}

// timeoutOf returns the timeout setting of an integration's configuration, or 0 if it has none.
func timeoutOf(conf any) time.Duration {
	field := reflect.ValueOf(conf).Elem().FieldByName("Timeout")
	if !field.IsValid() {
		return 0
	}
	return max(0, time.Duration(field.Int()))
}
