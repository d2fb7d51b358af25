package health

import (
	"cmp"
	"regexp"
	"slices"

	"tocsin/fsm/model"
	"tocsin/httpapi/doctor"
)

const (
	// The search for broken nodes reads the newest searchPages pages of the delivery history. That takes
	// about 0.2 s of CPU time.
	searchPages    = 6
	searchPageSize = 5000
	// minRounds is how often a broken node must have failed before another node delivered.
	minRounds = 3
	// minRateLimitedRounds replaces minRounds after a 429. Simultaneous notifications race for a rate limit,
	// and one node can lose several races in a row.
	minRateLimitedRounds = 8
	// recentAttempts is how many attempts of an integration show whether its receiver is unreliable.
	recentAttempts = 60
)

// rateLimited matches the error of a 429. The history has no field for the status code.
var rateLimited = regexp.MustCompile(`\b429\b`)

// integrationKey identifies an integration of a receiver.
type integrationKey struct{ receiver, integration string }

// attempt is an entry of the delivery history that has a known result.
type attempt struct {
	node model.NodeID
	// began and ended are on the leader's clock, so that those of different nodes can be compared.
	began, ended model.Millis
	failed       bool
	// retry and merged are the results of model.Delivery.IsRetries and IsMerged.
	retry, merged bool
	err           string
}

// brokenNodes returns the members that keep failing to notify an integration of the running
// configuration, although another node notifies it.
func (r *Reporter) brokenNodes(peers []model.Peer) (all []doctor.BrokenNode) {
	running := r.opts.Configs.Running()
	if running == nil || len(peers) <= 1 {
		return nil
	}
	byIntegration, err := readAttempts(r.opts.History)
	if err != nil {
		r.opts.Logger.Warn("Failed to read the delivery history", "err", err)
		return nil
	}
	for key, attempts := range byIntegration {
		if running.HasIntegration(key.receiver, key.integration) {
			all = append(all, findBrokenNodes(key, attempts, peers)...)
		}
	}
	slices.SortFunc(all, func(a, b doctor.BrokenNode) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Receiver, b.Receiver), cmp.Compare(a.Integration, b.Integration))
	})
	return all
}

// readAttempts returns the recent attempts of each integration, newest first. They are ordered by their
// start, because a request that hangs is recorded long after those that followed it.
func readAttempts(history func(model.HistoryQuery) ([]model.Delivery, error)) (map[integrationKey][]attempt, error) {
	all := make(map[integrationKey][]attempt)
	q := model.HistoryQuery{Limit: searchPageSize, Complete: true} // without a filter, Limit bounds the read
	for range searchPages {
		page, err := history(q)
		if err != nil {
			return nil, err
		}
		for i := range page {
			if d := &page[i]; d.Outcome == model.OutcomeSent || d.Outcome == model.OutcomeFailed {
				key := integrationKey{d.Key.Receiver, d.Key.Integration}
				all[key] = append(all[key], attempt{
					node: d.Node, began: d.Stamp - model.Millis(d.Took), ended: d.Stamp,
					failed: d.Outcome == model.OutcomeFailed, retry: d.IsRetries(), merged: d.IsMerged(), err: d.Error,
				})
			}
		}
		if len(page) < searchPageSize {
			break
		}
		q.Before = page[len(page)-1].Seq
	}
	for _, attempts := range all {
		slices.SortStableFunc(attempts, func(a, b attempt) int { return cmp.Compare(b.began, a.began) })
	}
	return all, nil
}

// findBrokenNodes returns the members that are broken for one integration. attempts is sorted newest first.
//
// A count of failures doesn't show that a node is broken, because one short outage fails all sends of a
// burst. So the node must have failed in several rounds. A flaky or rate-limited receiver causes a few rounds
// by chance, but then failing nodes also recover. So each recent recovery cancels one round.
func findBrokenNodes(key integrationKey, attempts []attempt, peers []model.Peer) (broken []doctor.BrokenNode) {
	recoveries := countRecoveries(attempts[:min(len(attempts), recentAttempts)])
	for i := range peers {
		p := &peers[i]
		rounds := countRounds(attempts, p.ID) - recoveries
		if !p.IsMember() || rounds < minRounds {
			continue
		}
		last := attempts[slices.IndexFunc(attempts, func(a attempt) bool { return a.node == p.ID })]
		if rounds < minRateLimitedRounds && rateLimited.MatchString(last.err) {
			continue
		}
		delivered := attempts[slices.IndexFunc(attempts, func(a attempt) bool { return !a.failed })]
		broken = append(broken, doctor.BrokenNode{
			Node: p.DisplayName(), Witness: model.SenderName(peers, delivered.node), Receiver: key.receiver, Integration: key.integration,
			LastFailure: last.ended.Time(), Error: last.err,
		})
	}
	return broken
}

// countRounds returns how often, since its last success, a node has failed and another node has then
// delivered. Retries don't count, because another node has failed before them.
func countRounds(attempts []attempt, node model.NodeID) (rounds int) {
	deliveredLater := false
	for _, a := range attempts {
		switch {
		case !a.failed && a.node == node:
			return rounds
		case !a.failed:
			deliveredLater = true
		case a.node == node && !a.retry && deliveredLater:
			rounds++
			deliveredLater = false
		}
	}
	return rounds
}

// countRecoveries returns how often a node has delivered after a failure of its own. Merged retries count
// as a failure of the next node that delivers, because their nodes are unknown.
func countRecoveries(attempts []attempt) (recoveries int) {
	hasFailed, anyHasFailed := make(map[model.NodeID]bool), false
	for _, a := range slices.Backward(attempts) {
		if a.failed {
			hasFailed[a.node], anyHasFailed = true, anyHasFailed || a.merged
		} else if hasFailed[a.node] || anyHasFailed {
			recoveries++
			hasFailed[a.node], anyHasFailed = false, false
		}
	}
	return recoveries
}
