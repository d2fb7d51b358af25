// Package client is a Go client for Tocsin's HTTP API.
//
// It covers both Alertmanager's API v2 and Tocsin's own API, and imports none of the server's
// dependencies.
//
// A [Client] may have the addresses of several nodes. It uses the first node that responds but, for
// writes, prefers a node with a quorum. If a read gets no response, it is retried on another node.
// Writes are never retried.
//
// An error response is returned as an [*Error]. Error messages may end with a "Hint:" line, which
// is written for users of the tocsin command. The client has no timeout of its own, so pass a
// context with a deadline.
package client
