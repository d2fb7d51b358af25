package command

import "context"

// Limits of each batch in ProposeInBatches. They are far below the limits of a log entry, so that a
// bulk import does not delay other writes.
const (
	bulkCommands = 256
	bulkBytes    = 1 << 20
)

// Validate checks that c can be proposed. It returns an error if, for example, c is too large.
func Validate(c Command) error {
	_, err := Encode(Envelope{Proposer: "-", Commands: []Command{c}})
	return err
}

// ProposeInBatches proposes cmds in batches of moderate size. It stops after the first batch that
// fails or contains a rejected command; earlier batches remain applied.
func ProposeInBatches(ctx context.Context, propose func(context.Context, ...Command) ([]Result, error), cmds []Command) error {
	for len(cmds) > 0 {
		n, size := 0, 0
		for n < len(cmds) && n < bulkCommands && size < bulkBytes {
			size += Size(cmds[n])
			n++
		}
		results, err := propose(ctx, cmds[:n]...)
		if err != nil {
			return err
		}
		if err := FirstError(results); err != nil {
			return err
		}
		cmds = cmds[n:]
	}
	return nil
}
