package amimport

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"tocsin/dispatcher/loop"
	"tocsin/fsm/model"
)

const (
	// pollInterval is the time between two polls of the peers. It grows by the same amount for each
	// MiB of copied data.
	pollInterval = time.Second
	// goneAfter is how long an Alertmanager may fail to respond before a member stops polling it.
	goneAfter = time.Minute
	// clockTolerance is how much the clocks of two nodes may differ when their times are compared.
	clockTolerance = time.Minute
	// maxPeers limits the number of addresses that are polled.
	maxPeers = 16
)

// PeerOptions tells [Importer.CopyFromPeers] how to reach the peers. All fields are required.
type PeerOptions struct {
	// Addresses returns the current IP:port of each configured peer, without this node's own.
	Addresses func() []string
	// APIURL returns the base URL of the HTTP API of the peer with the given address.
	APIURL func(address string) string
	// Transport sends the HTTP requests.
	Transport http.RoundTripper
	// PullState returns the gossip state of the peer with the given address.
	PullState func(ctx context.Context, address string) ([]byte, error)
	// IsTocsin reports whether a Tocsin node responds at the given address.
	IsTocsin func(ctx context.Context, address string) bool
	// Unclustered extends the copy to the silences of Tocsin peers without a cluster port. Such a peer
	// is the first pod of a StatefulSet that is being scaled up, and joins only after its restart.
	Unclustered bool
}

// CopyFromPeers imports the data of the configured peers that are Alertmanagers, and follows their
// changes. Until the cluster has a change, the change takes effect on this node alone. CopyFromPeers
// returns when ctx is canceled, or when this node is a member, no Alertmanager is left and the cluster
// has all the data.
//
// An Alertmanager cannot prove its identity, so the trust in it is limited. Call CopyFromPeers only on
// a node that has never been a member. The node looks for Alertmanagers only until it becomes a
// member, and discards their data if it joins a cluster that was running before the call.
func (im *Importer) CopyFromPeers(ctx context.Context, o PeerOptions) {
	started := im.opts.Now()
	copies := make(chan map[string][]byte)
	poller := &peerPoller{opts: o, ready: im.opts.Ready, log: im.opts.Logger}
	ctx, cancel := context.WithCancel(ctx)
	var polling sync.WaitGroup
	polling.Go(func() { poller.run(ctx, copies) })
	defer polling.Wait()
	defer cancel()

	var (
		incoming <-chan map[string][]byte = copies
		pending  map[string][]byte        // the latest copy, until the cluster has it
		ready    = im.opts.Ready          // nil once it is closed
		retry    <-chan time.Time
		logged   []skipped
		warned   time.Time
	)
	for incoming != nil || pending != nil {
		select {
		case <-ctx.Done():
			return
		case <-retry:
		case <-ready:
			ready = nil
			if v := im.opts.Machine.View().Config(); v != nil && v.Stamp < model.MillisOf(started.Add(-clockTolerance)) {
				if pending != nil {
					im.opts.Logger.Warn("Discarded the data copied from peers, because this node has joined an existing cluster")
				}
				im.publish(fromPeers, nil)
				return
			}
		case files, ok := <-incoming:
			if !ok {
				incoming = nil
				continue
			}
			pending = files
			cmds, skips, _ := im.commands(files) // importOnce reports the error
			if !slices.Equal(skips, logged) {
				im.logSkipped(skips)
				logged = skips
			}
			im.publish(fromPeers, inheritedFrom(cmds))
		}
		if ready != nil || pending == nil {
			continue
		}
		done, _, err := im.importOnce(ctx, pending)
		if err != nil {
			retry = time.After(retryInterval)
			if ctx.Err() == nil && time.Since(warned) >= warnInterval {
				im.opts.Logger.Warn("Failed to import the data copied from peers; retrying", "err", err)
				warned = time.Now()
			}
			continue
		}
		pending = nil
		im.publish(fromPeers, nil)
		if done.Silences+done.Notifications > 0 {
			im.opts.Logger.Info("Imported the data of Alertmanager peers", "silences", done.Silences, "notifications", done.Notifications)
		}
	}
}

// peerPoller finds the Alertmanagers among the peers, and copies their data.
type peerPoller struct {
	opts  PeerOptions
	ready <-chan struct{}
	log   *slog.Logger
	peers map[string]*peer // by address
	copy  peerCopy
}

