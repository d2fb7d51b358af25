package cluster_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const leftoverSnapshotWarning = "Set aside a snapshot that is newer than the other files"

// copyVolume reads the files of a stopped node. Like tar, unpack writes them back, and removes nothing.
func (h *harness) copyVolume(i int) (unpack func()) {
	files := make(map[string][]byte)
	h.noError(filepath.WalkDir(h.dir(i), func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[path], err = os.ReadFile(path)
		}
		return err
	}))
	return func() {
		for path, content := range files {
			h.noError(os.MkdirAll(filepath.Dir(path), 0o700))
			h.noError(os.WriteFile(path, content, 0o600))
		}
	}
}

func TestLoneNodeRestoresFromCopyUnpackedInPlace(t *testing.T) {
	t.Parallel()
	for name, hasSnapshot := range map[string]bool{"a copy without a snapshot": false, "a copy with one": true} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(h *harness) {
				n := h.start(1, compactAlways)
				n.putSilence("in the copy")
				if hasSnapshot {
					h.compactLogs(n)
				}
				n.stop()
				unpack := h.copyVolume(1)
				n = h.start(1, compactAlways)
				n.putSilence("later")
				h.compactLogs(n)
				n.stop()
				if strings.Contains(h.log(1), leftoverSnapshotWarning) {
					h.Error("an ordinary restart has set a snapshot aside")
				}

				unpack()
				for _, when := range []string{"after the restore", "after another restart"} {
					n = h.start(1)
					n.putSilence(when)
					if old, later := n.hasSilence("in the copy"), n.hasSilence("later"); !old || later {
						h.Errorf("%s: has the copy's silence: %t, and the later one: %t; want only the first", when, old, later)
					}
					n.stop()
				}
				if !strings.Contains(h.log(1), leftoverSnapshotWarning) {
					h.Error("the log does not name the snapshot that was set aside")
				}
			})
		})
	}
}

// Without the newer snapshot, the node would run alone, and notify twice.
func TestCopyFromBeforeClusterGrewKeepsTheSnapshot(t *testing.T) {
	t.Parallel()
	inBubble(t, func(h *harness) {
		first := h.start(1, compactAlways)
		first.putSilence("in the copy")
		first.stop()
		unpack := h.copyVolume(1)
		first = h.start(1, compactAlways)
		second, third := h.start(2, withPeers(1)), h.start(3, withPeers(1))
		h.awaitOneCluster(time.Minute, first, second, third)
		first.putSilence("later")
		h.compactLogs(first)
		first.stop()

		unpack()
		first = h.start(1)
		defer stopAll(first, second, third)
		h.awaitOneCluster(time.Minute, first, second, third)
		second.putSilence("after the restore")
		h.assertSameState(first, second, third)
	})
}
