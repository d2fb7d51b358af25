package app_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// A pod that only has the new file on its disk may still be the one that notifies, so it doesn't count.
func TestBrokenNewReceiverIsAppliedByTheLastPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := withShop(`webhook_configs: [{url: "` + hookURL + `?secret=a"}]`) // the secret admits new pods
		after := strings.Replace(before, "routes: [", "routes: [{receiver: added, matchers: [team=added]}, ", 1) +
			"  - {name: added, webhook_configs: [{url_file: /no/such/file}]}\n"
		p := startPods(t, before)
		p.awaitCluster()
		writeFile(t, p.nodes[0].opts.Settings.ConfigFile, after)
		for i := range p.nodes {
			p.replace(i)
			time.Sleep(time.Minute)
			want := uint64(1)
			if i == len(p.nodes)-1 {
				want = 2
			}
			if got := p.nodes[0].Machine().View().Config().Rev; got != want {
				t.Errorf("after %d pods were replaced, version %d is active, want %d", i+1, got, want)
			}
		}
		p.wantNotification("Shop")
	})
}
