package health

import (
	"crypto/sha256"
	"encoding/hex"

	"tocsin/httpapi/doctor"
)

// The nodes compare the files that the configuration names, such as passwords, without showing
// them. The node that examines the cluster sends all nodes a new random key, and each answers
// with marks of its files under that key. The key never leaves the nodes, so the marks in an
// answer of the API help nobody to guess what is in a file. A node learns nothing that it
// could not have sent to itself by a configuration.

// fileKeyBytes is the size of such a key.
const fileKeyBytes = 32

// markFiles marks the files that the running configuration names. Marks can be compared
// within a round, which is named after the key.
func (c *Collector) markFiles(key []byte) (round string, marks []doctor.LocalFile) {
	running := c.reporter.opts.Configs.Running()
	if len(key) != fileKeyBytes || running == nil {
		return "", nil
	}
	for _, f := range running.Files {
		m := doctor.LocalFile{Path: f.Path, Name: f.Name}
		mark, err := f.MAC(key)
		switch {
		case err != nil:
			m.Error = err.Error()
		case !f.PerNode:
			m.Digest = mark
		}
		marks = append(marks, m)
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8]), marks
}
