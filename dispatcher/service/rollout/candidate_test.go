package rollout

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	amconfig "github.com/prometheus/alertmanager/config"

	"tocsin/dispatcher/config"
	"tocsin/fsm/model"
	"tocsin/fsm/wire"
)

// largeYAML returns a file whose parsing outweighs all other work of a node.
func largeYAML(receiver string) string {
	routes := strings.Repeat("  - {matchers: [a=b], group_by: [c], group_wait: 1s}\n", 1000)
	return fmt.Sprintf("route:\n  receiver: %s\n  routes:\n%sreceivers: [{name: %[1]s}]\n", receiver, routes)
}

// allocations measures the work that f causes in a bubble. No other test may run in parallel.
func allocations(f func()) float64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	synctest.Wait()
	runtime.ReadMemStats(&after)
	return float64(after.Mallocs - before.Mallocs)
}

func TestTextIsCompiledOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		must := func(_ any, err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		n := newTestNode(t, largeYAML("a"))
		opts := n.manager.opts
		parse := allocations(func() { must(amconfig.Load(largeYAML("a"))) })
		load := allocations(func() { must(config.Load(n.manager.active(), opts.Load)) })
		if load > 4*parse {
			t.Errorf("a load costs %.1f times as much as Alertmanager's parser, want at most 4", load/parse)
		}
		expectCost := func(name string, maxLoads float64, f func()) {
			t.Helper()
			got := allocations(f) / load
			if got > maxLoads {
				t.Errorf("%s costs as much as %.2f loads, want at most %v", name, got, maxLoads)
			}
		}

		// A new text is also read as plain YAML, for its outline and for its checksum.
		n.write(largeYAML("b"))
		expectCost("reloading an edit", 2.4, func() { must(nil, n.reload()) })
		expectCost("reloading the same file", 1.7, func() { must(nil, n.reload()) })
		expectCost("another node's edit", 1.9, func() {
			request := voteRequest{Version: model.ConfigVersion{YAML: []byte(largeYAML("c"))}}
			must(Vote(t.Context(), opts.Load, opts.Candidate, wire.Encode(request)))
			n.applyElsewhere(largeYAML("c"))
		})
		n.expectApplied(1, 2, 2, 3)

		must(opts.Files.Secrets(n.manager.active()))
		expectCost("a quiet time", 0.1, func() {
			time.Sleep(3 * compareInterval)
			must(opts.Files.Secrets(n.manager.active()))
		})
	})
}

func TestCandidateIsUsedOnlyIfItFits(t *testing.T) {
	first := &model.ConfigVersion{YAML: []byte(firstYAML)}
	for name, c := range map[string]struct {
		check, load config.Options
		yaml        string
		wait        time.Duration
		wantUsed    bool
	}{
		"same files":  {yaml: firstYAML, wantUsed: true},
		"other files": {yaml: secondYAML},
		"expired":     {yaml: firstYAML, wait: 2 * candidateTTL},
		"shadow":      {yaml: firstYAML, check: config.Options{Shadow: true}, load: config.Options{Shadow: true}},
	} {
		synctest.Test(t, func(t *testing.T) {
			var candidate Candidate
			checked := candidate.check(t.Context(), first, c.check).Config
			time.Sleep(c.wait)
			for _, want := range []bool{c.wantUsed, false} {
				loaded, err := candidate.load(&model.ConfigVersion{Rev: 2, Stamp: 7, YAML: []byte(c.yaml)}, c.load)
				if err != nil || loaded.Rev != 2 || loaded.EditedAt != 7 {
					t.Fatalf("%s: load() = %+v, %v; want version 2, edited at 7", name, loaded, err)
				}
				if used := checked != nil && loaded.Routes == checked.Routes; used != want {
					t.Errorf("%s: candidate used = %v, want %v", name, used, want)
				}
			}
		})
	}
}
