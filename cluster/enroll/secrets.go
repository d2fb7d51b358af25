package enroll

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"

	"tocsin/cluster/nodeauth"
)

// Secrets may be as weak as a mail password, so nodes compare them with nodeauth.Pace, which allows no
// offline guessing. The server sends a challenge that names the places of its secrets in the
// configuration. The client answers with the values that it has in the same places, so it passes even
// if it has further secrets. Each side can test one guess per challenge; see guessLimit.

// Secrets describes the secrets of a node's configuration. It is shared and immutable.
type Secrets struct {
	// Own holds the secrets that this node proves to others.
	Own SecretSet
	// Accepted lists the non-empty sets of which an applicant must have one.
	Accepted []SecretSet
	// Needed is set if the cluster holds any secret, even if only in a team's file or an old version.
	// If Accepted is empty then, an applicant needs a token.
	Needed bool
	// NeverRead is set if the only secrets are in files, and this process has never been able to read one.
	NeverRead bool
	// File is a digest of the main file from which Own was taken. It is as secret as that file.
	File string
	// ClosedAPI is set if anonymous requests may do less than by default.
	ClosedAPI bool
}

// SecretSet maps the place of each secret in a configuration to its value.
type SecretSet map[string]string

// password combines the secrets into one string, which does not depend on their places.
func (s SecretSet) password() string {
	return strings.Join(slices.Compact(slices.Sorted(maps.Values(s))), "\x00")
}

// placeID identifies a place on one connection.
func placeID(place string, binding []byte) uint32 {
	sum := sha256.Sum256(append([]byte(place), binding...))
	return binary.BigEndian.Uint32(sum[:])
}

// maxPlaces limits the places in a challenge, so that two challenges fit in a message. With more
// secrets than that, an applicant must have exactly the same ones.
const maxPlaces = 2048

// places returns the sorted IDs of the places in s.
func (s SecretSet) places(binding []byte) (ids []uint32) {
	if len(s) > maxPlaces {
		return nil
	}
	for place := range s {
		ids = append(ids, placeID(place, binding))
	}
	slices.Sort(ids)
	return ids
}

// at returns the secrets in the given places. If a place is missing, as it is after a receiver was
// renamed, it returns all secrets.
func (s SecretSet) at(ids []uint32, binding []byte) SecretSet {
	subset := maps.Clone(s)
	maps.DeleteFunc(subset, func(place, _ string) bool {
		_, found := slices.BinarySearch(ids, placeID(place, binding))
		return !found
	})
	if len(subset) == 0 || len(subset) < len(ids) {
		return s
	}
	return subset
}

// challenge asks a client to prove that it has one set of secrets.
type challenge struct {
	Places []uint32 `json:"places,omitempty"`
	Share  []byte   `json:"share"`
	// CoversFile adds Secrets.File to the password.
	CoversFile bool `json:"covers_file,omitempty"`
}

// password returns the password for c, given the secrets in its places and Secrets.File.
func (c challenge) password(set SecretSet, file string) string {
	if c.CoversFile {
		return set.password() + "\x00" + file
	}
	return set.password()
}

// fileProof says whether a client's proof may cover its main file. During the open period, that takes
// the place of a listed address.
type fileProof string

const (
	// withoutFile is for requests other than a join. Members and their replacements may have different
	// files, and must not use up their guesses on that.
	withoutFile  fileProof = ""
	fileOffered  fileProof = "offered"
	fileDemanded fileProof = "demanded"
)

// maxChallenges is the number of sets that a server may accept: those of the active version, and of
// its files.
const maxChallenges = 2

// requestChallenges asks the server for its challenges, and returns a credential that answers them.
// The credential has no keys if the server declines, or after too many failed attempts.
func (cl *Client) requestChallenges(ec *conn, secrets Secrets, file fileProof) (credential, error) {
	own := secrets.Own
	cred := credential{needsProof: len(own) > 0 || file == fileDemanded}
	if !cl.m.guesses.isAvailable(ec.RemoteAddr()) {
		return cred, nil
	}
	req := cl.newRequest(kindChallenge)
	req.File = file
	resp, _, err := ec.roundTrip(req, credential{})
	if err != nil || len(resp.Challenges) == 0 || len(resp.Challenges) > maxChallenges {
		return cred, err
	}
	// This node's next message lets the server test its guesses, even if the server never responds.
	refund, ok := cl.m.guesses.take(ec.RemoteAddr())
	if !ok {
		return cred, nil
	}
	cred.needsProof, cred.refund = true, sync.OnceFunc(refund)
	for _, c := range resp.Challenges {
		c.CoversFile = c.CoversFile || file == fileDemanded
		set := own.at(c.Places, ec.binding)
		pace := nodeauth.NewPace(c.password(set, secrets.File), ec.binding)
		key, err := pace.Agree(nodeauth.SideClient, c.Share)
		if err != nil {
			return credential{}, err
		}
		cred.shares = append(cred.shares, pace.Share())
		cred.keys = append(cred.keys, proofKey{key: key, partial: set.password() != own.password()})
	}
	return cred, nil
}

// sendChallenges serves kindChallenge, and returns this node's side of each exchange. It sends no
// challenge to an applicant that secrets would not admit.
func (srv *Server) sendChallenges(ctx context.Context, app applicant) (paces []*nodeauth.Pace, err error) {
	var resp response
	secrets, known := srv.m.secrets()
	sets, file := secrets.Accepted, app.request.File
	app.conn.coversFile = file == fileDemanded || file == fileOffered && srv.needsSameFile(ctx, app.request)
	if app.conn.coversFile && known && !secrets.Needed {
		sets = []SecretSet{nil}
	}
	if len(sets) > 0 && srv.m.guesses.isAvailable(app.conn.RemoteAddr()) {
		var refused *refusal
		if err := srv.checkAddress(ctx, app); err == nil {
			resp.Challenges, paces = newChallenges(sets, secrets.File, app.conn)
		} else if errors.As(err, &refused) {
			app.conn.addressRefused = refused.reason != reasonTokenRequired
		}
	}
	return paces, app.conn.send(resp, credential{})
}

// newChallenges returns a challenge for each set, and this node's side of each exchange.
func newChallenges(sets []SecretSet, file string, ec *conn) (challenges []challenge, paces []*nodeauth.Pace) {
	for _, set := range sets {
		c := challenge{Places: set.places(ec.binding), CoversFile: ec.coversFile}
		pace := nodeauth.NewPace(c.password(set, file), ec.binding)
		c.Share = pace.Share()
		challenges = append(challenges, c)
		paces = append(paces, pace)
	}
	return challenges, paces
}

// checkAnswers returns the key of the first challenge that the applicant has answered correctly, or
// nil. No response may reveal more about a wrong answer than that it was wrong.
func (srv *Server) checkAnswers(app applicant, paces []*nodeauth.Pace) *nodeauth.ProofKey {
	if len(paces) == 0 || len(app.request.Shares) != len(paces) {
		return nil
	}
	refund, ok := srv.m.guesses.take(app.conn.RemoteAddr())
	if !ok {
		return nil
	}
	for i, pace := range paces {
		if key, err := pace.Agree(nodeauth.SideServer, app.request.Shares[i]); err == nil && app.conn.provesKey(app.envelope, key) {
			refund()
			return &key
		}
	}
	srv.log.Info("Secrets of another node do not match", "address", app.conn.RemoteAddr())
	if srv.m.opts.OnMismatch != nil {
		srv.m.opts.OnMismatch()
	}
	return nil
}
