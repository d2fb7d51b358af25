package transport

import (
	"errors"
	"fmt"
	"net"
)

const (
	// bindAttempts is how many times Listen tries to find a port that is free for both TCP and UDP.
	bindAttempts = 10
	// packetBufferBytes is the requested size of the UDP receive buffer. Most systems grant less.
	packetBufferBytes = 2 << 20
)

// Listen binds TCP and UDP to the same host:port. Port 0 selects any free port.
func Listen(address string) (net.Listener, net.PacketConn, error) {
	_, port, err := net.SplitHostPort(address)
	tries := 1
	if port == "0" {
		tries = bindAttempts
	}
	for range tries {
		var l net.Listener
		if l, err = net.Listen("tcp", address); err != nil {
			break
		}
		tcpAddr := l.Addr().(*net.TCPAddr)
		var packets *net.UDPConn
		if packets, err = net.ListenUDP("udp", &net.UDPAddr{IP: tcpAddr.IP, Port: tcpAddr.Port, Zone: tcpAddr.Zone}); err == nil {
			_ = packets.SetReadBuffer(packetBufferBytes)
			return l, packets, nil
		}
		err = errors.Join(err, l.Close())
	}
	return nil, nil, fmt.Errorf("listen for other nodes: %w", err)
}
