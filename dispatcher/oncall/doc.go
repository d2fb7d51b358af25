// Package oncall carries out what people do while on call: silence, acknowledge, add a note, test
// a receiver, and forget a heartbeat.
//
// Silences, Acks and Notes apply the rules of a request, such as size limits and the scope of a
// team's token. All APIs and the web UI write through them. Store connects them to the cluster: it
// combines the replicated state with the changes that the cluster does not have yet, and accepts
// emergency silences and acknowledgements without a quorum.
//
// The package upholds I7 and I14; see `tocsin help invariants`.
package oncall
