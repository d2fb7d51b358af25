// Package tlsfile reads the file of --cluster.tls-config, which names an operator's own
// certificates for the connections between nodes. The format is Alertmanager's.
package tlsfile
