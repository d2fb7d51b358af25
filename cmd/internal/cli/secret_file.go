package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"tocsin/cluster/nodeauth"
	"tocsin/dispatcher/text/textfile"
)

// maxTokenBytes limits the length of a token.
const maxTokenBytes = 4 << 10

// readAPIToken returns the token in the file at path, or "" if path is empty.
func readAPIToken(path string) (string, error) {
	if path == "" {
		return "", nil
	}
	token, err := textfile.ReadSecret(path)
	if err != nil {
		return "", fmt.Errorf("read API token: %w", err)
	}
	if token == "" || len(token) > maxTokenBytes || strings.ContainsAny(token, " \n\r\t") {
		return "", fmt.Errorf("read API token from %s: %w", path, errMalformedTokenFile)
	}
	return token, nil
}

var errMalformedTokenFile = errors.New("the file must contain exactly one token\nHint: create a token with `tocsin token create`")

// readJoinToken reads and validates a join token from the file at path, or from stdin if path is
// "-". It returns "" if path is empty.
func readJoinToken(path string, stdin io.Reader) (string, error) {
	if path == "" {
		return "", nil
	}
	in := stdin
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return "", fmt.Errorf("read join token: %w", err)
		}
		defer f.Close()
		in = f
	}
	b, err := io.ReadAll(io.LimitReader(in, maxTokenBytes))
	if err != nil {
		return "", fmt.Errorf("read join token: %w", err)
	}
	token := textfile.Secret(b)
	if _, err := nodeauth.ParseToken(token); err != nil {
		return "", fmt.Errorf("read join token from %s: %w\nHint: %s", path, err, nodeauth.Hint(err))
	}
	return token, nil
}

// secretFile is the file to which a new token's secret is written. It is created before the token
// is requested, so that an unwritable path fails before a token is issued. A nil *secretFile means
// that the secret is printed instead.
type secretFile struct {
	path string
	file *os.File
}

func createSecretFile(flag, path string) (*secretFile, error) {
	if path == "" {
		return nil, nil
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return nil, fmt.Errorf("%s: %w\nHint: remove the file if you no longer need it, or choose another name", flag, err)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", flag, err)
	}
	return &secretFile{path, f}, nil
}

func (s *secretFile) write(secret string) error {
	_, err := s.file.WriteString(secret + "\n")
	return cmp.Or(err, s.file.Close())
}

// discard removes the file, which is still empty, after the token request has failed. It returns
// err for the caller's convenience.
func (s *secretFile) discard(err error) error {
	if s != nil {
		_ = s.file.Close()
		_ = os.Remove(s.path)
	}
	return err
}
