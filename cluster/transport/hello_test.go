package transport_test

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"tocsin/cluster/transport"
)

// A stopping node must not wait for a peer that accepts connections but sends no hello.
func TestHelloEndsWithItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		port := transport.NewPort(transport.PortOptions{
			Self: func() transport.Hello { return transport.Hello{Node: "a"} },
			Dialer: transport.Dialer{Dial: func(context.Context, string) (net.Conn, error) {
				clientEnd, serverEnd := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, serverEnd) }()
				return clientEnd, nil
			}},
		})
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Second, cancel)
		began := time.Now()
		_, err := port.Dial(ctx, "", "10.0.0.2:9094", transport.ProtocolRPC)
		if took := time.Since(began); !errors.Is(err, context.Canceled) || took != time.Second {
			t.Errorf("Dial() = %v after %s, want %v after 1s", err, took, context.Canceled)
		}
	})
}
