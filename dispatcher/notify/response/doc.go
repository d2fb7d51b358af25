// Package response classifies the responses of the services that Tocsin notifies.
//
// Package catalog has the rules of each service. This package does no I/O.
package response
