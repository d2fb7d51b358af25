//go:build !linux

package app

import "tocsin/httpapi"

// maxConnections returns the maximum number of HTTP connections.
func maxConnections() int { return httpapi.DefaultMaxConnections }
