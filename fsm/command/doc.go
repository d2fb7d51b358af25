// Package command defines the commands of the state machine, their encoding in the Raft log, and
// their results.
//
// Each log entry is an [Envelope] with the leader's timestamp, the proposer, and the commands that
// were queued while the previous proposal was in flight. Every command carries what is needed to
// repeat it safely (I6; see `tocsin help invariants`).
//
// # Versions
//
// The meaning of a command never changes (I5). New behavior needs a new kind or field, a higher
// [Version], and a Since method on the command. An envelope has the lowest version that covers its
// commands. A node that decodes an unknown kind, field or version gets [ErrTooNew]. It must stop
// rather than skip the entry, because nodes with a newer release will apply it. Input that no
// version could have written is [ErrMalformed], and all releases reject it alike.
package command
