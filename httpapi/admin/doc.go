// Package admin serves Tocsin's own API, below /api/tocsin/v1.
//
// It covers what Alertmanager's API does not: the cluster, configuration versions, backups, tokens,
// acknowledgements and explanations. openapi.yaml describes every route and its required role.
// Each handler decodes a request, calls a service of package backend, and encodes the result.
//
// Bodies are JSON with snake_case names. Times are RFC 3339 in UTC with milliseconds, and are
// omitted if unset. Lists return 100 entries by default; the parameter "limit" allows up to 1000.
// An error has the form
//
//	{"error": "what went wrong", "hint": "how to fix it"}
//
// A configuration with problems gets 422 and the field "problems". A change that is based on an
// outdated version gets 409 and the field "since". A write without a quorum gets 503 and
// Retry-After.
//
// Backups are the only responses that contain secrets from the configuration. A token's secret
// appears only in the response that creates it.
package admin
