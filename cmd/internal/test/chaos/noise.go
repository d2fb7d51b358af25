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
	// probes measure machine load, each from when it was due until it finished. A probe does what a
	// notification needs at each hop: a request through the switch and a synced write.
	probes []Span
	// splits are the times at which an election was restarted after a split vote. Raft's random
	// timeouts cause that in about one election in a hundred.
	splits []float64
}

const (
	// electionRound is the maximum duration of another election, in seconds: twice the election
	// timeout.
	electionRound = 2
	// probeInterval is the pause between probes, in seconds.
	probeInterval = 0.1
	// hops is the length of a notification's path: the alert to a node, the claim to the leader and
	// on to another node, and the webhook to the receiver.
	hops = 4
)

// runProbes measures machine load until ctx is done.
func (w *Testbed) runProbes(ctx context.Context) error {
	f, err := os.Create(filepath.Join(w.Nodes[0].Dir, "beat"))
	if err != nil {
		return err
	}
	defer f.Close()
	client := &http.Client{Timeout: postTimeout, Transport: &http.Transport{DialContext: w.hosts[sourceHost].Dial}}
	defer client.CloseIdleConnections()
	for {
		due := w.Now() + probeInterval
		if w.sleepUntil(ctx, due) != nil {
			return nil
		}
		err := w.probe(ctx, client, f)
		if ctx.Err() != nil {
			return nil // the run is over
		}
		if err != nil {
			return err
		}
		w.noise.probes = append(w.noise.probes, Span{due, w.Now()})
	}
}

// probe sends one request and syncs one write.
func (w *Testbed) probe(ctx context.Context, client *http.Client, f *os.File) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, w.control.target()[1], nil)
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

// countSplits finds split votes in the logs of the nodes other than the victim.
func (w *Testbed) countSplits() error {
	for _, n := range w.Others(w.Victim) {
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
			w.noise.splits = append(w.noise.splits, at.Sub(w.zero).Seconds())
		}
	}
	slices.Sort(w.noise.splits)
	return nil
}

// allowance returns the delay, in seconds, that machine load and split votes may add to a
// notification that is pending during a span.
func (p *noise) allowance(in Span) float64 {
	var most, votes float64
	for _, one := range p.probes {
		if one.To >= in.From && one.From <= in.To {
			most = max(most, one.To-one.From)
		}
	}
	last := math.Inf(-1)
	for _, at := range p.splits {
		if at < in.From || at > in.To {
			continue
		}
		if at-last > electionRound/2 { // both candidates log the same split
			votes += electionRound
		}
		last = at
	}
	return hops*most + votes
}
