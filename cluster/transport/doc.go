// Package transport carries traffic between nodes over a single port. It knows neither Raft nor
// the meaning of the messages.
//
// It has three layers: Mux and Dialer select a protocol, Port decides who may connect, and Client
// and Server exchange requests over HTTP/2.
//
// # Multiplexing
//
// A connection names its protocol through ALPN. Gossip streams are encrypted by memberlist instead of
// TLS, and are recognized by their first byte. The Mux loads the TLS configuration
// for every handshake, so certificates can be replaced without a restart. UDP is used only by
// gossip.
//
// Connections that have not named a protocol are limited in time and in number (see ConnLimit).
// Closing the Mux closes every connection that it accepted.
//
// # Admission
//
// Every connection of a Port starts with an exchange of Hello messages. Raft's own messages do not
// name their cluster, so this exchange is where unwanted nodes are refused: those of another
// cluster, and removed ones. The peer needs the cluster key or the operator's certificate (see
// package nodeauth). If a node is removed later, its connections are closed.
//
// # Requests
//
// A Client keeps one connection per peer. Every call ends in
// a response, in ErrNotSent (the peer cannot have received the request) or in ErrNoResponse (it
// may have). Callers rely on this distinction to decide whether a retry is safe.
package transport
