// Package command defines the commands of the state machine, their encoding in the Raft log, and
// their results.
//
// Each log entry is an [Envelope]. It holds the leader's timestamp, the proposer, and a batch of
// commands, which were queued while the previous proposal was in flight. Every command is safe to
// retry (I6; see `tocsin help invariants`).
//
// # Versions
//
// The meaning of a command never changes (I5). New behavior needs a new kind or field, a higher
// [Version], and a Since method on the command. An envelope is marked with the lowest version that
// supports all of its commands.
//
// A node that decodes an unknown kind, field or version gets [ErrTooNew]. It must stop rather than
// skip the entry, because nodes with a newer release will apply the entry. In contrast, input that
// is invalid in every version yields [ErrMalformed], and all releases reject it in the same way.
package command
