package model

import (
	"strconv"

	"tocsin/fsm/wire"
)

// QuorumLoss is a period in which the cluster had no leader. The next leader records it.
type QuorumLoss struct {
	// From is the start. If the next leader was not running then, the loss may have begun up to a
	// minute earlier. Until is when that leader took over.
	From  Millis `cbor:"1,keyasint,omitempty"`
	Until Millis `cbor:"2,keyasint,omitempty"`
}

// Record encodes l as a record.
func (l QuorumLoss) Record() Record {
	return Record{Kind: RecordQuorumLoss, Name: strconv.FormatInt(int64(l.Until), 10), Body: wire.Encode(&l)}
}

// QuorumLossOf decodes a record of kind RecordQuorumLoss.
func QuorumLossOf(r Record) (l QuorumLoss, err error) {
	err = wire.Decode(r.Body, &l)
	return l, err
}
