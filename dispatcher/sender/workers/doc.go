// Package workers starts goroutines until a node stops.
package workers
