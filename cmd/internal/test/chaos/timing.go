//go:build linux

package chaos

// Timing holds the timers of the route and of the alert sources, in seconds.
type Timing struct {
	// Wait is group_wait, and Interval is group_interval.
	Wait, Interval float64
	// Repost is how often a source posts an unchanged alert again.
	Repost float64
}

var (
	// defaultTiming holds the defaults of Alertmanager and Prometheus.
	defaultTiming = Timing{Wait: 30, Interval: 300, Repost: 60}
	// shortTiming fits several group intervals into a run of two minutes.
	shortTiming = Timing{Wait: 2, Interval: 35, Repost: 5}
)

// notifyDeadline returns the time within which a change must be notified, or it counts as missed.
// It allows for one group interval, plus time for another node to take over.
func (t Timing) notifyDeadline() float64 { return t.Interval + 10 }

// firstDeadline replaces notifyDeadline for the first alert of a group, which does not wait for a
// group interval.
func (t Timing) firstDeadline() float64 { return t.Wait + 18 }
