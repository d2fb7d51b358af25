package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// errNotTLS means that an incoming connection started with neither TLS nor gossip.
var errNotTLS = errors.New("client does not use TLS")

// notTLSMessage is sent to plaintext clients. Such a client is typically a browser, a health probe,
// or a program that was given the wrong port.
const notTLSMessage = "This is Tocsin's cluster port. It requires TLS and the cluster key. " +
	"The API is on another port (9093 by default).\n"

// explainTLS writes notTLSMessage to c, as an HTTP response if the client sent HTTP.
func explainTLS(c net.Conn, prefix [5]byte) {
	text := notTLSMessage
	if looksLikeHTTP(prefix[:]) {
		text = fmt.Sprintf("HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n"+
			"Connection: close\r\nContent-Length: %d\r\n\r\n%s",
			len(notTLSMessage), notTLSMessage)
	}
	_ = c.SetDeadline(time.Now().Add(lingerTimeout))
	if _, err := io.WriteString(c, text); err != nil {
		return
	}
	Linger(c)
}

// looksLikeHTTP reports whether prefix is the start of an HTTP/1 request.
func looksLikeHTTP(prefix []byte) bool {
	for _, m := range []string{"GET ", "HEAD ", "POST ", "PUT ", "DELETE ", "OPTIONS ", "PATCH "} {
		if n := min(len(m), len(prefix)); bytes.Equal(prefix[:n], []byte(m[:n])) {
			return true
		}
	}
	return false
}
