package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

const (
	// statusTimeout is how long a node that has just started may need to look at its peers, or to join them.
	statusTimeout  = time.Minute
	statusInterval = 200 * time.Millisecond
)

// AwaitNode returns the node's status after a replacement. It first gives the node a minute to notify and, unless
// Alertmanagers remain, to get its vote. The next machine can then stop without a gap or a loss of the quorum.
func (s *Switch) AwaitNode(ctx context.Context) (st model.Status, err error) {
	err = poll(ctx, statusTimeout, statusInterval, func(ctx context.Context) error {
		current, err := s.Node.Status(ctx)
		if err != nil {
			return fmt.Errorf("%w: %w", errNotYet, err)
		}
		st = current
		hasVote := slices.ContainsFunc(st.Peers, func(p model.Peer) bool { return p.Self && p.Voter })
		isMember := st.Node.Ready && st.Cluster.Quorum.Held && hasVote
		if st.Node.Paused != "" || !isMember && len(st.AlertmanagerPeers) == 0 {
			return errNotYet
		}
		return nil
	})
	if errors.Is(err, errNotYet) && st.Node.ID != "" {
		return st, nil // the status says what the node waits for
	}
	return st, err
}

// CheckReceivers returns an error if the node can't read a receiver's file, or connect to its address. That is no
// reason for a rollback: Alertmanager may have had the same problem, and the node retries its notifications.
func (s *Switch) CheckReceivers(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	responses, err := s.Node.Doctor(ctx)
	if err != nil {
		return err
	}
	names := []string{doctor.CheckNode, doctor.CheckReceivers, doctor.CheckLocalFiles, doctor.CheckDefects}
	for _, c := range doctor.Diagnose(responses[:min(1, len(responses))]) { // the first is the node's own
		if c.Result == doctor.Fail && slices.Contains(names, c.Name) {
			err = errors.Join(err, errors.New(c.Finding))
		}
	}
	return err
}
