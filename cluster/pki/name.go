package pki

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"strings"

	"tocsin/fsm/model"
)

// Name identifies the subject of a certificate.
type Name struct {
	Cluster model.ClusterID
	// Node is empty in a CA certificate.
	Node model.NodeID
}

const scheme = "tocsin"

// maxName limits the length of a cluster or node ID in a certificate.
const maxName = 128

// String returns the name as a URI.
func (n Name) String() string { return n.uri().String() }

func (n Name) uri() *url.URL {
	u := &url.URL{Scheme: scheme, Host: string(n.Cluster)}
	if n.Node != "" {
		u.Path = "/" + string(n.Node)
	}
	return u
}

// check returns ErrBadName if n would not survive a round trip through a URI.
func (n Name) check() error {
	if n.Cluster == "" || !isValidID(string(n.Cluster)) || !isValidID(string(n.Node)) {
		return fmt.Errorf("%w: cluster %q, node %q", ErrBadName, n.Cluster, n.Node)
	}
	return nil
}

func isValidID(s string) bool {
	if len(s) > maxName {
		return false
	}
	for _, r := range s {
		if !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.", r) {
			return false
		}
	}
	return true
}

// NameOf returns the subject of c. It returns ErrProvisional for a provisional certificate, and
// ErrForeign if c is not a Tocsin certificate.
func NameOf(c *x509.Certificate) (Name, error) {
	if len(c.URIs) != 1 || c.URIs[0].Scheme != scheme {
		return Name{}, fmt.Errorf("%w: it names no Tocsin cluster", ErrForeign)
	}
	u := c.URIs[0]
	if u.Host == "" {
		return Name{}, ErrProvisional
	}
	n := Name{Cluster: model.ClusterID(u.Host), Node: model.NodeID(strings.TrimPrefix(u.Path, "/"))}
	if u.User != nil || u.RawQuery != "" || u.Fragment != "" || n.check() != nil {
		return Name{}, fmt.Errorf("%w: it names no Tocsin cluster", ErrForeign)
	}
	return n, nil
}
