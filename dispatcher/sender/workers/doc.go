// Package workers starts goroutines until a node stops, and lets background work pause.
package workers
