package cluster_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"io"
	"math/rand/v2"
	"net"
	"testing"
	"time"

	"tocsin/cluster/transport"
)

// noise generates random bytes, deterministically for a seed.
type noise struct{ rng *rand.Rand }

func newNoise(seed uint64) *noise { return &noise{rand.New(rand.NewPCG(seed, seed))} }

// bytes returns up to 1300 bytes. Every third result starts like a TLS record, a gossip message or
// a preamble.
func (n *noise) bytes(i int) []byte {
	b := make([]byte, 1+n.rng.IntN(1300))
	for j := range b {
		b[j] = byte(n.rng.Uint32())
	}
	for j, c := range [][]byte{{0x16, 3, 1}, {0xf4, 4}, {12, 1}, []byte("tcs\x00")}[i%4] {
		if i%3 == 0 && j < len(b) {
			b[j] = c
		}
	}
	return b
}

// enrollRequest returns a well-formed enrollment request with random contents.
func (n *noise) enrollRequest() []byte {
	kinds := []string{"join", "describe", "invite", "grant", "challenge", "x"}
	body, err := json.Marshal(map[string]any{"body": map[string]any{
		"kind": kinds[n.rng.IntN(len(kinds))], "node": "nX", "shares": [][]byte{n.bytes(1)}, "token": "c71d2fdfb23b",
		"proposal": map[string]any{"cluster": "x", "voters": []map[string]any{{"id": "nX", "address": "y"}}},
	}, "proofs": [][]byte{n.bytes(1)}})
	if err != nil {
		panic(err)
	}
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
}

// Random bytes on the cluster port neither disturb a member nor flood its log.
func TestRandomInputIsHarmless(t *testing.T) {
	inBubble(t, func(h *harness) {
		nodes := h.startThreeNodes()
		noise := newNoise(42)
		for i := range 400 {
			c, err := h.net.Host(ip(50)).Dial(context.Background(), ip(1)+":9094")
			if err != nil {
				h.Fatal(err)
			}
			_, _ = c.Write(noise.bytes(i))
			_ = c.Close()
		}
		time.Sleep(6 * time.Second)
		sendEnrollNoise(h, noise, 200)
		streams, packets, err := h.net.Host(ip(51)).Bind(9094)
		if err != nil {
			h.Fatal(err)
		}
		for i := range 1000 {
			_, _ = packets.WriteTo(noise.bytes(i), &net.UDPAddr{IP: net.ParseIP(ip(1)), Port: 9094})
		}
		_, _ = streams.Close(), packets.Close()
		for _, n := range nodes {
			n.putSilence("after" + string(n.ID()))
			if s := n.Status(); s.Cluster.Quorum.Reachable != 3 {
				h.Errorf("node %d sees %d of 3 voters", n.num, s.Cluster.Quorum.Reachable)
			}
		}
		if lines := linesContaining(h.log(1), "level=WARN", ip(50)); len(lines) > 4 {
			h.Errorf("the log was flooded with %d lines: %q ...", len(lines), lines[:4])
		}
		if lines := linesContaining(h.log(1), "level=WARN", ip(51)); len(lines) > 4 {
			h.Errorf("the log was flooded with %d lines: %q ...", len(lines), lines[:4])
		}
		stopAll(nodes...)
	})
}

// sendEnrollNoise sends noise on the enrollment protocol, which needs no certificate.
func sendEnrollNoise(h *harness, noise *noise, times int) {
	d := transport.Dialer{Dial: h.net.Host(ip(50)).Dial, TLS: func(string) (*tls.Config, error) {
		return &tls.Config{InsecureSkipVerify: true}, nil
	}}
	for i := range times {
		c, err := d.Connect(context.Background(), ip(1)+":9094", transport.ProtocolEnroll)
		if err != nil {
			time.Sleep(time.Second) // connections from one address are limited
			continue
		}
		body := noise.bytes(i)
		if i%2 == 0 {
			body = append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)
		}
		if i%4 == 0 {
			body = noise.enrollRequest()
		}
		_, _ = c.Write(body)
		if i%3 == 0 {
			_ = c.SetReadDeadline(time.Now().Add(time.Second))
			_, _ = io.Copy(io.Discard, io.LimitReader(c, 1<<16))
		}
		_ = c.Close()
	}
}
