// The package signals only the processes that it started. Stop waits until they have exited.
package server
