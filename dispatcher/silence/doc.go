// Package silence decides which silences mute an alert, and which changes to a silence are valid.
// It reads immutable views of the replicated state, and returns changes for its caller to propose.
// The validation rules and error texts are those of Alertmanager's API.
//
// # Matching
//
// A [Silencer] reads the latest view on every query, so a silence applies to new and existing
// alerts as soon as this node's state contains it (I7, I14; see "tocsin help invariants").
// It caches the matching silences of each alert, and checks on every query whether they are active.
// After a change, only the changed silences are compiled and matched again.
//
// The regular expressions of a silence may cost at most match.MaxWork in total, so that no silence
// can delay notifications. [Validate] rejects more expensive silences. If the state contains one
// anyway, it mutes nothing and an error is logged.
//
// # Rules
//
// Annotations can give a silence a rule: it repeats, or it lasts until its alerts resolve. The
// Silencer ignores rules, and looks only at a silence's start and end. For a repeating silence,
// these describe one window. When the window is over, the leader's [Scheduler] moves them to the
// next window through the Raft log. All nodes and clients therefore agree on when the silence is
// active. If the update fails, alerts are notified that should have been muted, but no alert is
// muted by mistake.
package silence
