// Package accesstest provides in-memory records for tests that need API tokens.
package accesstest
