// Package respond writes HTTP responses for all APIs of package httpapi.
//
// It encodes JSON and maps errors to statuses. Each API wraps the message of an error in the
// format that its clients expect.
package respond
