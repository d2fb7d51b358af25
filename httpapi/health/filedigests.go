package health

import (
	"crypto/sha256"
	"encoding/hex"

	"tocsin/httpapi/doctor"
)

// Nodes compare the files that the configuration refers to, such as passwords, without revealing
// them. The collecting node sends a new random key to all nodes, and each responds with the MACs of
// its files. The key never leaves the nodes, so the digests in an API response do not help to guess
// a file. The collecting node does know the key, but gains nothing: as a member, it could apply a
// configuration that sends it the files.

// fileKeyBytes is the size of the key.
const fileKeyBytes = 32

// digestFiles returns the digests of the files that the running configuration refers to. round is
// derived from key, and identifies the digests that can be compared.
func (c *Collector) digestFiles(key []byte) (round string, files []doctor.LocalFile) {
	running := c.configs.Running()
	if len(key) != fileKeyBytes || running == nil {
		return "", nil
	}
	for _, f := range running.Files {
		m := doctor.LocalFile{Path: f.Path, Name: f.Name}
		digest, err := f.MAC(key)
		switch {
		case err != nil:
			m.Error = err.Error()
		case !f.PerNode:
			m.Digest = digest
		}
		files = append(files, m)
	}
	sum := sha256.Sum256(key)
	return hex.EncodeToString(sum[:8]), files
}
