package app_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	amcluster "github.com/prometheus/alertmanager/cluster"
	"github.com/prometheus/client_golang/prometheus"

	"tocsin/cmd/internal/app"
)

// fixedGossipState is a memberlist delegate whose application state never changes.
type fixedGossipState struct {
	memberlist.Delegate
	state []byte
}

func (fixedGossipState) NodeMeta(int) []byte             { return nil }
func (fixedGossipState) GetBroadcasts(_, _ int) [][]byte { return nil }
func (d fixedGossipState) LocalState(bool) []byte        { return d.state }

// The peer uses Alertmanager's own transport.
func TestPullStateWithClusterTLS(t *testing.T) {
	ours, want := writeOwnPKI(t), bytes.Repeat([]byte("state"), 100_000)
	n, err := openOnLoopback(t, func(s *app.Settings) { s.Cluster.TLSConfigFile = ours })
	if err != nil {
		t.Fatal(err)
	}
	for name, peer := range map[string]struct {
		tlsFile, label string
		isRefused      bool
	}{
		"same CA":          {tlsFile: ours},
		"with a label":     {tlsFile: ours, label: "eu"},
		"without TLS":      {},
		"label and no TLS": {label: "eu"},
		"another CA":       {tlsFile: writeOwnPKI(t), isRefused: true},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := memberlist.DefaultLANConfig()
			cfg.BindAddr, cfg.BindPort, cfg.Label = "127.0.0.1", 0, peer.label
			cfg.Delegate, cfg.LogOutput = fixedGossipState{state: want}, io.Discard
			if peer.tlsFile != "" {
				tlsConfig, err := amcluster.GetTLSTransportConfig(peer.tlsFile)
				if err != nil {
					t.Fatal(err)
				}
				cfg.Transport, err = amcluster.NewTLSTransport(t.Context(), slog.New(slog.DiscardHandler), prometheus.NewRegistry(), cfg.BindAddr, 0, tlsConfig)
				if err != nil {
					t.Fatal(err)
				}
			}
			list, err := memberlist.Create(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer list.Shutdown()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			got, err := n.PullState(ctx, list.LocalNode().Address(), peer.label)
			if (err != nil) != peer.isRefused || err == nil && !bytes.Equal(got, want) {
				t.Errorf("got %d of %d bytes and the error %v; want an error: %t", len(got), len(want), err, peer.isRefused)
			}
		})
	}
}
