// Package apitypes defines the request and response bodies of Tocsin's own HTTP API.
//
// The handlers in httpapi/admin and the Go client in httpapi/client share these types, so the
// package must not import any server code. Paths in the comments are relative to
// /api/tocsin/v1. The API is specified in httpapi/admin/openapi.yaml.
package apitypes
