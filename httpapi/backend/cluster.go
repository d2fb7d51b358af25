package backend

import (
	"context"
	"io"
	"time"

	"tocsin/fsm/model"
)

// Members changes the membership of the cluster. Some methods return a message that describes the
// outcome to the operator. Methods that act on a member return model.ErrNotFound if there is no
// such member.
type Members interface {
	// RemovePeer removes a member. Unless force is set, it refuses if that would cost the quorum.
	RemovePeer(ctx context.Context, actor model.Actor, idOrName string, force bool) (message string, err error)
	// TransferLeadership makes the target voter the leader. If target is empty, Raft chooses a
	// voter.
	TransferLeadership(ctx context.Context, actor model.Actor, target model.NodeID) (message string, err error)
	// Leave removes this node from the cluster and stops it.
	Leave(ctx context.Context, actor model.Actor, force bool) (message string, err error)
	// ProbeAll probes every node, so that the next call to Services.Status returns fresh results.
	ProbeAll(ctx context.Context)
}

// Joining manages which nodes may join the cluster, and the key that secures traffic between nodes.
type Joining interface {
	JoinTokens() []model.JoinToken
	// CreateJoinToken creates a token that admits up to maxUses nodes. A maxUses of 0 means no
	// limit.
	CreateJoinToken(ctx context.Context, actor model.Actor, ttl time.Duration, maxUses int) (model.JoinToken, error)
	RevokeJoinToken(ctx context.Context, actor model.Actor, id string) (found bool, err error)
	JoinPolicy() model.JoinPolicy
	// Require sets the credential that a node needs in order to join.
	Require(ctx context.Context, actor model.Actor, r model.Requirement) (changed bool, err error)
	// Security returns the state of the cluster key and the join policy.
	Security(ctx context.Context) model.Security
	// RotateKey starts a key rotation.
	RotateKey(ctx context.Context, actor model.Actor) error
}

// Backups saves and restores the replicated state.
type Backups interface {
	// Write streams a backup to w. The backup includes every acknowledged write, which requires a
	// quorum. If allowStale is set, Write uses this node's local state instead, and needs no
	// quorum.
	Write(ctx context.Context, actor model.Actor, w io.Writer, allowStale bool) error
	// Restore restores the backup in r. It reads all of r before it changes anything.
	Restore(ctx context.Context, actor model.Actor, r io.Reader, o model.RestoreOptions) (model.RestoreResult, error)
	// Schedule returns the schedule of automatic backups, and the result of this node's last
	// backup.
	Schedule() (model.BackupSchedule, model.LastBackup)
	SetSchedule(context.Context, model.Actor, model.BackupSchedule) error
}
