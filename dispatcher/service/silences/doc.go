// Package silences is the write path of silences, from a request to the Raft log.
//
// [Service] enforces the rules for a request, such as limits and the scope of a team's token.
// All APIs and the web UI write through it. [Store] connects it to the cluster. It combines the
// replicated state with changes that are not committed yet, and accepts changes without a quorum.
// Acknowledgements and overrides need the same, so package oncall writes its records there too.
//
// The rules of a silence itself, and its matching, are in package dispatcher/silence.
//
// The package upholds I7 and I14; see `tocsin help invariants`.
package silences
