package amimport

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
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
)

var errNotAlertmanager = errors.New("the peer is not an Alertmanager")

// peerAPI is a client for the HTTP API of a peer. It follows no redirects.
type peerAPI struct {
	transport http.RoundTripper
	url       string
}

// identify returns nil if the API belongs to an Alertmanager that gossips on the port of the given
// address. It returns errNotAlertmanager if the API belongs to something else, and another error if
// that is still unknown.
func (a peerAPI) identify(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	// Tocsin serves the same API as Alertmanager, but only Tocsin has this path.
	resp, err := a.get(ctx, "/-/quorum")
	if err != nil {
		return err
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusNotFound {
		return errNotAlertmanager
	}
	var status struct {
		Cluster struct {
			Name  string
			Peers [maxPeers]struct{ Name, Address string }
		}
	}
	err = a.decode(ctx, "/api/v2/status", maxStatusBytes, func(d *json.Decoder) error { return d.Decode(&status) })
	if err != nil {
		return err
	}
	// The peer's machine may also run an Alertmanager of another cluster.
	for _, p := range status.Cluster.Peers {
		if p.Name == status.Cluster.Name && portOf(p.Address) == portOf(address) {
			return nil
		}
	}
	return errNotAlertmanager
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
	resp, err := a.get(ctx, path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s%s: unexpected status %d", a.url, path, resp.StatusCode)
	}
	if err := read(json.NewDecoder(io.LimitReader(resp.Body, maxBytes))); err != nil {
		return fmt.Errorf("read up to %d MiB from %s%s: %w", maxBytes>>20, a.url, path, err)
	}
	return nil
}

func (a peerAPI) get(ctx context.Context, path string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.url+path, nil)
	if err != nil {
		return nil, err
	}
	return a.transport.RoundTrip(req)
}

// apiSilence is a silence in a response of API v2.
type apiSilence struct {
	ID, CreatedBy, Comment      string
	StartsAt, EndsAt, UpdatedAt time.Time
	Annotations                 map[string]string
	Matchers                    []struct {
		Name, Value string
		IsRegex     bool
		IsEqual     *bool // absent before Alertmanager 0.22
	}
}

// record converts s to a record of Alertmanager's silences file.
func (s *apiSilence) record() *silencepb.MeshSilence {
	out := &silencepb.Silence{
		Id: s.ID, CreatedBy: s.CreatedBy, Comment: s.Comment, Annotations: s.Annotations,
		StartsAt: timestamppb.New(s.StartsAt), EndsAt: timestamppb.New(s.EndsAt), UpdatedAt: timestamppb.New(s.UpdatedAt),
	}
	for _, m := range s.Matchers {
		matcher := &silencepb.Matcher{Type: silencepb.Matcher_EQUAL, Name: m.Name, Pattern: m.Value}
		switch negated := m.IsEqual != nil && !*m.IsEqual; {
		case negated && m.IsRegex:
			matcher.Type = silencepb.Matcher_NOT_REGEXP
		case negated:
			matcher.Type = silencepb.Matcher_NOT_EQUAL
		case m.IsRegex:
			matcher.Type = silencepb.Matcher_REGEXP
		}
		out.Matchers = append(out.Matchers, matcher)
	}
	return &silencepb.MeshSilence{Silence: out}
}
