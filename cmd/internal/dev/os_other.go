//go:build !linux

package dev

import (
	"os"
	"syscall"
)

func childAttr() *syscall.SysProcAttr { return nil }

// disableLineBuffering does nothing on this system, so keys take effect after Enter.
func disableLineBuffering(*os.File) func() { return func() {} }
