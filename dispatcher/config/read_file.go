package config

import (
	"bytes"
	"errors"
	"io/fs"
	"os"

	"tocsin/dispatcher/text/textfile"
)

var errSpecialFile = errors.New("the file is a device, a pipe or a socket instead of a regular file")

// ReadFile returns the text of a configuration file. It is for paths from the command line, so it accepts
// a pipe.
func ReadFile(path string) ([]byte, error) {
	raw, err := textfile.ReadBytes(path)
	if err != nil {
		return nil, err
	}
	text := storedText(raw)
	return text, textfile.Check(path, text)
}

// storedText returns what a version holds for a file. A UTF-8 file keeps its byte order mark, which the
// parsers skip. Otherwise its checksum would differ from that of a stored copy, and it would count as edited.
func storedText(raw []byte) []byte {
	if text := textfile.Unmark(raw); !bytes.Equal(text, bytes.TrimPrefix(raw, []byte(textfile.Mark))) {
		return text
	}
	return raw
}

// readNamedFile returns the bytes of a file that a configuration names. Unlike ReadFile, it refuses a pipe
// or a device, because opening or reading one can block forever. The null device is an empty file.
func readNamedFile(path string) ([]byte, error) {
	info, err := os.Stat(path) // ReadBytes reports any error
	if err == nil && isSpecial(info) && path != os.DevNull {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errSpecialFile}
	}
	return textfile.ReadBytes(path)
}

func isSpecial(info fs.FileInfo) bool { return !info.Mode().IsRegular() && !info.IsDir() }

// CheckReadable returns an error if a file that a configuration names cannot be read.
func CheckReadable(path string) error {
	_, err := readNamedFile(path)
	return err
}

// HasContent reports whether a file that a configuration names is readable and not empty.
func HasContent(path string) bool {
	content, err := readNamedFile(path)
	return err == nil && len(content) > 0
}

// rejectEndlessFiles returns an error if one of the files is too large, or may never end.
// It must run before any client or receiver is built, because the libraries of Prometheus read
// their files without a limit. Other errors, such as a missing file, are left to the caller.
func rejectEndlessFiles(files []File) error {
	for _, f := range files {
		if _, err := readNamedFile(f.Path); errors.Is(err, textfile.ErrTooLarge) || errors.Is(err, errSpecialFile) {
			return err
		}
	}
	return nil
}
