// Package render turns a receiver's templates into texts that its service accepts.
//
// Alertmanager's notifiers execute the templates themselves. [WithLimits] therefore rewrites a
// receiver's configuration, so that each template runs in the sandbox and its output is fitted to
// the service. [AddFuncs] adds the functions that the rewritten templates call. Route labels such as
// [LabelPlain] tell them which form of a message to render.
//
// Templates always see all alerts. A text that exceeds the service's limit (package catalog)
// is cut (shorten.go). A list then starts with the most urgent alerts, and ends with the number of
// alerts and a link. A plain message replaces the texts with a digest of the group
// (group_digest.go).
//
// [Layouts] are Tocsin's own templates, which arrange and escape the summary of a message for each
// service.
//
// The package opens no connections, and knows nothing about attempts or retries.
package render
