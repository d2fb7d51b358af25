package amimport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/silence/silencepb"
	"google.golang.org/protobuf/types/known/timestamppb"
)

const (
	// identifyTimeout limits finding out whether a peer is an Alertmanager. It is short, because a
	// peer that is down delays the next poll of the others.
	identifyTimeout = 2 * time.Second
	// readTimeout limits one download from a peer.
	readTimeout = 10 * time.Second
)

// Limits on responses. The status includes the peer's configuration.
const (
	maxStatusBytes   = 8 << 20
	maxSilencesBytes = 32 << 20
	maxSilenceBytes  = 1 << 20
	maxMetricsBytes  = 32 << 20
)

// errAPIClosed means that a peer's web port has refused a request.
var errAPIClosed = errors.New("the web port requires TLS or a password")

// peerAPI is a client for the HTTP API of a peer. It sends only GET requests, and follows no redirects.
type peerAPI struct {
	transport http.RoundTripper
	// url appears in errors, so any credentials for basic authentication are in user.
	url  string
	user *url.Userinfo
	// findUnclustered is PeerOptions.Unclustered.
	findUnclustered bool
}

// peerKind is what responds at a peer's address.
type peerKind int

const (
	// otherPeer has no data to copy.
	otherPeer peerKind = iota
	// alertmanagerPeer is an Alertmanager that gossips on the port of the peer's address.
	alertmanagerPeer
	// unclusteredPeer is a Tocsin node without a cluster port.
	unclusteredPeer
)

// identify returns the kind of the peer with the given address, or an error if that is still unknown.
func (a peerAPI) identify(ctx context.Context, address string) (peerKind, error) {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	// Tocsin serves the same API as Alertmanager, but only Tocsin has this path.
	resp, err := a.get(ctx, "/-/quorum")
	if err != nil {
		return otherPeer, err
	}
	resp.Body.Close()
	// A port that requires TLS responds to plain HTTP with 400.
	if slices.Contains([]int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden}, resp.StatusCode) {
		return otherPeer, errAPIClosed
	}
	isTocsin := resp.StatusCode != http.StatusNotFound
	if isTocsin && !a.findUnclustered {
		return otherPeer, nil
	}
	var status struct {
		Cluster struct {
			Name, Status string
			Peers        [maxPeers]struct{ Name, Address string }
		}
	}
	err = a.decode(ctx, "/api/v2/status", maxStatusBytes, func(d *json.Decoder) error { return d.Decode(&status) })
	switch {
	case err != nil:
		return otherPeer, err
	case isTocsin && status.Cluster.Status == "disabled":
		return unclusteredPeer, nil
	case isTocsin:
		return otherPeer, nil
	}
	// The peer's machine may also run an Alertmanager of another cluster.
	for _, p := range status.Cluster.Peers {
		if p.Name == status.Cluster.Name && portOf(p.Address) == portOf(address) {
			return alertmanagerPeer, nil
		}
	}
	return otherPeer, nil
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

// silences passes each of the peer's silences to add, including the expired ones.
func (a peerAPI) silences(ctx context.Context, add func(*silencepb.MeshSilence) error) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	return a.decode(ctx, "/api/v2/silences", maxSilencesBytes, func(d *json.Decoder) error {
		if _, err := d.Token(); err != nil { // the opening bracket
			return err
		}
		for d.More() {
			var text json.RawMessage
			if err := d.Decode(&text); err != nil {
				return err
			}
			if len(text) > maxSilenceBytes {
				return fmt.Errorf("a silence has more than %d bytes", maxSilenceBytes)
			}
			var s apiSilence
			if err := json.Unmarshal(text, &s); err != nil {
				return err
			}
			if err := add(s.record()); err != nil {
				return err
			}
		}
		_, err := d.Token() // the closing bracket, unless the response is truncated
		return err
	})
}

// decode requests path, and passes a decoder for at most maxBytes of the response to read.
func (a peerAPI) decode(ctx context.Context, path string, maxBytes int64, read func(*json.Decoder) error) error {
	return a.download(ctx, path, maxBytes, func(body io.Reader) error { return read(json.NewDecoder(body)) })
}

// download requests path, and passes at most maxBytes of the response to read.
func (a peerAPI) download(ctx context.Context, path string, maxBytes int64, read func(io.Reader) error) error {
	resp, err := a.get(ctx, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s%s: unexpected status %d", a.url, path, resp.StatusCode)
	}
	if err := read(io.LimitReader(resp.Body, maxBytes)); err != nil {
		return fmt.Errorf("read up to %d MiB from %s%s: %w", maxBytes>>20, a.url, path, err)
	}
	return nil
}

func (a peerAPI) get(ctx context.Context, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+path, nil)
	if err != nil {
		return nil, err
	}
	if a.user != nil {
		password, _ := a.user.Password()
		req.SetBasicAuth(a.user.Username(), password)
	}
	return a.transport.RoundTrip(req)
}

// apiSilence is a silence in a response of API v2.
type apiSilence struct {
	ID, CreatedBy, Comment      string
	StartsAt, EndsAt, UpdatedAt time.Time
	Annotations                 map[string]string
	Matchers                    []apiMatcher
	// MatcherSets replaces Matchers if a Tocsin node's silence has several sets.
	MatcherSets [][]apiMatcher
}

type apiMatcher struct {
	Name, Value string
	IsRegex     bool
	IsEqual     *bool // absent before Alertmanager 0.22
}

// record converts s to a record of Alertmanager's silences file.
func (s *apiSilence) record() *silencepb.MeshSilence {
	out := &silencepb.Silence{
		Id: s.ID, CreatedBy: s.CreatedBy, Comment: s.Comment, Annotations: s.Annotations,
		StartsAt: timestamppb.New(s.StartsAt), EndsAt: timestamppb.New(s.EndsAt), UpdatedAt: timestamppb.New(s.UpdatedAt),
		Matchers: matcherRecords(s.Matchers),
	}
	for _, set := range s.MatcherSets {
		out.MatcherSets = append(out.MatcherSets, &silencepb.MatcherSet{Matchers: matcherRecords(set)})
	}
	return &silencepb.MeshSilence{Silence: out}
}

func matcherRecords(matchers []apiMatcher) (out []*silencepb.Matcher) {
	for _, m := range matchers {
		matcher := &silencepb.Matcher{Type: silencepb.Matcher_EQUAL, Name: m.Name, Pattern: m.Value}
		switch negated := m.IsEqual != nil && !*m.IsEqual; {
		case negated && m.IsRegex:
			matcher.Type = silencepb.Matcher_NOT_REGEXP
		case negated:
			matcher.Type = silencepb.Matcher_NOT_EQUAL
		case m.IsRegex:
			matcher.Type = silencepb.Matcher_REGEXP
		}
		out = append(out, matcher)
	}
	return out
}
