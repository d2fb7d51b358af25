package gossip

import (
	"bufio"
	"bytes"
	"compress/lzw"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"syscall"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Message types of memberlist's stream protocol.
const (
	pushPullMessage   = 6
	compressedMessage = 9
)

// maxPulledBytes limits a pulled message, both before and after decompression. It is a little above
// the largest state that memberlist accepts.
const maxPulledBytes = 24 << 20

// pushPullHeader starts a state exchange. It is followed by the nodes and then the application's
// state.
type pushPullHeader struct {
	Nodes, UserStateLen int
	Join                bool
}

// tlsStreamHeader opens a stream to an Alertmanager with --cluster.tls-config. It is a length in
// little-endian order, and a clusterpb.MemberlistMessage of the kind STREAM with the version v0.1.0.
const tlsStreamHeader = "\x08\x00\x00\x00" + "\x0a\x06v0.1.0"

// ErrNoTLS means that a peer has ended a TLS handshake in a way that a TLS server would not.
var ErrNoTLS = errors.New("the cluster port does not use TLS")

// PullStateOverTLS is like PullState, for an Alertmanager with --cluster.tls-config. cfg must name the
// server.
func PullStateOverTLS(ctx context.Context, raw net.Conn, cfg *tls.Config, label string) ([]byte, error) {
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { _ = raw.Close() })()
	conn := tls.Client(raw, cfg)
	switch err := conn.Handshake(); {
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET), errors.As(err, new(tls.RecordHeaderError)):
		return nil, fmt.Errorf("%w: %w", ErrNoTLS, err)
	case err != nil:
		return nil, fmt.Errorf("TLS handshake on the cluster port: %w", err)
	}
	// The header needs its own TLS record, because Alertmanager discards the rest of that record.
	if _, err := io.WriteString(conn, tlsStreamHeader); err != nil {
		return nil, fmt.Errorf("request the gossip state: %w", err)
	}
	return PullState(ctx, conn, label)
}

// PullState returns the application state of the unencrypted memberlist node at the other end of
// conn, such as an Alertmanager. The label is that of the node's cluster. PullState closes conn, at
// the latest when ctx is done.
//
// The request is a state exchange that offers no nodes and no state, so the other cluster does not
// change. PullState decodes the response itself, because memberlist decompresses without a limit.
func PullState(ctx context.Context, conn net.Conn, label string) ([]byte, error) {
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := bytes.NewBuffer([]byte{pushPullMessage})
	if err := codec.NewEncoder(request, new(codec.MsgpackHandle)).Encode(pushPullHeader{}); err != nil {
		return nil, fmt.Errorf("encode the gossip request: %w", err)
	}
	err := memberlist.AddLabelHeaderToStream(conn, label)
	if err == nil {
		_, err = request.WriteTo(conn)
	}
	if err != nil {
		return nil, fmt.Errorf("request the gossip state: %w", err)
	}
	state, err := readState(conn, true)
	if err != nil {
		return nil, fmt.Errorf("read the gossip state: %w", err)
	}
	return state, nil
}

// readState decodes the response to a state exchange.
func readState(r io.Reader, mayBeCompressed bool) ([]byte, error) {
	in := bufio.NewReader(io.LimitReader(r, maxPulledBytes))
	kind, err := in.ReadByte()
	if err != nil {
		return nil, err
	}
	decoder := codec.NewDecoder(in, new(codec.MsgpackHandle))
	if kind == compressedMessage && mayBeCompressed {
		var compressed struct{ Buf []byte }
		if err := decoder.Decode(&compressed); err != nil {
			return nil, err
		}
		return readState(lzw.NewReader(bytes.NewReader(compressed.Buf), lzw.LSB, 8), false)
	}
	if kind != pushPullMessage {
		return nil, fmt.Errorf("unexpected message type %d", kind)
	}
	var header pushPullHeader
	if err := decoder.Decode(&header); err != nil {
		return nil, err
	}
	if header.UserStateLen < 0 || header.UserStateLen > maxPulledBytes {
		return nil, errors.New("the state is too large")
	}
	for range header.Nodes {
		if err := decoder.Decode(new(struct{})); err != nil {
			return nil, err
		}
	}
	state := make([]byte, header.UserStateLen)
	_, err = io.ReadFull(in, state)
	return state, err
}
