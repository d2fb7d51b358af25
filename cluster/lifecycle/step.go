package lifecycle

import "time"

// Action is the kind of a Step. Its value appears in the node's status.
type Action string

// The actions.
const (
	// Stay means that the node is a member and has a quorum.
	Stay Action = "stay"
	// Wait changes nothing.
	Wait Action = "wait"
	// Join asks Step.Peers to add the node to their cluster.
	Join Action = "join"
	// Bootstrap proposes a new cluster of Step.Peers, the first of which is this node.
	Bootstrap Action = "bootstrap"
	// Move sets the node's data aside, joins the cluster of Step.Peers under a new ID, and imports the
	// silences, acknowledgements and ledger there.
	Move Action = "move"
	// Fork makes the node the only member of a new cluster that has the node's state.
	Fork Action = "fork"
)

// Step is the result of Next.
type Step struct {
	Action Action
	Peers  []Peer
	// Reason explains a Move or a Fork. For Wait, it completes the sentence "the node is waiting
	// for …".
	Reason string
	// Advice is for the operator, and may be empty.
	Advice string
	// LastIndex is the end of the log that a Fork is based on. The step is void if the log has grown
	// since, because the node must then have found a leader.
	LastIndex uint64
	// Enough is set if enough nodes are available to bootstrap. BothAlone is set if this node and
	// another single node should merge. The caller measures for how long; see View.
	Enough, BothAlone bool
}

// Delays of the rules for members.
const (
	// ElectionDelay is longer than an election. A member that has had no quorum for less counts as
	// having one.
	ElectionDelay = 5 * time.Second
	// GiveUpDelay is how long a member must be without a quorum before it gives up its cluster.
	GiveUpDelay = time.Minute
)

// Next returns the next step of a node with view v; see the package documentation.
func Next(v View) Step {
	switch {
	case v.Request != nil:
		return v.answerRequest(*v.Request)
	case v.State == Empty && v.BootstrapsAlone:
		return Step{Action: Bootstrap, Peers: []Peer{v.selfAsPeer()}}
	case v.State == Empty && v.Cluster == "":
		return v.joinOrBootstrap()
	}
	if step, ok := v.move(); ok {
		return step
	}
	switch {
	case v.State == Removed:
		return wait("this node was removed from the cluster; it sends notifications only while it cannot reach a node with a quorum",
			"stop this node, or add it again with `tocsin raft join ADDRESS`")
	case v.Self.Quorum:
		return Step{Action: Stay}
	}
	step := v.fork()
	if v.State == Empty && step.Action != Fork {
		return v.rejoin()
	}
	return step
}

func wait(event, advice string) Step { return Step{Action: Wait, Reason: event, Advice: advice} }

func (v View) selfAsPeer() Peer { return Peer{Address: v.Self.Address, Node: v.Self, Trusted: true} }
