//go:build linux

package chaos

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// noise records delays that are unrelated to the fault under test.
type noise struct {
	// probes holds one span per load probe, from when the probe was due until it finished. A probe
	// does the same work as one hop of a notification: a request through the switch and a synced
	// write. Its duration therefore shows how much the machine's load delays each hop.
	probes []Span
	// splitVotes are the times at which an election was restarted after a split vote. With Raft's
	// random timeouts, about one election in a hundred has a split vote.
	splitVotes []float64
}

const (
	// electionRound is the maximum duration of an additional election, in seconds: twice the
	// election timeout.
	electionRound = 2
	// probeInterval is the pause between probes, in seconds.
	probeInterval = 0.1
	// hops is the number of network hops on a notification's path. The alert travels to a node, the
	// claim to the leader and from there to a follower, and the webhook to the receiver.
	hops = 4
)

// runProbes measures machine load until ctx is done.
func (tb *Testbed) runProbes(ctx context.Context) error {
	f, err := os.Create(filepath.Join(tb.Nodes[0].Dir, "beat"))
	if err != nil {
		return err
	}
	defer f.Close()
	client := &http.Client{Timeout: postTimeout, Transport: &http.Transport{DialContext: tb.hosts[sourceHost].Dial}}
	defer client.CloseIdleConnections()
	for {
		due := tb.Now() + probeInterval
		if tb.sleepUntil(ctx, due) != nil {
			return nil
		}
		err := tb.probe(ctx, client, f)
		if ctx.Err() != nil {
			return nil // the run is over
		}
		if err != nil {
			return err
		}
		tb.noise.probes = append(tb.noise.probes, Span{due, tb.Now()})
	}
}

// probe sends one request and syncs one write.
func (tb *Testbed) probe(ctx context.Context, client *http.Client, f *os.File) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, tb.control.target()[1], nil)
	if err != nil {
		return err
	}
	res, err := client.Do(req)
	if err != nil {
		return err
	}
	_, _ = io.Copy(io.Discard, res.Body) // it is empty
	_ = res.Body.Close()
	if _, err := f.WriteAt([]byte(time.Now().String()), 0); err != nil {
		return err
	}
	return f.Sync()
}

// findSplitVotes records the split votes in the logs of all nodes but the victim.
func (tb *Testbed) findSplitVotes() error {
	for _, n := range tb.OtherNodes(tb.Victim) {
		b, err := os.ReadFile(n.log.Name())
		if err != nil {
			return err
		}
		for line := range strings.Lines(string(b)) {
			if !strings.Contains(line, "restarting election") {
				continue
			}
			stamp, _, _ := strings.Cut(strings.TrimPrefix(line, "time="), " ")
			at, err := time.Parse(time.RFC3339Nano, stamp)
			if err != nil {
				return fmt.Errorf("read %s: %w", n.log.Name(), err)
			}
			tb.noise.splitVotes = append(tb.noise.splitVotes, at.Sub(tb.startTime).Seconds())
		}
	}
	slices.Sort(tb.noise.splitVotes)
	return nil
}

// allowance returns the delay, in seconds, that machine load and split votes may add to a
// notification that is pending during a span.
func (n *noise) allowance(span Span) float64 {
	var slowestProbe, splitVoteDelay float64
	for _, probe := range n.probes {
		if probe.To >= span.From && probe.From <= span.To {
			slowestProbe = max(slowestProbe, probe.To-probe.From)
		}
	}
	last := math.Inf(-1)
	for _, at := range n.splitVotes {
		if at < span.From || at > span.To {
			continue
		}
		if at-last > electionRound/2 { // both candidates log the same split
			splitVoteDelay += electionRound
		}
		last = at
	}
	return hops*slowestProbe + splitVoteDelay
}
