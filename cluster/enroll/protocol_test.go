package enroll

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"time"

	"tocsin/cluster/pki"
)

// A man in the middle who does not know the token can respond without a proof, with the client's
// own proof, or with a valid proof from another connection. The client must reject all three.
func TestImpostorIsRejected(t *testing.T) {
	token := pki.NewToken(pki.Fingerprint{}, time.Time{})
	key, otherKey := token.Key(), pki.NewToken(pki.Fingerprint{}, time.Time{}).Key()
	credentialFor := func(k pki.TokenKey) credential { return credential{key: &k} }
	for name, c := range map[string]struct {
		respond func(e *conn) error
		want    error
	}{
		"valid proof":   {func(e *conn) error { return e.send(response{Node: "x"}, credentialFor(key)) }, nil},
		"no proof":      {func(e *conn) error { return e.send(response{Node: "x"}, credential{}) }, pki.ErrWrongToken},
		"another token": {func(e *conn) error { return e.send(response{Node: "x"}, credentialFor(otherKey)) }, pki.ErrWrongToken},
		"the client's proof": {func(e *conn) error {
			e.localSide = e.remoteSide
			return e.send(response{Node: "x"}, credentialFor(key))
		}, pki.ErrWrongToken},
		"other connection": {func(e *conn) error { e.binding = []byte("x"); return e.send(response{Node: "x"}, credentialFor(key)) }, pki.ErrWrongToken},
		"refusal":          {func(e *conn) error { return e.send(response{Refused: "no"}, credential{}) }, errRefused},
	} {
		clientConn, server := connPair(t)
		done := make(chan error, 1)
		go func() {
			var req request
			if _, err := server.receive(&req); err != nil {
				done <- err
				return
			}
			done <- c.respond(server)
		}()
		cred := credential{token: &token, key: &key}
		_, proven, err := clientConn.roundTrip(request{Kind: kindJoin}, cred)
		if err == nil {
			err = cred.checkPeer(proven)
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got error %v, want %v", name, err, c.want)
		}
		if err := <-done; err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// connPair returns both ends of a connection.
func connPair(t *testing.T) (clientConn, serverConn *conn) {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	c, err := pki.NewProvisional("x", key, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	clientEnd, serverEnd := net.Pipe()
	t.Cleanup(func() { clientEnd.Close(); serverEnd.Close() })
	server := tls.Server(serverEnd, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{c.Raw}, PrivateKey: key}}, SessionTicketsDisabled: true})
	client := tls.Client(clientEnd, &tls.Config{InsecureSkipVerify: true})
	done := make(chan error, 1)
	go func() { done <- server.HandshakeContext(t.Context()) }()
	if err := errors.Join(client.HandshakeContext(t.Context()), <-done); err != nil {
		t.Fatal(err)
	}
	if clientConn, err = newConn(client, true); err != nil {
		t.Fatal(err)
	}
	if serverConn, err = newConn(server, false); err != nil {
		t.Fatal(err)
	}
	return clientConn, serverConn
}
