package v2_test

import (
	"fmt"
	"slices"
	"strings"
)

func sorted(words []string) string {
	slices.Sort(words)
	return strings.Join(words, " ")
}

func fp(labels string) string { return fmt.Sprintf("%016x", labelsOf(labels).Fingerprint()) }
