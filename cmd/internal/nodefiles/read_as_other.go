//go:build !linux

package nodefiles

import (
	"os/user"

	"tocsin/dispatcher/config"
)

// ReadAs returns an error if the caller cannot read a file. Only Linux can ask for another user.
func ReadAs(_ *user.User, path string) error { return config.CheckReadable(path) }

// OwnerOf returns nil, because ReadAs has no use for it here.
func OwnerOf(string) *user.User { return nil }
