package command

import (
	"cmp"
	"fmt"

	"tocsin/fsm/model"
)

// AddFailures adds attempts that failed without a quorum to the delivery history. It leaves the ledger
// unchanged, so it has no effect on what is sent.
type AddFailures struct {
	// Deliveries is sorted oldest first.
	Deliveries []model.Delivery `cbor:"1,keyasint,omitempty"`
	// After is the Seq of the newest entry that the proposer knew before it first proposed the command. A
	// repeated proposal is recognized by the entries that follow.
	After uint64 `cbor:"2,keyasint,omitempty"`
}

// Kind implements [Command].
func (AddFailures) Kind() Kind { return KindAddFailures }

// Since returns the first command version that has the command.
func (AddFailures) Since() uint32 { return 3 }

func (c AddFailures) check() error {
	if len(c.Deliveries) == 0 {
		return fmt.Errorf("no deliveries: %w", ErrInvalid)
	}
	for i := range c.Deliveries {
		d := &c.Deliveries[i]
		if err := cmp.Or(checkKey(d.Key), checkName("node", string(d.Node), false), checkDelivery(d)); err != nil {
			return err
		}
	}
	return nil
}
