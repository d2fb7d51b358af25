//go:build !linux

package dev

import (
	"io"
	"syscall"
)

func childAttr() *syscall.SysProcAttr { return nil }

// disableLineBuffering does nothing on this system, so keys take effect after Enter.
func disableLineBuffering(io.Reader) func() { return func() {} }

func isInBackground(io.Reader) bool { return false }

func ignoreTerminalStops() {}
