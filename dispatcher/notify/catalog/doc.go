// Package catalog has one record for each type of integration: its keys, limits, deadline and responses.
//
// [Type] describes a record, and types.go has all of them. Their facts come from documentation, source code and
// bug reports, and no real service was contacted to confirm them. The package does no I/O.
package catalog
