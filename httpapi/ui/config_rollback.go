package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/plan"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// rollback describes the effects of rolling back to a version.
type rollback struct {
	// Effect is a one-sentence summary. Lines gives the details by receiver.
	Effect string
	Lines  []string
	// URL performs the rollback. It is empty if the rollback is not possible.
	URL string
}

// maxEffects limits the number of lines shown for each kind of effect.
const maxEffects = 5

// planRollback evaluates a rollback to v against the current alerts.
func (u *UI) planRollback(ctx context.Context, v *model.ConfigVersion, active uint64) rollback {
	proposal := rollbackVersion(v)
	if problems := u.svc.Versions.Check(ctx, proposal); len(problems) > 0 {
		return rollback{Effect: "This version is no longer valid: " + clip(fmt.Sprint(problems[0]))}
	}
	effects, err := u.svc.Planner.Plan(ctx, proposal)
	if err != nil {
		u.logger.Error("Failed to plan rollback", "rev", v.Rev, "err", err)
		return rollback{Effect: "The effects could not be computed. See the node's log."}
	}
	r := rollback{
		Effect: summarizeEffects(&effects), Lines: describeEffects(&effects),
		URL: buildURL("config-rollback", "version", strconv.FormatUint(v.Rev, 10), "base", strconv.FormatUint(active, 10)),
	}
	return r
}

// rollbackVersion returns a new version with the same files as the given version.
func rollbackVersion(old *model.ConfigVersion) *model.ConfigVersion {
	v := old.Texts()
	v.Comment = fmt.Sprintf("rollback to version %d", old.Rev)
	return v
}

func summarizeEffects(p *plan.Plan) string {
	moved := 0
	for i := range p.Moves {
		moved += p.Moves[i].Alerts
	}
	switch n := len(p.Notifications); {
	case n > 0:
		return count(n, "notification") + " would be sent because of it."
	case moved > 0:
		return count(moved, "alert") + " would go to other receivers. No notification would be sent because of it."
	default:
		return "No routing change for the " + count(p.Alerts, "alert") + " firing now."
	}
}

// describeEffects returns one line for each effect of a plan.
func describeEffects(p *plan.Plan) []string {
	var moved, missed tally
	for i := range p.Moves {
		m := &p.Moves[i]
		if from, to := notifiedReceivers(m.From), notifiedReceivers(m.To); from != to {
			moved.add(to+" instead of "+from, m.Alerts)
		} else {
			moved.add(to+" in other groups", m.Alerts)
		}
	}
	for _, o := range p.MissedResolved {
		missed.add(why.IntegrationName(o.Key.Integration)+" of "+clip(o.Key.Receiver), o.Alerts)
	}
	out := slices.Clone(p.Warnings)
	for _, destination := range moved.first() {
		out = append(out, count(moved.n[destination], "alert")+" would notify "+destination)
	}
	if past := p.Past; past != nil {
		for _, m := range past.Moves[:min(len(past.Moves), maxEffects)] {
			out = append(out, fmt.Sprintf("%s that ended since %s would have been routed to %s instead of %s", count(m.Alerts, "alert"),
				past.Since.UTC().Format("Jan 2 15:04 MST"), notifiedReceivers(m.To), notifiedReceivers(m.From)))
		}
	}
	for _, receiver := range missed.first() {
		out = append(out, receiver+" would never get the resolved notification for "+count(missed.n[receiver], "alert"))
	}
	for _, list := range []struct {
		what  string
		names []string
	}{{"New receivers: ", p.Added}, {"Removed receivers: ", p.Removed}, {"Receivers with changed integrations: ", p.Changed}} {
		if len(list.names) > 0 {
			out = append(out, list.what+clip(strings.Join(list.names, ", ")))
		}
	}
	return out
}

// tally keeps a sum for each distinct text, and remembers the order in which the texts were added.
type tally struct {
	texts []string
	n     map[string]int
}

func (t *tally) add(text string, n int) {
	if t.n == nil {
		t.n = make(map[string]int)
	}
	if _, known := t.n[text]; !known {
		t.texts = append(t.texts, text)
	}
	t.n[text] += n
}

func (t *tally) first() []string { return t.texts[:min(len(t.texts), maxEffects)] }

// notifiedReceivers returns the receiver names of the unmuted places, joined for use in a sentence.
func notifiedReceivers(places []plan.Place) string {
	var names []string
	for _, p := range places {
		if name := clip(p.Receiver); p.Muted == "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "no one"
	}
	return strings.Join(names, " and ")
}

// rollBack activates an old version again. It fails if the active version has changed since the
// user loaded the view.
func (u *UI) rollBack(c echo.Context) error {
	rev, err := strconv.ParseUint(c.QueryParam("version"), 10, 64)
	if err != nil {
		return u.showConfig(c, http.StatusBadRequest, &toast{Text: "Not rolled back: choose a version."})
	}
	base, _ := strconv.ParseUint(c.QueryParam("base"), 10, 64) // 0 matches any version
	old, err := u.version(rev)
	if err != nil {
		return err
	}
	if old == nil {
		return u.showConfig(c, http.StatusNotFound, &toast{Text: fmt.Sprintf("Not rolled back: version %d is no longer retained.", rev)})
	}
	v, actor := rollbackVersion(old), access.Actor(c.Request().Context())
	v.Author = actor.Name
	if _, err = u.svc.Versions.Apply(c.Request().Context(), actor, v, base, model.SourceEarlier); err != nil {
		status, text := u.describeError(err)
		if invalid := (*config.InvalidError)(nil); errors.As(err, &invalid) {
			status, text = http.StatusBadRequest, "Not rolled back: "+invalid.Error()+"."
		}
		return u.showConfig(c, status, &toast{Text: text})
	}
	return c.Redirect(http.StatusSeeOther, buildURL("config", "done", strconv.FormatUint(rev, 10), "undo", strconv.FormatUint(base, 10)))
}

// rollbackToast returns the toast for the previous rollback, from the query parameters.
func (u *UI) rollbackToast(c echo.Context) *toast {
	done, err := strconv.ParseUint(c.QueryParam("done"), 10, 64)
	if err != nil {
		return nil
	}
	t := &toast{Text: fmt.Sprintf("Version %d is in use again.", done)}
	if undo := c.QueryParam("undo"); undo != "0" && access.May(c.Request().Context(), access.Admin) {
		t.Undo = buildURL("config-rollback", "version", undo)
	}
	return t
}
