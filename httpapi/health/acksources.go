package health

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"tocsin/httpapi/doctor"
)

// ackProbeTimeout is the time that a service also gets before an escalation.
const ackProbeTimeout = 5 * time.Second

// probeAckSources sends a test request to every service under acks_from.
func (c *Collector) probeAckSources(ctx context.Context) []doctor.AckSource {
	running := c.configs.Running()
	if running == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, ackProbeTimeout)
	defer cancel()
	out := make([][]doctor.AckSource, len(running.AckSources))
	var probes sync.WaitGroup
	for i, receiver := range slices.Sorted(maps.Keys(running.AckSources)) {
		out[i] = make([]doctor.AckSource, len(running.AckSources[receiver]))
		for j, source := range running.AckSources[receiver] {
			probes.Go(func() {
				s := doctor.AckSource{Receiver: receiver, Service: source.Service()}
				if err := source.Probe(ctx); err != nil {
					s.Error = err.Error()
				}
				if last := source.LastFailure(); last != nil {
					s.LastError, s.LastErrorAt = last.Err.Error(), last.At
				}
				out[i][j] = s
			})
		}
	}
	probes.Wait()
	return slices.Concat(out...)
}
