package transport_test

import (
	"context"
	"crypto/tls"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/clustertest"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/transport"
)

// A stopping node must not wait for a peer that accepts connections but sends no hello.
func TestHelloEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		trust, err := nodeauth.NewTrust(nodeauth.Options{})
		if err != nil {
			t.Fatal(err)
		}
		if err := trust.Adopt(nodeauth.Credentials{Cluster: "c", Ring: nodeauth.NewRing()}); err != nil {
			t.Fatal(err)
		}
		n := clustertest.New(1)
		m := transport.NewMux(transport.MuxOptions{
			Listener: listen(t, n), TLS: func(string) (*tls.Config, error) { return trust.ServerConfig(false) },
		})
		_ = m.Protocol(transport.ProtocolRPC) // nothing accepts its connections
		defer start(t, m)()
		port := transport.NewPort(transport.PortOptions{
			Self: func() transport.Hello { return transport.Hello{Node: "a"} }, Trust: trust,
			Dialer: transport.Dialer{Dial: n.Host("10.0.0.2").Dial, TLS: func(string) (*tls.Config, error) { return trust.ClientConfig(false) }},
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		began := time.Now()
		_, err = port.Dial(ctx, "", address, transport.ProtocolRPC)
		if took := time.Since(began); !errors.Is(err, context.Canceled) || took != time.Second {
			t.Errorf("Dial() = %v after %s, want %v after 1s", err, took, context.Canceled)
		}
	})
}
