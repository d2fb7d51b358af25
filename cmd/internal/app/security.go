package app

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"

	commoncfg "github.com/prometheus/common/config"
	"github.com/prometheus/exporter-toolkit/web"
	"gopkg.in/yaml.v2"

	"tocsin/cluster"
	"tocsin/cluster/pki"
)

// security is how this node and the others know each other.
func (n *Node) security() (cluster.Security, error) {
	s := n.opts.Replace.Security
	n.proofs = &proofs{file: n.opts.Settings.ConfigFile, baseDir: n.load.BaseDir, machine: n.machine, log: n.opts.Logger}
	n.proofs.renew()
	n.background("proofs", closeFile, n.proofs.follow)
	s.Proofs = n.proofs.both
	c := &n.opts.Settings.Cluster
	if c.TLSConfigFile != "" {
		own, err := n.ownCertificates(c.TLSConfigFile)
		if err != nil {
			return s, err
		}
		s.Own = own
	}
	if c.JoinTokenFile == "" {
		return s, nil
	}
	if s.Own != nil {
		return s, errors.New("--cluster.join-token-file and --cluster.tls-config exclude each other: with your own certificates nobody needs a token")
	}
	t, err := readJoinToken(c.JoinTokenFile)
	if err == nil {
		s.JoinToken = &t
		return s, nil
	}
	err = fmt.Errorf("--cluster.join-token-file: %w", err)
	if _, statErr := os.Stat(filepath.Join(n.opts.Settings.DataDir, "credentials.json")); statErr == nil {
		n.opts.Logger.Warn("The join token cannot be read; this node has its certificate already and does without", "err", err)
		return s, nil
	}
	if next := pki.Next(err); next != "" {
		err = fmt.Errorf("%w; %s", err, next)
	}
	return s, err
}

// ownCertificates are those of --cluster.tls-config. Like Alertmanager, a new node does not
// start without them: the person who installs it sees the error. A node that has a
// configuration can page alone, and does, until the files are back.
func (n *Node) ownCertificates(path string) (*pki.Own, error) {
	own := &pki.Own{
		ServerConfig: func() (*tls.Config, error) {
			c, err := readTLSConfig(path)
			if err != nil {
				return nil, err
			}
			return c.server()
		},
		ClientConfig: func() (*tls.Config, error) {
			c, err := readTLSConfig(path)
			if err != nil {
				return nil, err
			}
			return c.client()
		},
	}
	n.tlsFile.path = path
	err := n.tlsFile.look()
	if err != nil && n.machine.View().Config() == nil {
		return nil, fmt.Errorf("--cluster.tls-config: %w; put the file in place and start the node again, or leave the flag out on all nodes "+
			"(`tocsin help security-nodes`)", err)
	}
	if err != nil {
		n.opts.Logger.Error("--cluster.tls-config cannot be used: this node reaches no other, and pages without a quorum, until it can",
			"err", err, "next", "put the files in place; they are read for each connection, so the node need not be started again")
	}
	n.background("the look at --cluster.tls-config", closeFile, n.tlsFile.follow)
	return own, nil
}

// readJoinToken reads a file with a join token.
func readJoinToken(path string) (pki.Token, error) {
	f, err := os.Open(path)
	if err != nil {
		return pki.Token{}, err
	}
	defer f.Close()
	b := make([]byte, pki.MaxTokenText+1)
	n, err := f.Read(b)
	if err != nil && n == 0 {
		return pki.Token{}, fmt.Errorf("read %s: %w", path, pki.ErrNotToken)
	}
	t, err := pki.ParseToken(string(b[:n]))
	if err != nil {
		return pki.Token{}, fmt.Errorf("read %s: %w", path, err)
	}
	return t, nil
}

// tlsFile is the file of --cluster.tls-config, and whether it can be used. Callers get the
// last result and never wait for a disk, which may hang (I15). The zero value is that of a
// node without the flag.
type tlsFile struct {
	path    string
	problem atomic.Pointer[string] // nil: there is none
}

// look tries the file, and what it names.
func (f *tlsFile) look() error {
	err := tryTLSConfig(f.path)
	if err == nil {
		f.problem.Store(nil)
		return nil
	}
	text := fmt.Sprintf("--cluster.tls-config cannot be used, so this node reaches no other: %v", err)
	f.problem.Store(&text)
	return err
}

// follow looks again and again until ctx ends.
func (f *tlsFile) follow(ctx context.Context) error {
	every(ctx, lookEvery, func() {
		_ = f.look() // wrong reports the error
	})
	return nil
}

// wrong is what was wrong with the file when it was looked at last; "" if nothing
// was.
func (f *tlsFile) wrong() string {
	if text := f.problem.Load(); text != nil {
		return *text
	}
	return ""
}

// tlsConfig is the file of --cluster.tls-config, Alertmanager's.
type tlsConfig struct {
	Server *web.TLSConfig       `yaml:"tls_server_config"`
	Client *commoncfg.TLSConfig `yaml:"tls_client_config"`
}

// readTLSConfig reads the file.
func readTLSConfig(path string) (*tlsConfig, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var c tlsConfig
	if err := yaml.UnmarshalStrict(b, &c); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	switch {
	case c.Server == nil:
		return nil, fmt.Errorf("%s has no tls_server_config", path)
	case c.Client == nil:
		return nil, fmt.Errorf("%s has no tls_client_config", path)
	}
	c.Server.SetDirectory(filepath.Dir(path))
	c.Client.SetDirectory(filepath.Dir(path))
	return &c, nil
}

// tryTLSConfig reads the file and what it names.
func tryTLSConfig(path string) error {
	c, err := readTLSConfig(path)
	if err != nil {
		return err
	}
	_, serverErr := c.server()
	_, clientErr := c.client()
	if err := errors.Join(serverErr, clientErr); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func (c *tlsConfig) server() (*tls.Config, error) {
	cfg, err := web.ConfigToTLSConfig(c.Server)
	if err != nil {
		return nil, fmt.Errorf("tls_server_config: %w", err)
	}
	// A node that shows no certificate could be anybody, and Raft believes
	// whoever speaks it.
	if cfg.ClientCAs == nil {
		return nil, errors.New("tls_server_config: name the authority of the nodes' certificates with client_ca_file, " +
			"and set client_auth_type: RequireAndVerifyClientCert")
	}
	cfg.ClientAuth = tls.RequireAndVerifyClientCert
	cfg.SessionTicketsDisabled = true
	return cfg, nil
}

func (c *tlsConfig) client() (*tls.Config, error) {
	cfg, err := commoncfg.NewTLSConfig(c.Client)
	if err != nil {
		return nil, fmt.Errorf("tls_client_config: %w", err)
	}
	if cfg.GetClientCertificate == nil {
		return nil, errors.New("tls_client_config: name this node's certificate with cert_file and key_file")
	}
	return cfg, nil
}
