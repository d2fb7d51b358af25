//go:build linux && !amd64

package fault

import "time"

// machineCode is nil because this architecture is not supported.
var machineCode func(offset time.Duration) []byte
