package firstgc

import (
	"os"
	"runtime"
	"runtime/debug"
)

// startPercent moves the first collection from 4 MB to 12 MB.
const startPercent = 300

func init() {
	if os.Getenv("GOGC") == "" {
		postpone()
	}
}

// postpone sets startPercent until a collection has run.
func postpone() {
	// Nothing refers to the new object, so the next collection runs its cleanup.
	runtime.AddCleanup(new(*int), restore, debug.SetGCPercent(startPercent))
}

// restore sets the usual percentage again, unless the program has chosen its own.
func restore(usual int) {
	if current := debug.SetGCPercent(usual); current != startPercent {
		debug.SetGCPercent(current)
	}
}
