//go:build !linux

package dev

import (
	"os"
	"syscall"
)

func childAttr() *syscall.SysProcAttr { return nil }

// singleKeys does nothing here: keys count once Enter is pressed.
func singleKeys(*os.File) func() { return func() {} }
