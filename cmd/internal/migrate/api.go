package migrate

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	commoncfg "github.com/prometheus/common/config"
	"gopkg.in/yaml.v3"

	"tocsin/cmd/internal/app"
	"tocsin/cmd/internal/install"
	"tocsin/httpapi/client"
)

// credentialsFix is the fix for an Alertmanager that needs a password or a client certificate.
const credentialsFix = "pass a file with Prometheus's credentials as --http.config.file, in the format of amtool"

// nodeClient returns a client for the node's admin socket, which works whatever closes the API.
func nodeClient(m *install.Machine, s *app.Settings) (*client.Client, error) {
	if s.Web.AdminSocket == "" {
		return nil, fmt.Errorf("the switch needs the admin socket\nHint: remove --web.admin-socket from %s", install.EnvFile)
	}
	return client.New("unix://"+adminSocket(m, s), client.Options{})
}

func adminSocket(m *install.Machine, s *app.Settings) string {
	return m.Path(commoncfg.JoinDir(s.DataDir, s.Web.AdminSocket))
}

// webConfig is the part of a --web.config.file that concerns a client.
type webConfig struct {
	TLS struct {
		Cert       string `yaml:"cert"`
		CertFile   string `yaml:"cert_file"`
		ClientAuth string `yaml:"client_auth_type"`
	} `yaml:"tls_server_config"`
	Users map[string]string `yaml:"basic_auth_users"`
}

// localAPI says how to reach an Alertmanager from its own machine.
type localAPI struct {
	url       *url.URL
	transport http.RoundTripper
	// lacksCredentials is set if the API needs a password or a client certificate that the caller has not given.
	lacksCredentials bool
}

func (a localAPI) client() (*client.Client, error) {
	return client.New(a.url.String(), client.Options{Transport: a.transport})
}

// findAPI derives the address and the TLS settings of an Alertmanager from its flags.
func findAPI(m *install.Machine, s *app.Settings, credentials commoncfg.HTTPClientConfig) (localAPI, error) {
	host, port, err := net.SplitHostPort(s.Web.ListenAddresses[0])
	if err != nil || s.Web.SystemdSocket {
		return localAPI{}, errors.New("the switch needs an Alertmanager that opens a TCP port itself\n" +
			"Hint: start it with --web.listen-address=HOST:PORT")
	}
	if host == "" || net.ParseIP(host).IsUnspecified() {
		host = "127.0.0.1"
	}
	api := localAPI{url: &url.URL{Scheme: "http", Host: net.JoinHostPort(host, port), Path: s.RoutePrefix()}}
	var web webConfig
	var options []commoncfg.HTTPClientOption
	if file := s.Web.Server.ConfigFile; file != "" {
		text, err := os.ReadFile(m.Path(file))
		if err != nil {
			return api, fmt.Errorf("read Alertmanager's --web.config.file: %w", err)
		}
		if yaml.Unmarshal(text, &web) != nil { // the error may quote a key
			return api, fmt.Errorf("read Alertmanager's --web.config.file: %s is not valid", file)
		}
		if web.TLS.CertFile != "" {
			cert, err := os.ReadFile(m.Path(commoncfg.JoinDir(filepath.Dir(file), web.TLS.CertFile)))
			if err != nil {
				return api, fmt.Errorf("read Alertmanager's certificate: %w", err)
			}
			web.TLS.Cert = string(cert)
		}
	}
	if web.TLS.Cert != "" {
		api.url.Scheme = "https"
		options = append(options, commoncfg.WithNewTLSConfigFunc(trustOnly([]byte(web.TLS.Cert))))
	}
	needsCertificate := web.TLS.ClientAuth == "RequireAnyClientCert" || web.TLS.ClientAuth == "RequireAndVerifyClientCert"
	api.lacksCredentials = len(web.Users) > 0 && credentials.BasicAuth == nil ||
		needsCertificate && cmp.Or(credentials.TLSConfig.Cert, credentials.TLSConfig.CertFile) == ""
	// The server is on this machine. A CA would also bring a verification by name, which trustOnly replaces.
	credentials.ProxyConfig = commoncfg.ProxyConfig{}
	credentials.TLSConfig.CA = ""
	credentials.TLSConfig.CAFile = ""
	api.transport, err = commoncfg.NewRoundTripperFromConfig(credentials, "tocsin", append(options, commoncfg.WithKeepAlivesDisabled())...)
	return api, err
}

// trustOnly accepts only a server that has the first certificate in chain. That needs no CA, and works
// although the certificate doesn't name a loopback address.
func trustOnly(chain []byte) commoncfg.NewTLSConfigFunc {
	block, rest := pem.Decode(chain)
	for block != nil && block.Type != "CERTIFICATE" {
		block, rest = pem.Decode(rest)
	}
	return func(ctx context.Context, given *commoncfg.TLSConfig, options ...commoncfg.TLSConfigOption) (*tls.Config, error) {
		c, err := commoncfg.NewTLSConfigWithContext(ctx, given, options...)
		if err != nil {
			return nil, err
		}
		c.InsecureSkipVerify = true
		c.VerifyConnection = func(state tls.ConnectionState) error {
			if block == nil || !bytes.Equal(state.PeerCertificates[0].Raw, block.Bytes) {
				return errors.New("the server's certificate is not the one in Alertmanager's --web.config.file")
			}
			return nil
		}
		return c, nil
	}
}
