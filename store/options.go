package store

import (
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/bbolt"
)

// Options configures how a file is opened. The zero value is suitable for production.
type Options struct {
	// LockTimeout is how long to wait for another process to release the file. The default is one
	// second.
	LockTimeout time.Duration
	// NoSync disables fsync, so a machine crash may corrupt the file. Use it only for tests and
	// temporary state.
	NoSync bool
	// Now is used by OpenLocal. The default is time.Now.
	Now func() time.Time
	// OpenFile replaces os.OpenFile, so that tests can inject disk failures.
	OpenFile func(name string, flag int, perm fs.FileMode) (*os.File, error)
	// Logger may be nil.
	Logger *slog.Logger
	// Registerer receives the metrics of OpenLocal. It may be nil.
	Registerer prometheus.Registerer
}

func (o Options) logger() *slog.Logger {
	if o.Logger == nil {
		return slog.New(slog.DiscardHandler)
	}
	return o.Logger
}

func (o Options) now() time.Time {
	if o.Now == nil {
		return time.Now()
	}
	return o.Now()
}

func (o Options) boltOptions() *bbolt.Options {
	b := &bbolt.Options{
		Timeout:         o.LockTimeout,
		FreelistType:    bbolt.FreelistMapType,
		InitialMmapSize: initialMmapSize(),
		NoSync:          o.NoSync,
		NoGrowSync:      o.NoSync,
		OpenFile:        o.OpenFile,
	}
	if b.Timeout == 0 {
		b.Timeout = time.Second
	}
	if b.OpenFile == nil {
		b.OpenFile = os.OpenFile
	}
	return b
}

// initialMmapSize returns the initial size of bbolt's memory mapping. Growing the mapping blocks
// the writer until all readers have finished, including a slow snapshot, so the size is large
// enough to avoid that. It costs only address space, except on Windows, where the file itself grows
// to that size.
func initialMmapSize() int {
	switch {
	case runtime.GOOS == "windows":
		return 64 << 20
	case strconv.IntSize == 64:
		return 1 << 30
	default:
		return 0
	}
}
