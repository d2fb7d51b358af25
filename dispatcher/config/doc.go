// Package config validates configuration files and compiles them into a runnable [Config].
//
// [Bundle] reads alertmanager.yml, its templates and tocsin.yml into a version. [Check] and
// [CheckVersion] report all problems in it, each with its line and column. [Load] compiles it.
// The package does not know how versions are stored or agreed on.
//
// # Validation
//
// A file is valid only if Alertmanager's parser accepts it. This package runs its own checks before
// that parser for three reasons: to report all problems instead of only the first, to give their
// positions, and to catch input on which the parser would panic, such as an empty list entry. The
// known keys are derived from Alertmanager's types by reflection, so this package does not list
// them. Only a file with an error is decoded part by part, which is slow.
//
// # Defects
//
// A mistake that breaks only one part of a configuration, such as a receiver with an undefined
// template or a missing secret file, is a [Defect]. Load accepts all defects, and [Config.Defects]
// lists them. Whether CheckVersion reports one depends on its [Purpose].
//
// # Additional keys
//
// Many guides show the keys subject and body in email_configs, although Alertmanager rejects them.
// Tocsin rewrites them to headers.Subject and text, and sets html to the empty string (compat.go).
//
// A file that needs rewriting reaches Alertmanager's parser with its aliases and merges expanded;
// any other file reaches it unchanged. Merges expand as they do in that parser (merge_values.go).
//
// # tocsin.yml
//
// Features that only Tocsin has are configured in a second file, so that Alertmanager can still
// run the main one. Its keys and types are defined by the tags of [Extensions].
//
// # Teams
//
// A team's file is untrusted. It is parsed on its own and then merged into Config.Upstream with
// the team's prefix and matchers, so routing needs no knowledge of teams. CheckVersion rejects an
// invalid team file. Load skips it and sets Team.Problem.
//
// A version that cannot be loaded is rejected with the reason (I13). See "tocsin help invariants".
package config
