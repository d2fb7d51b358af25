package nodeauth

import (
	"fmt"
	"os"
)

// ReadTokenFile reads a join token from the file at path.
func ReadTokenFile(path string) (Token, error) {
	f, err := os.Open(path)
	if err != nil {
		return Token{}, err
	}
	defer f.Close()
	b := make([]byte, MaxTokenText+1)
	n, err := f.Read(b)
	if err != nil && n == 0 {
		return Token{}, fmt.Errorf("read %s: %w", path, ErrNotToken)
	}
	t, err := ParseToken(string(b[:n]))
	if err != nil {
		return Token{}, fmt.Errorf("read %s: %w", path, err)
	}
	return t, nil
}
