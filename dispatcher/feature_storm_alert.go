package dispatcher

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	prommodel "github.com/prometheus/common/model"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/notify"
	"tocsin/dispatcher/route"
	"tocsin/fsm/model"
)

// The storm alert times out when no node has raised it for limit.Per, clamped to this range. No node resolves it,
// because a node cannot tell that the storm is over: its queue is also empty right after a start.
const (
	minStormTimeout = 6 * time.Second
	maxStormTimeout = time.Minute
)

// stormExamples is the number of groups that the storm alert names.
const stormExamples = 3

// raiseStormAlert tells the receiver, by an alert, how many groups wait for its rate limit. The caller must hold l.mu.
func (l *rateLimiter) raiseStormAlert(held []*delivery, now time.Time) {
	timeout := min(max(l.limit.Per, minStormTimeout), maxStormTimeout)
	if len(held) == 0 || now.Sub(l.stormRaised) < timeout/6 {
		return
	}
	l.stormRaised = now
	slices.SortStableFunc(held, func(x, y *delivery) int { return cmp.Compare(l.queue.Alerts(y), l.queue.Alerts(x)) })
	var largest []string
	for _, d := range held[:min(len(held), stormExamples)] {
		largest = append(largest, fmt.Sprintf("%s (%d)", model.TruncateText(d.group.labels.String()), l.queue.Alerts(d)))
	}
	a, wall := alert.FromLabels(route.StormLabels(l.key.Receiver)), l.run.opts.Now()
	a.StartsAt = alert.Nanos(wall)
	a.UpdatedAt = alert.Nanos(wall)
	a.EndsAt = alert.Nanos(wall.Add(timeout))
	a.Annotations = alert.NewAnnotations(map[string]string{
		"summary": fmt.Sprintf("Alert storm: %s is at its limit of %d messages in %s. Groups that wait: %d",
			l.key.Receiver, l.limit.Messages, prommodel.Duration(l.limit.Per), len(held)),
		"description": "They are sent later, the oldest first. Those with the most alerts: " + strings.Join(largest, ", "),

		notify.StormWaitingAnnotation: strconv.Itoa(len(held)),
		notify.StormLimitAnnotation:   fmt.Sprintf("%d per %s", l.limit.Messages, prommodel.Duration(l.limit.Per)),
	})
	if t := l.run.setup.Template; t != nil {
		a.GeneratorURL = t.ExternalURL.String()
	}
	l.run.dispatcher.raise(a)
}
