// Package oncall implements the actions of the people on call: silencing and acknowledging alerts,
// overriding shifts, adding notes, testing receivers, and forgetting heartbeats.
//
// The types [Silences], [Acks], [Rotations] and [Notes] enforce the rules for a request, such as
// size limits and the scope of a team's token. All APIs and the web UI write through them. [Store]
// connects them to the cluster. It combines the replicated state with changes that are not committed
// yet, and accepts silences, acknowledgements and overrides without a quorum.
//
// The package upholds I7 and I14; see `tocsin help invariants`.
package oncall
