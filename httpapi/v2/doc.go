// Package v2 serves Alertmanager's API v2.
//
// Clients such as Prometheus, amtool, Grafana and Karma see the same paths, parameters, statuses,
// messages and ordering as with Alertmanager. That includes both of its error formats: an object
// with a code and a message for a malformed request, and a JSON string for an error from a handler.
// Listings of alerts and groups are encoded by hand and streamed, because they can be very long.
//
// It deliberately differs from Alertmanager 0.34 in these cases:
//
//   - A body of [null], or null among a silence's matchers, gets 400 or 422. Alertmanager drops
//     the connection.
//   - A silence with several matcher sets is listed with its first set in "matchers" and all
//     sets in "matcherSets". Alertmanager fails the whole listing with 500. POST /silences also
//     accepts "matcherSets", and keeps the other sets if a client sends only "matchers".
//   - A write that fails for lack of a quorum gets 503, Retry-After and a JSON string.
//   - A body over the size limit gets 413.
//   - Silences with equal times are ordered by ID, so that listings are stable.
package v2
