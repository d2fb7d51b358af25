package doctor

import (
	"fmt"
	"time"
)

// Clock offsets above which the check warns or fails.
const (
	clockWarnOffset = time.Second
	clockFailOffset = 5 * time.Second
)

func checkClock(rep *report, n *Facts) {
	name := n.name()
	if n.Self.ClockSkew == nil {
		if n.Cluster.Quorum.Voters > 1 {
			rep.unknown(CheckClock, name, "the clock has not been compared with the other nodes yet",
				"try again in a minute; the comparison needs two other nodes")
		}
		return
	}
	offset := time.Duration(*n.Self.ClockSkew * float64(time.Second))
	text := fmt.Sprintf("%v ahead of most nodes' clocks", offset.Round(time.Millisecond))
	switch {
	case offset.Abs() < 10*time.Millisecond:
		text = "the clock agrees with most nodes' clocks"
	case offset < 0:
		text = fmt.Sprintf("%v behind most nodes' clocks", -offset.Round(time.Millisecond))
	}
	const fix = "set the clock and check time synchronization: `timedatectl`, `chronyc tracking`"
	switch {
	case n.Self.ClockCorrected:
		rep.fail(CheckClock, name, text+"; the node uses their time until this is fixed", fix)
	case offset.Abs() > clockFailOffset:
		rep.fail(CheckClock, name, text, fix)
	case offset.Abs() > clockWarnOffset:
		rep.warn(CheckClock, name, text, fix)
	default:
		rep.ok(CheckClock, name, text)
	}
}
