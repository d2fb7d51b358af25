package model

// Objection is a voter's rejection of a change that another node is about to propose.
type Objection struct {
	// Node is the name of the voter.
	Node string
	// Reason is the voter's encoded response. Its format is defined by the service that requested
	// the vote. It is empty if Err is set.
	Reason []byte
	// Err is set if the voter could not evaluate the request.
	Err error
}
