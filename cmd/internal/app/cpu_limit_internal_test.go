package app

import (
	"log/slog"
	"math"
	"runtime"
	"testing"
	"testing/fstest"
)

// cgroupFiles maps paths below /sys/fs/cgroup to their contents.
type cgroupFiles map[string]string

// root returns a file system with these files, in which /proc/self/cgroup has the given text.
func (c cgroupFiles) root(membership string) fstest.MapFS {
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte(membership + "\n")}}
	for name, text := range c {
		root["sys/fs/cgroup/"+name] = &fstest.MapFile{Data: []byte(text + "\n")}
	}
	return root
}

func TestReadCPULimit(t *testing.T) {
	none := math.Inf(1)
	for _, tt := range []struct {
		name, membership string
		files            cgroupFiles
		want             float64
	}{
		{"no cgroups", "", nil, none},
		{"v2 unlimited", "0::/", cgroupFiles{"cpu.max": "max 100000"}, none},
		{"v2 malformed", "0::/", cgroupFiles{"cpu.max": "10000"}, none},
		{"v2 container", "0::/", cgroupFiles{"cpu.max": "10000 100000"}, 0.1},
		{"v2 several cores", "0::/", cgroupFiles{"cpu.max": "125000 50000"}, 2.5},
		{"v2 colon in the path", "0::/pod:cri:1", cgroupFiles{"pod:cri:1/cpu.max": "10000 100000"}, 0.1},
		{"v2 systemd CPUQuota", "0::/system.slice/tocsin.service", cgroupFiles{
			"system.slice/cpu.max": "max 100000", "system.slice/tocsin.service/cpu.max": "20000 100000",
		}, 0.2},
		{"v2 lower limit on the parent", "0::/pod/app", cgroupFiles{
			"pod/cpu.max": "10000 100000", "pod/app/cpu.max": "50000 100000",
		}, 0.1},
		{"v1 unlimited", "1:cpu:/", cgroupFiles{"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, none},
		{"v1 container with its cgroup as the root", "4:cpu,cpuacct:/docker/1f", cgroupFiles{
			"cpu/cpu.cfs_quota_us": "10000", "cpu/cpu.cfs_period_us": "100000",
		}, 0.1},
		{"v1 systemd CPUQuota beside v2", "4:cpuacct,cpu:/system.slice/tocsin.service\n0::/system.slice/tocsin.service", cgroupFiles{
			"cpu/system.slice/tocsin.service/cpu.cfs_quota_us":  "20000",
			"cpu/system.slice/tocsin.service/cpu.cfs_period_us": "100000",
		}, 0.2},
		{"v1 limit on the parent", "1:cpu:/pod/app", cgroupFiles{
			"cpu/pod/cpu.cfs_quota_us": "10000", "cpu/pod/cpu.cfs_period_us": "100000",
			"cpu/pod/app/cpu.cfs_quota_us": "-1", "cpu/pod/app/cpu.cfs_period_us": "100000",
		}, 0.1},
		{"v1 path of another controller", "3:cpuset:/other\n1:cpu:/", cgroupFiles{
			"cpu/other/cpu.cfs_quota_us": "10000", "cpu/other/cpu.cfs_period_us": "100000",
		}, none},
	} {
		if got := readCPULimit(tt.files.root(tt.membership)); got != tt.want {
			t.Errorf("%s: the limit is %v cores, want %v", tt.name, got, tt.want)
		}
	}
}

func TestAdaptToCPULimit(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	for _, tt := range []struct {
		quota, env             string
		wantSends, wantThreads int
	}{
		{quota: "max", wantThreads: 2},
		{quota: "100000", wantThreads: 2},
		{quota: "10000", wantSends: 32, wantThreads: 1},
		{quota: "10000", env: "2", wantSends: 32, wantThreads: 2},
		{quota: "1000", wantSends: 8, wantThreads: 1},
	} {
		t.Setenv("GOMAXPROCS", tt.env)
		runtime.GOMAXPROCS(2)
		sends := adaptToCPULimit(cgroupFiles{"cpu.max": tt.quota + " 100000"}.root("0::/"), slog.New(slog.DiscardHandler))
		if threads := runtime.GOMAXPROCS(0); sends != tt.wantSends || threads != tt.wantThreads {
			t.Errorf("%+v: got %d sends and %d threads", tt, sends, threads)
		}
	}
}
