// Package transport carries the requests of an integration, and protects the node from the
// receiver at the other end.
//
// An [Attempt] travels in the context of one try to deliver a message. It permits each write right
// before it happens, and records whether anything was written and which responses arrived.
// [RoundTripper] applies it to HTTP requests.
//
// # Misbehaving receivers
//
// All connections go through a [Dialer], which keeps a team's receivers away from local addresses.
// All responses are limited in size, dead connections are closed, and only some redirects are
// followed (redirects.go).
//
// # Secrets
//
// Receivers often echo parts of a request in their errors, so [Attempt.Mask] masks secrets before
// any text is returned or logged. The secrets are collected from the requests that were actually
// sent (secret_collect.go), and so include values from files and templates. Masking also recognizes
// them if they are escaped, or encoded once in base64 or hex (secret_mask.go).
//
// The package knows nothing about the content of a message.
package transport
