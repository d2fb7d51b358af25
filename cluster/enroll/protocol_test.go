package enroll

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	"tocsin/cluster/nodeauth"
)

// A man in the middle who does not know the token can respond without a proof, with the client's
// own proof, or with a valid proof from another connection. The client must reject all three.
func TestImpostorIsRejected(t *testing.T) {
	token := nodeauth.NewToken(time.Time{})
	key, otherKey := token.Key(), nodeauth.NewToken(time.Time{}).Key()
	credentialFor := func(k nodeauth.ProofKey) credential { return keyCredential(&k) }
	for name, c := range map[string]struct {
		respond func(e *conn) error
		want    error
	}{
		"valid proof":   {func(e *conn) error { return e.send(response{Node: "x"}, credentialFor(key)) }, nil},
		"no proof":      {func(e *conn) error { return e.send(response{Node: "x"}, credential{}) }, nodeauth.ErrWrongToken},
		"another token": {func(e *conn) error { return e.send(response{Node: "x"}, credentialFor(otherKey)) }, nodeauth.ErrWrongToken},
		"the client's proof": {func(e *conn) error {
			e.localSide = e.remoteSide
			return e.send(response{Node: "x"}, credentialFor(key))
		}, nodeauth.ErrWrongToken},
		"other connection": {func(e *conn) error { e.binding = []byte("x"); return e.send(response{Node: "x"}, credentialFor(key)) }, nodeauth.ErrWrongToken},
		"too many proofs": {func(e *conn) error {
			return e.send(response{Node: "x"}, credential{keys: slices.Repeat([]proofKey{{key: key}}, maxChallenges+1)})
		}, nodeauth.ErrWrongToken},
		"refusal": {func(e *conn) error { return e.send(response{Refused: "no"}, credential{}) }, errRefused},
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
		cred := keyCredential(&key)
		cred.token = token.ID.String()
		_, proven, err := clientConn.roundTrip(request{Kind: kindJoin}, cred)
		if err == nil {
			err = cred.check(proven, provedSome)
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
	trust, err := nodeauth.NewTrust(nodeauth.Options{})
	if err != nil {
		t.Fatal(err)
	}
	serverConfig, err := trust.ServerConfig(true)
	if err != nil {
		t.Fatal(err)
	}
	clientEnd, serverEnd := net.Pipe()
	t.Cleanup(func() { clientEnd.Close(); serverEnd.Close() })
	server := tls.Server(serverEnd, serverConfig)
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