// peer is what the poller knows about one address.
type peer struct {
	// lastSeen is when the peer last responded as a source of data, or zero.
	lastSeen time.Time
	// ignored is set once the peer has responded as something else.
	ignored bool
	// warned is when a failure was last logged.
	warned time.Time
}

// run sends the whole copy to out after each change. It closes out when this node is a member and
// no Alertmanager is left.
func (p *peerPoller) run(ctx context.Context, out chan<- map[string][]byte) {
	defer close(out)
	for p.poll(ctx) {
		files, size := p.copy.takeChanged()
		if files != nil {
			select {
			case out <- files:
			case <-ctx.Done():
				return
			}
		}
		if !loop.Sleep(ctx, pollInterval*time.Duration(1+size>>20)) {
			return
		}
	}
}

// poll reads from each peer that is or may be an Alertmanager. It reports whether to continue.
func (p *peerPoller) poll(ctx context.Context) (more bool) {
	select {
	case <-p.ready:
	default:
		more = true
	}
	isNew := more
	addresses := p.opts.Addresses()
	known := p.peers
	p.peers = make(map[string]*peer)
	var reading sync.WaitGroup
	for _, address := range addresses[:min(len(addresses), maxPeers)] {
		state := known[address]
		if state == nil {
			state = new(peer)
		}
		p.peers[address] = state
		if !state.ignored && (isNew || time.Since(state.lastSeen) < goneAfter) {
			more = true
			reading.Go(func() { p.read(ctx, address, state) })
		}
	}
	reading.Wait()
	for address, state := range known {
		if p.peers[address] == nil && time.Since(state.lastSeen) < goneAfter {
			p.peers[address], more = state, true // its name may resolve again
		}
	}
	return more
}

// read adds the data of one peer to the copy, unless it is an otherPeer.
func (p *peerPoller) read(ctx context.Context, address string, state *peer) {
	api := peerAPI{transport: p.opts.Transport, url: p.opts.APIURL(address), findUnclustered: p.opts.Unclustered}
	kind, err := api.identify(ctx, address)
	switch {
	case errors.Is(err, errAPIClosed):
		p.readWithoutAPI(ctx, address, state)
		return
	case kind == otherPeer:
		state.ignored = err == nil
		return
	case !state.lastSeen.IsZero():
	case kind == unclusteredPeer:
		p.log.Info("Copying silences from a peer that has no cluster port yet", "peer", address)
	default:
		p.log.Info("Copying silences and notification log from an Alertmanager peer", "peer", address)
	}
	state.lastSeen = time.Now()
	var stateErr error
	if kind == alertmanagerPeer {
		// The gossip state comes first, because its silences have fields that the API omits.
		stateErr = p.readGossipState(ctx, address)
	}
	silencesErr := api.silences(ctx, p.copy.addSilence)
	copied := stateErr == nil && silencesErr == nil
	if copied || ctx.Err() != nil || time.Since(state.warned) < warnInterval {
		return
	}
	state.warned = time.Now()
	if stateErr != nil {
		p.log.Warn("Failed to copy the notification log from an Alertmanager peer; notifications may be repeated",
			"peer", address, "err", stateErr)
	}
	if silencesErr != nil {
		p.log.Warn("Failed to copy silences from a peer", "peer", address, "err", silencesErr)
	}
}

// readWithoutAPI is like read, for a peer whose web port is closed to this node. Only an Alertmanager
// hands out its gossip state, and that has the silences too.
func (p *peerPoller) readWithoutAPI(ctx context.Context, address string, state *peer) {
	identifyCtx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	if p.opts.IsTocsin(identifyCtx, address) { // it would log an unencrypted request as a problem
		state.ignored = true
		return
	}
	switch err := p.readGossipState(ctx, address); {
	case err == nil:
		if state.lastSeen.IsZero() {
			p.log.Info("Copying silences and notification log from an Alertmanager peer", "peer", address)
		}
		state.lastSeen = time.Now()
	case ctx.Err() == nil && time.Since(state.warned) >= warnInterval:
		state.warned = time.Now()
		p.log.Warn("Failed to copy silences from a peer", "peer", address, "err", errors.Join(errAPIClosed, err))
	}
}

func (p *peerPoller) readGossipState(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	state, err := p.opts.PullState(ctx, address)
	if err != nil {
		return err
	}
	return p.copy.addGossipState(state)
}
