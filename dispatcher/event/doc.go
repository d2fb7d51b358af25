// Package event records what happens to alerts and notifications. It makes no decisions, and no
// caller waits for its output. The methods of a nil [History] or [Recorder] do nothing.
//
// A History keeps the state changes of alerts for package why: when an alert arrived and from which
// address, what muted it, and when it resolved. It lives in the memory of one node, and is limited
// by age and size. The oldest changes are dropped first.
//
// A Recorder writes events in Alertmanager's format to the outputs under the configuration key
// event_recorder, which requires the feature flag event-recorder. Alertmanager's package
// eventrecorder queues up to 8192 events, and drops and counts the rest.
package event
