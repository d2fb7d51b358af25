// Package match evaluates label matchers at a limited cost.
//
// Routes, silences, inhibition rules and API filters all use the compiled [Matcher]. A [Set] is a
// list of matchers, and an [Index] finds the few sets among many that can match an alert. They are
// immutable once built.
//
// [Work] estimates the cost of regular expressions, so that silences, filters and
// configurations all reject expensive ones by the same measure. It includes [CompileCost], which
// must be checked before any untrusted expression is parsed. [Budget] limits the cost of the
// accepted expressions on very long label values.
//
// A missing label matches like an empty one, as in Alertmanager. The API's filters have
// different rules; see [alert.Filter].
package match
