package atomicfile

import "bytes"

// Write durably replaces the file at path with data. The new file has mode 0600.
func Write(path string, data []byte) error {
	return Copy(path, bytes.NewReader(data))
}
