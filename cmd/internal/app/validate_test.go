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
		"invalid durations": {
			func(s *Settings) { s.Retention, s.Cluster.Gossip.ProbeTimeout, s.Alerts.GCInterval = 0, -1, 0 },
			[]string{"--data.retention", "--alerts.gc-interval", "--cluster.probe-timeout"},
		},
		"zero settle timeout": {func(s *Settings) { s.Cluster.SettleTimeout = 0 }, nil},
		"peers without a listen address": {
			func(s *Settings) { s.Cluster.ListenAddress, s.Cluster.Peers = "", []string{"a:1"} },
			nil,
		},
		"bootstrap-expect without a listen address": {
			func(s *Settings) { s.Cluster.ListenAddress, s.Raft.BootstrapExpect = "", 3 },
			[]string{"--cluster.listen-address"},
		},
		"bootstrap-expect without peers": {
			func(s *Settings) { s.Raft.BootstrapExpect = 3 },
			[]string{"--cluster.peer"},
		},
		"invalid addresses": {
			func(s *Settings) {
				s.Cluster.ListenAddress, s.Cluster.AdvertiseAddress = "nine", "host:9094"
				s.Cluster.Peers = []string{"10.0.0.1"}
			},
			[]string{"--cluster.listen-address", "--cluster.advertise-address", "--cluster.peer"},
		},
		"advertise address with only a port": {func(s *Settings) { s.Cluster.AdvertiseAddress = ":9094" }, nil},
		"invalid web settings": {
			func(s *Settings) {
				s.Web.ListenAddresses, s.Web.Server.MaxBodyBytes, s.Web.Server.CORSOrigin = nil, 0, "("
			},
			[]string{"--web.listen-address", "--web.cors.origin", "--web.max-body-bytes"},
		},
		"systemd socket without listen addresses": {func(s *Settings) { s.Web.ListenAddresses, s.Web.SystemdSocket = nil, true }, nil},
		"memory ratio above 1":                    {func(s *Settings) { s.MemLimitRatio = 1.5 }, []string{"--auto-gomemlimit.ratio"}},
	} {
		s := DefaultSettings()
		c.change(&s)
		err := s.Validate()
		if (err == nil) != (c.want == nil) {
			t.Errorf("%s: Validate() = %v, want errors about %q", name, err, c.want)
			continue
		}
		for _, flag := range c.want {
			if !strings.Contains(err.Error(), flag) {
				t.Errorf("%s: want the error to name %s, got %v", name, flag, err)
			}
		}
	}
}
