package app

import (
	"strings"
	"testing"
)

func TestValidate(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Settings)
		want   []string // substrings of the error; nil if the settings are valid
	}{
		"defaults":      {func(*Settings) {}, nil},
		"no clustering": {func(s *Settings) { s.Cluster = ClusterSettings{} }, nil},
		"times": {
			func(s *Settings) { s.Retention, s.Cluster.Gossip.ProbeTimeout, s.Alerts.GCInterval = 0, -1, 0 },
			[]string{"--data.retention", "--alerts.gc-interval", "--cluster.probe-timeout"},
		},
		"settle at once": {func(s *Settings) { s.Cluster.SettleTimeout = 0 }, nil},
		"peers alone": {
			func(s *Settings) { s.Cluster.ListenAddress, s.Cluster.Peers = "", []string{"a:1"} },
			[]string{"--cluster.listen-address"},
		},
		"expect alone": {
			func(s *Settings) { s.Raft.BootstrapExpect = 3 },
			[]string{"--cluster.peer"},
		},
		"addresses": {
			func(s *Settings) {
				s.Cluster.ListenAddress, s.Cluster.AdvertiseAddress, s.Raft.ListenAddress = "nine", "host:9094", "x"
				s.Cluster.Peers = []string{"10.0.0.1"}
			},
			[]string{"--cluster.listen-address", "--cluster.advertise-address", "--raft.listen-address", "--cluster.peer"},
		},
		"advertise a port": {func(s *Settings) { s.Cluster.AdvertiseAddress = ":9094" }, nil},
		"web": {
			func(s *Settings) {
				s.Web.ListenAddresses, s.Web.Server.MaxBodyBytes, s.Web.Server.CORSOrigin = nil, 0, "("
			},
			[]string{"--web.listen-address", "--web.cors.origin", "--web.max-body-bytes"},
		},
		"systemd": {func(s *Settings) { s.Web.ListenAddresses, s.Web.SystemdSocket = nil, true }, nil},
		"memory":  {func(s *Settings) { s.MemLimitRatio = 1.5 }, []string{"--auto-gomemlimit.ratio"}},
	} {
		s := DefaultSettings()
		c.change(&s)
		err := s.Validate()
		if (err == nil) != (c.want == nil) {
			t.Errorf("%s: %v", name, err)
			continue
		}
		for _, flag := range c.want {
			if !strings.Contains(err.Error(), flag) {
				t.Errorf("%s: does not name %s: %v", name, flag, err)
			}
		}
	}
}
