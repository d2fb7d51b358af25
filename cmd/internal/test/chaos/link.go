//go:build linux

package chaos

import (
	"encoding/binary"
	"time"
)

// Link describes one direction between two hosts. The zero value has no faults.
type Link struct {
	// Cut drops everything.
	Cut bool
	// Block drops these kinds of traffic.
	Block Class
	// Loss is the fraction of packets that are dropped, from 0 to 1.
	Loss float64
	// Delay is added to each packet.
	Delay time.Duration
}

// Class is a set of kinds of traffic.
type Class uint8

// The kinds of traffic that a Link can block.
const (
	// UDP is every datagram.
	UDP Class = 1 << iota
	// ClusterTCP is TCP traffic on the cluster port.
	ClusterTCP
	// Web is the HTTP API of the nodes.
	Web
)

// The ports of a node.
const (
	webPort  = 9093
	nodePort = 9094
)

// classify returns the class of an IPv4 Ethernet frame.
func classify(frame []byte) Class {
	const header = 14
	if len(frame) < header+20 {
		return 0
	}
	ip := frame[header:]
	ipHeaderLen := int(ip[0]&15) * 4
	if len(ip) < ipHeaderLen+4 {
		return 0
	}
	var c Class
	from, to := binary.BigEndian.Uint16(ip[ipHeaderLen:]), binary.BigEndian.Uint16(ip[ipHeaderLen+2:])
	switch ip[9] {
	case 17:
		c |= UDP
	case 6:
		if from == nodePort || to == nodePort {
			c |= ClusterTCP
		}
		if from == webPort || to == webPort {
			c |= Web
		}
	}
	return c
}

// isSYN reports whether an IPv4 frame opens a TCP connection.
func isSYN(frame []byte) bool {
	const (
		header  = 14
		flagsAt = 13
		syn     = 2
		ack     = 16
	)
	if len(frame) < header+20 || frame[header+9] != 6 {
		return false
	}
	tcp := header + int(frame[header]&15)*4
	return len(frame) > tcp+flagsAt && frame[tcp+flagsAt]&(syn|ack) == syn
}
