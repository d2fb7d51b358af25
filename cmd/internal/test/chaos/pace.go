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

// pace is what held a run up without being what it tests.
type pace struct {
	// beats are how the machine kept up. Each is from when it was due until it was
	// done, and is what a notification needs at every step of its way: a request over
	// the wire and a synced write.
	beats []Span
	// splits are when those who had lost their leader began another vote, because both
	// had stood at the same moment. That is Raft's chance, once in a hundred elections.
	splits []float64
}

const (
	// round is how long another vote takes at most, in seconds: twice the election
	// timeout.
	round = 2
	// rest is how long after a beat the next is due, in seconds.
	rest = 0.1
	// steps are how many there are until a group is told: its alert comes to a node,
	// the claim to the leader and on to another node, and the message to the receiver.
	steps = 4
)

// beat goes on until the context ends.
func (w *World) beat(ctx context.Context) error {
	f, err := os.Create(filepath.Join(w.Nodes[0].Dir, "beat"))
	if err != nil {
		return err
	}
	defer f.Close()
	client := &http.Client{Timeout: postLimit, Transport: &http.Transport{DialContext: w.hosts[sourceHost].Dial}}
	defer client.CloseIdleConnections()
	for {
		due := w.Now() + rest
		if w.until(ctx, due) != nil {
			return nil
		}
		err := w.step(ctx, client, f)
		if ctx.Err() != nil {
			return nil // the run is over
		}
		if err != nil {
			return err
		}
		w.pace.beats = append(w.pace.beats, Span{due, w.Now()})
	}
}

// step is one beat.
func (w *World) step(ctx context.Context, client *http.Client, f *os.File) error {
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

// countSplits looks for votes that were split in the logs of the nodes without a fault.
func (w *World) countSplits() error {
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
			w.pace.splits = append(w.pace.splits, at.Sub(w.zero).Seconds())
		}
	}
	slices.Sort(w.pace.splits)
	return nil
}

// costs is how much later than on an idle machine, and with one vote, a group may be
// told that waits in a span of time, in seconds.
func (p *pace) costs(in Span) float64 {
	var most, votes float64
	for _, one := range p.beats {
		if one.To >= in.From && one.From <= in.To {
			most = max(most, one.To-one.From)
		}
	}
	last := math.Inf(-1)
	for _, at := range p.splits {
		if at < in.From || at > in.To {
			continue
		}
		if at-last > round/2 { // both log it
			votes += round
		}
		last = at
	}
	return steps*most + votes
}
