package app

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tocsin/cluster"
	"tocsin/cluster/pki"
	"tocsin/cluster/proof"
	"tocsin/cluster/tlsfile"
)

// clusterSecurity loads the credentials with which nodes authenticate each other.
func (n *Node) clusterSecurity() (cluster.Security, error) {
	s := n.opts.Overrides.Security
	n.proofs = proof.New(n.opts.Settings.configFiles(), n.loadOpts.BaseDir, n.machine, n.opts.Logger)
	n.startTask("proofs", closeTimeout, n.proofs.Run)
	s.Proofs = n.proofs.Proofs
	c := &n.opts.Settings.Cluster
	if c.TLSConfigFile != "" {
		certs, err := n.loadExternalCerts(c.TLSConfigFile)
		if err != nil {
			return s, err
		}
		s.ExternalCerts = certs
	}
	if c.JoinTokenFile == "" {
		return s, nil
	}
	if s.ExternalCerts != nil {
		return s, errors.New("--cluster.join-token-file and --cluster.tls-config are mutually exclusive: nodes with your own certificates need no token")
	}
	t, err := pki.ReadTokenFile(c.JoinTokenFile)
	if err == nil {
		s.JoinToken = &t
		return s, nil
	}
	err = fmt.Errorf("--cluster.join-token-file: %w", err)
	if _, statErr := os.Stat(filepath.Join(n.opts.Settings.DataDir, "credentials.json")); statErr == nil {
		n.opts.Logger.Warn("Failed to read the join token; continuing with the existing certificate", "err", err)
		return s, nil
	}
	if next := pki.Hint(err); next != "" {
		err = fmt.Errorf("%w; %s", err, next)
	}
	return s, err
}

// loadExternalCerts loads --cluster.tls-config. As in Alertmanager, an unusable file stops a new
// node from starting, so that the operator sees the error during installation. A node that already
// has a cluster configuration starts anyway, and notifies without a quorum until the files are
// restored.
func (n *Node) loadExternalCerts(path string) (*pki.ExternalCerts, error) {
	n.tlsFile = tlsfile.New(path)
	err := n.tlsFile.Check()
	if err != nil && n.machine.View().Config() == nil {
		return nil, fmt.Errorf("--cluster.tls-config: %w; put the file in place and start the node again, or omit the flag on all nodes "+
			"(`tocsin help security-nodes`)", err)
	}
	if err != nil {
		n.opts.Logger.Error("Failed to load --cluster.tls-config; notifying without a quorum",
			"err", err, "next", "restore the files; they are read for each connection, so no restart is needed")
	}
	n.startTask("TLS file check", closeTimeout, n.tlsFile.Run)
	return &pki.ExternalCerts{ServerConfig: n.tlsFile.ServerConfig, ClientConfig: n.tlsFile.ClientConfig}, nil
}
