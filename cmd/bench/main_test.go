package main

import (
	"io"
	"testing"
)

func TestParseRejectsInvalidArguments(t *testing.T) {
	for _, args := range [][]string{{"-rows", "post,x"}, {"-repeats", "0"}, {"-teams", "0"}, {"-routes", "9"}, {"-deliveries", "9999"}, {"argument"}, {"-unknown"}} {
		if _, err := parse(args, io.Discard); err == nil {
			t.Errorf("parse(%q) succeeded, want an error", args)
		}
	}
}
