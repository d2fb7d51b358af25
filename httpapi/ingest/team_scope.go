package ingest

import (
	"context"
	"fmt"
	"slices"

	"tocsin/dispatcher/alert"
	"tocsin/dispatcher/route"
	"tocsin/httpapi/access"
)

// enforceTeam rejects the alerts in b that do not belong to the caller's teams.
func enforceTeam(ctx context.Context, b *alert.Batch) {
	scope := access.ScopeOf(ctx)
	if !scope.IsRestricted() {
		return
	}
	b.Alerts = slices.DeleteFunc(b.Alerts, func(a alert.Alert) bool {
		switch _, owned := scope.Owner(a.Labels); {
		case !owned:
			b.Reject(access.TeamError(scope, fmt.Sprintf("the alert %.100q does not match %.200s", a.Labels.Get("alertname"), scope.Matchers())))
		case route.IsStorm(a.Labels): // a storm alert bypasses the routes, so it could reach any receiver
			b.Reject(access.TeamError(scope, "only Tocsin raises "+route.StormAlertName))
		default:
			return false
		}
		return true
	})
	// A team's own cluster may forward a HeartbeatLost alert. That alert should cause a
	// notification. But if it counted as a lost heartbeat of this cluster, it would stop all pings,
	// so the annotation that marks it as one is removed.
	for i := range b.Alerts {
		if a := &b.Alerts[i]; a.Annotations.Get(alert.LastBeatAnnotation) != "" {
			kept := a.Annotations.Map()
			delete(kept, alert.LastBeatAnnotation)
			a.Annotations = alert.NewAnnotations(kept)
		}
	}
}
