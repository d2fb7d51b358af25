package alert

import "time"

// maxRefreshWindow limits how long an alert is kept past its end after a restart. It equals
// Alertmanager's default resolve_timeout.
const maxRefreshWindow = 5 * time.Minute

// Restore returns the state of a saved alert for a process that starts at now. ended reports
// whether the alert had already ended while the previous process was running.
//
// An alert that was still firing may have been refreshed while the node was down. The time between
// UpdatedAt and EndsAt is its refresh window, within which the sender promised a refresh;
// Prometheus uses four times its resend interval. Restore therefore keeps the alert firing for one
// refresh window after now, but for at most five minutes. During that time, an alert whose end has
// passed is Kept: it is not resolved and inhibits other alerts, but it triggers no notification.
//
// Any new update from the sender, to this node or another, replaces the kept state. If another node
// has a refresh from before now, that refresh is kept in the same way, because that node may have
// been down too. The kept state is not part of the wire format.
//
// The saved alert need not be the latest refresh, because all refreshes have the same refresh
// window. See Drifted.
func Restore(a Alert, now time.Time, ended bool) Alert {
	a.keptUntil = 0
	if ended || !a.canTimeOut() {
		return a
	}
	if until := now.UnixNano() + int64(a.refreshWindow()); until > a.EndsAt {
		a.keptUntil = until
	}
	return a
}

// restoredAt returns the time passed to Restore, in nanoseconds, and whether Restore extended the
// alert.
func (a *Alert) restoredAt() (int64, bool) {
	return a.keptUntil - int64(a.refreshWindow()), a.keptUntil != 0
}

// Kept reports whether the alert is past its end at now, but still counts as firing because the
// process could not receive refreshes. See Restore.
func (a *Alert) Kept(now time.Time) bool {
	ns := now.UnixNano()
	return a.keptUntil > ns && a.EndsAt <= ns
}

// Outlived reports whether the alert was kept and then timed out without a refresh. A receiver that
// was never notified of it needs no notification.
func (a *Alert) Outlived(now time.Time) bool {
	return a.keptUntil != 0 && a.resolvedAt(now.UnixNano())
}

// TimedOut reports whether the alert is resolved at now because its sender stopped refreshing it,
// rather than resolving it explicitly.
func (a *Alert) TimedOut(now time.Time) bool { return a.canTimeOut() && a.resolvedAt(now.UnixNano()) }

// minDrift is the largest change of the refresh window that is always attributed to request jitter.
const minDrift = 2 * time.Second

// Drifted reports whether upd, a refresh of old, must be saved because Restore would treat the two
// differently. That is the case if the refresh window has changed, or if the end is further away
// than Restore can extend an alert.
func Drifted(old, upd *Alert) bool {
	if old.canTimeOut() != upd.canTimeOut() || old.Timeout != upd.Timeout {
		return true
	}
	oldWindow, newWindow := old.refreshWindow(), upd.refreshWindow()
	if newWindow == maxRefreshWindow {
		return oldWindow != maxRefreshWindow || old.EndsAt != upd.EndsAt
	}
	return (newWindow - oldWindow).Abs() > max(minDrift, oldWindow/8)
}

// canTimeOut reports whether the alert was firing at its last update and has an end time.
func (a *Alert) canTimeOut() bool { return a.EndsAt > a.UpdatedAt && a.EndsAt != 0 }

// refreshWindow returns the time within which the sender promised to refresh the alert, up to
// maxRefreshWindow.
func (a *Alert) refreshWindow() time.Duration {
	span := a.EndsAt - a.UpdatedAt
	if span < 0 || span > int64(maxRefreshWindow) { // negative on overflow
		return maxRefreshWindow
	}
	return time.Duration(span)
}
