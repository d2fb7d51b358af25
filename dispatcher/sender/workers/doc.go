// Package workers runs functions on reused goroutines, and lets background work pause.
package workers
