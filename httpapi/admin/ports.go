package admin

import (
	"context"
	"iter"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/httpapi/answer"
)

// Versions are the versions of the configuration.
type Versions interface {
	// Active is the version in force; nil before the first.
	Active() *model.ConfigVersion
	// Version finds any version that is kept.
	Version(rev uint64) (*model.ConfigVersion, bool, error)
	// History is at most limit versions, newest first.
	History(limit int) ([]*model.ConfigVersion, error)
	// Masked is the version's YAML with its secrets masked.
	Masked(*model.ConfigVersion) (string, error)
	// DifferingFile is the path of this node's configuration file if it says
	// something else than the version in force; else empty.
	DifferingFile() string
	// Check finds what is wrong with a version of which only texts are set.
	Check(*model.ConfigVersion) config.Problems
	// Apply makes v the active version, if the active one is baseRev (0: any),
	// and returns its number once this node runs it. Errors: *Invalid, a
	// *answer.Refusal, or one that wraps a sentinel of package answer.
	Apply(ctx context.Context, v *model.ConfigVersion, baseRev uint64) (uint64, error)
}

// Invalid is the error of a configuration with problems.
type Invalid struct {
	Problems config.Problems
	// Node names the node that refused it; empty: this one.
	Node string
}

// Error is a sentence; the problems are to be looked at one by one.
func (e *Invalid) Error() string {
	if e.Node != "" {
		return "node " + e.Node + " cannot load the configuration"
	}
	return "the configuration has problems"
}

// Members changes who is in the cluster. Errors are as with Versions.Apply;
// answer.ErrNotFound is for a node that is not there.
type Members interface {
	AddPeer(ctx context.Context, id model.NodeID, raftAddress string, voter bool) error
	// ChangePeer changes a member, which is named by its ID or name, and says
	// what was done.
	ChangePeer(ctx context.Context, idOrName string, change PeerChange) (did string, err error)
	// TransferLeadership makes another voter lead and says what was done; to =
	// "" leaves the choice to Raft.
	TransferLeadership(ctx context.Context, to model.NodeID) (did string, err error)
	// Leave takes this node out of the cluster, stops it, and says what was done.
	Leave(ctx context.Context, force bool) (did string, err error)
	// LookAround asks all nodes how they are, so that the next answer about them
	// is of now.
	LookAround(ctx context.Context)
	Autopilot() model.Autopilot
	SetAutopilot(context.Context, model.Autopilot) error
}

// PeerChange is one change of a member.
type PeerChange struct {
	// Verb is remove, promote, demote or address.
	Verb    string
	Address string
	// Force does it although there would be no quorum.
	Force bool
}

// Ledger is what was sent to receivers, as this node's state has it.
type Ledger interface {
	Entries() iter.Seq[*model.Entry]
	// Deliveries are rows of the history, newest first. On the first page
	// stand before them, with Seq 0, those that were sent without a quorum and
	// are in no history yet.
	Deliveries(model.HistoryQuery) ([]model.Delivery, error)
}

func (a *API) getStatus(c echo.Context) error {
	answer.JSON(c.Response(), http.StatusOK, a.opts.Status())
	return nil
}
