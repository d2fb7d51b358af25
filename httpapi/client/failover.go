package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"
)

// failover selects the node for each request.
type failover struct {
	nodes []*node
	// index is the position of the current node, which is the one that responded most recently.
	index atomic.Int32
}

// pingTimeout limits how long failover waits for one node before it tries the next.
const pingTimeout = time.Second

// errSingleAddress is returned if a call must go to one specific node, but the client has several
// addresses.
var errSingleAddress = errors.New("this command acts on one node, but several addresses were given\n" +
	"Hint: pass a single --address, which overrides TOCSIN_ADDRESS")

func (f *failover) current() *node { return f.nodes[f.index.Load()] }

// send sends r to the current node, or to the next one that responds. Only reads are retried on
// another node: the outcome of an interrupted write is unknown, and repeating it could create a
// second silence.
func (f *failover) send(ctx context.Context, r request) (*http.Response, error) {
	if len(f.nodes) == 1 || r.singleNode && strings.HasPrefix(f.nodes[0].displayAddress, socketScheme) {
		return f.nodes[0].send(ctx, r)
	}
	if r.singleNode {
		return nil, errSingleAddress
	}
	first := int(f.index.Load()) // a concurrent request may change f.index
	for range f.nodes {
		index, err := f.selectNode(ctx, first, r.method != http.MethodGet || r.consistent)
		if err != nil {
			return nil, err
		}
		resp, err := f.nodes[index].send(ctx, r)
		if err == nil || r.method != http.MethodGet || ctx.Err() != nil {
			return resp, err
		}
		first = index + 1
	}
	return nil, f.noNodeError(nil)
}

// selectNode pings the nodes in turn, starting at first, and switches to the first that
// responds. It returns its index. If preferQuorum is set, it keeps looking for a node that has a quorum, and falls back
// to the first that responded.
func (f *failover) selectNode(ctx context.Context, first int, preferQuorum bool) (int, error) {
	found := -1
	var errs []error
	for i := range f.nodes {
		index := (first + i) % len(f.nodes)
		quorum, err := f.nodes[index].ping(ctx)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if found < 0 || quorum {
			found = index
		}
		if quorum || !preferQuorum {
			break
		}
	}
	if found < 0 {
		return 0, f.noNodeError(errs)
	}
	f.index.Store(int32(found))
	return found, nil
}

// ping reports whether the node has a quorum. It fails if the node does not respond.
func (n *node) ping(ctx context.Context) (quorum bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	req, err := n.newRequest(ctx, request{method: http.MethodGet, path: []string{"-", "quorum"}})
	if err != nil {
		return false, err
	}
	resp, err := n.http.Do(req)
	if err != nil {
		return false, fmt.Errorf("%s (%w)", n.displayAddress, transportCause(err))
	}
	_ = resp.Body.Close()
	return resp.StatusCode == http.StatusOK, nil
}

// noNodeError returns the error to report when none of the nodes responded.
func (f *failover) noNodeError(errs []error) error {
	var tried []string
	for _, err := range errs {
		tried = append(tried, err.Error())
	}
	if len(tried) == 0 {
		for _, n := range f.nodes {
			tried = append(tried, n.displayAddress+" (connection lost)")
		}
	}
	return fmt.Errorf("no node responded; tried %s\nHint: start one of them, or select another node with --address or TOCSIN_ADDRESS",
		strings.Join(tried, ", "))
}
