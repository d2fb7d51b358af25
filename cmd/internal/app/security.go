package app

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"tocsin/cluster"
	"tocsin/cluster/datadir"
	"tocsin/cluster/nodeauth"
	"tocsin/cluster/proof"
	"tocsin/cluster/tlsfile"
	"tocsin/dispatcher/config"
	"tocsin/dispatcher/text/textfile"
	"tocsin/httpapi/access"
)

// clusterSecurity loads the credentials with which nodes authenticate each other.
func (n *Node) clusterSecurity() (cluster.Security, error) {
	s := n.opts.Overrides.Security
	n.proofs = proof.New(proof.Options{
		Files: n.opts.Settings.configFiles(), Machine: n.machine, IsAPIClosed: n.isAPIClosed, Logger: n.opts.Logger,
		Kubernetes: n.opts.Settings.isPod(),
	})
	n.startTask("proofs", closeTimeout, n.proofs.Run)
	s.Secrets, s.OnMismatch = n.proofs.Secrets, n.proofs.RefreshSoon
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
		return s, errors.New("--cluster.join-token-file and --cluster.tls-config are mutually exclusive: " +
			"nodes with your own certificates need no token")
	}
	t, err := readJoinToken(c.JoinTokenFile)
	if err == nil {
		s.JoinToken = &t
		return s, nil
	}
	err = fmt.Errorf("--cluster.join-token-file: %w", err)
	if _, statErr := os.Stat(filepath.Join(n.opts.Settings.DataDir, datadir.CredentialsFile)); statErr == nil {
		n.opts.Logger.Warn("Failed to read the join token; continuing with the cluster key", "err", err)
		return s, nil
	}
	if next := nodeauth.Hint(err); next != "" {
		err = fmt.Errorf("%w; %s", err, next)
	}
	return s, err
}

func readJoinToken(path string) (nodeauth.Token, error) {
	text, err := textfile.ReadSecret(path)
	if err != nil {
		return nodeauth.Token{}, err
	}
	t, err := nodeauth.ParseToken(text)
	if err != nil {
		return nodeauth.Token{}, fmt.Errorf("read %s: %w", path, err)
	}
	return t, nil
}

// isAPIClosed reports whether the operator has restricted anonymous requests. An invalid access block
// denies them.
func (n *Node) isAPIClosed() bool {
	block, err := config.ParseAccess(context.Background(), n.accessFile(), n.loadOpts.ExtensionsDir)
	return err != nil || block.IsClosed() || access.RequiresLogin(n.opts.Settings.Web.Server.ConfigFile)
}

// loadExternalCerts loads --cluster.tls-config. As in Alertmanager, an unusable file stops a new
// node from starting, so that the operator sees the error during installation. A node that already
// has a cluster configuration starts anyway, and notifies without a quorum until the files are
// restored.
func (n *Node) loadExternalCerts(path string) (*nodeauth.ExternalCerts, error) {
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
	return &nodeauth.ExternalCerts{ServerConfig: n.tlsFile.ServerConfig, ClientConfig: n.tlsFile.ClientConfig}, nil
}
