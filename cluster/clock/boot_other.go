//go:build !linux

package clock

import "time"

var started = time.Now()

// SinceBoot returns the time since the process started. It may exclude time spent suspended.
func SinceBoot() time.Duration { return time.Since(started) }
