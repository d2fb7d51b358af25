package amimport

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"tocsin/store/atomicfile"
)

// receipt is the content of ReceiptFile.
type receipt struct {
	// Files maps the name of each imported file to its SHA-256.
	Files         map[string]string `json:"files"`
	At            time.Time         `json:"at"`
	Silences      int               `json:"silences"`
	Notifications int               `json:"notifications"`
	Skipped       int               `json:"left_out"`
}

// isImported reports whether exactly these files have been imported before.
func (im *Importer) isImported(files map[string][]byte) bool {
	text, err := os.ReadFile(filepath.Join(im.opts.DataDir, ReceiptFile))
	var done receipt
	if err != nil || json.Unmarshal(text, &done) != nil || len(done.Files) != len(files) {
		return false
	}
	for name, text := range files {
		if done.Files[name] != checksum(text) {
			return false
		}
	}
	return true
}

func checksum(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:])
}

// writeReceipt records that files have been imported.
func (im *Importer) writeReceipt(done receipt, files map[string][]byte) error {
	done.At = im.opts.Now().UTC()
	done.Files = make(map[string]string)
	for name, text := range files {
		done.Files[name] = checksum(text)
	}
	text, err := json.MarshalIndent(done, "", "  ")
	if err != nil {
		return fmt.Errorf("encode the import receipt: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(im.opts.DataDir, ReceiptFile), append(text, '\n')); err != nil {
		return fmt.Errorf("write the import receipt: %w", err)
	}
	return nil
}
