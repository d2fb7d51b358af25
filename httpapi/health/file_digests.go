package health

import (
	"crypto/sha256"
	"encoding/hex"

	"tocsin/httpapi/doctor"
)

// Nodes compare the files named in the configuration, such as password files, without revealing
// their content. The collecting node sends a new random key to all nodes, and each responds with
// the MACs of its files. The key is not part of the API response, so a client cannot use the
// digests to guess a file's content. The collecting node does know the key, but gains nothing from
// it: as a member, it could already obtain the files by applying a configuration that sends them
// out.

// fileKeyBytes is the size of the key.
const fileKeyBytes = 32

// digestFiles returns the digests of the files named in the running configuration. It also returns
// a short hash of the key, which becomes Facts.Round.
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
