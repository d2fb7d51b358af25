package command

import "tocsin/fsm/model"

// Code is the outcome of a command.
type Code uint8

// The codes. A command changes the state only if its code is CodeOK.
const (
	// CodeOK means that the command has taken effect, possibly in an earlier attempt.
	CodeOK Code = iota + 1
	// CodeDenied means that a claim was not granted; see Result.Grant.
	CodeDenied
	// CodeConflict means that the command was based on an outdated state. Result.Rev is the current
	// revision.
	CodeConflict
	// CodeNotFound means that the object does not exist.
	CodeNotFound
	// CodeLimit means that there are too many objects of that type.
	CodeLimit
	// CodeInvalid means that the command is invalid; see Result.Detail.
	CodeInvalid
	// CodeSkipped means that the state already includes the log entry.
	CodeSkipped
)

// String returns a one-word name for logs and metrics.
func (c Code) String() string {
	names := [...]string{"none", "ok", "denied", "conflict", "not_found", "limit", "invalid", "skipped"}
	if int(c) >= len(names) {
		return "unknown"
	}
	return names[c]
}

// Result is the outcome of one command.
type Result struct {
	Code Code `cbor:"1,keyasint,omitempty"`
	// Rev is the resulting revision of the ledger entry, silence, record or configuration.
	Rev uint64 `cbor:"2,keyasint,omitempty"`
	// Index is the index of the log entry.
	Index uint64 `cbor:"3,keyasint,omitempty"`
	// Grant is set for a Claim.
	Grant model.Grant `cbor:"4,keyasint"`
	// Detail is a human-readable explanation.
	Detail string `cbor:"5,keyasint,omitempty"`
}

// OK reports whether the command has taken effect.
func (r Result) OK() bool { return r.Code == CodeOK }

// Err returns nil if the command took effect. Otherwise it returns a *model.Error whose message is
// Detail.
func (r Result) Err() error {
	kind := model.ErrInvalid
	switch r.Code {
	case CodeOK:
		return nil
	case CodeConflict:
		kind = model.ErrConflict
	case CodeNotFound:
		kind = model.ErrNotFound
	case CodeLimit:
		kind = model.ErrLimit
	}
	return &model.Error{Kind: kind, Message: r.Detail}
}

// FirstError returns the error of the first rejected command, or nil if all succeeded.
func FirstError(results []Result) error {
	for _, r := range results {
		if err := r.Err(); err != nil {
			return err
		}
	}
	return nil
}
