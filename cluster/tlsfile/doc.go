// Package tlsfile reads the --cluster.tls-config file, which names operator-supplied certificates
// for the connections between nodes. The format is Alertmanager's.
package tlsfile
