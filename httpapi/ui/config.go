package ui

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/config"
	"tocsin/dispatcher/plan"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

// configBody holds the data for config.html.
type configBody struct {
	Active   uint64
	Versions []versionRow
	// From and To are the compared versions. From is 0 if To is the first.
	From, To uint64
	Lines    []diffLine
	Secrets  []string
	// Same is set if the two versions are equivalent.
	Same bool
	// Rollback is set if To is not the active version and the caller may roll back to it.
	Rollback *rollback
}

type versionRow struct {
	Rev              uint64
	Comment, Author  string
	At               time.Time
	Selected, Active bool
}

// diffLine is a line of a diff. Class is "add", "del", "gap" or empty.
type diffLine struct{ Class, Text string }

// Limits of the configuration view.
const (
	maxVersions = 50
	maxDiff     = 2000
)

func (u *UI) getConfig(c echo.Context) error { return u.showConfig(c, 0, u.rollbackToast(c)) }

func (u *UI) showConfig(c echo.Context, status int, t *toast) error {
	versions, err := u.opts.Versions.History(maxVersions)
	if err != nil {
		return fmt.Errorf("read the versions of the configuration: %w", err)
	}
	b := configBody{}
	if active := u.opts.Versions.Active(); active != nil {
		b.Active = active.Rev
	}
	b.To = b.Active
	if rev, err := strconv.ParseUint(c.QueryParam("version"), 10, 64); err == nil {
		b.To = rev
	}
	for i, v := range versions {
		b.Versions = append(b.Versions, versionRow{
			Rev: v.Rev, Comment: clip(v.Comment), Author: clip(v.Author), At: v.Stamp.Time(), Selected: v.Rev == b.To, Active: v.Rev == b.Active,
		})
		if v.Rev == b.To && i+1 < len(versions) {
			b.From = versions[i+1].Rev
		}
	}
	if rev, err := strconv.ParseUint(c.QueryParam("from"), 10, 64); err == nil {
		b.From = rev
	}
	if err := u.addDiff(&b); err != nil {
		return err
	}
	if v, err := u.version(b.To); err == nil && v != nil && b.To != b.Active && access.May(c.Request().Context(), access.Admin) {
		r := u.planRollback(c.Request().Context(), v, b.Active)
		b.Rollback = &r
	}
	return u.show(c, "config", frame{Status: status, Title: "Configuration", Tab: "Configuration", Live: b.Rollback == nil, Toast: t, Body: b})
}

// addDiff fills in the diff between b.From and b.To. Secrets are masked.
func (u *UI) addDiff(b *configBody) error {
	to, err := u.version(b.To)
	if to == nil || err != nil {
		return err
	}
	from, err := u.version(b.From)
	if err != nil {
		return err
	}
	d, err := config.Compare(from, to)
	if err != nil {
		return fmt.Errorf("compare version %d with %d: %w", b.From, b.To, err)
	}
	b.Secrets, b.Same = d.Secrets, d.Empty()
	for line := range strings.Lines(d.Text) {
		if len(b.Lines) == maxDiff {
			b.Lines = append(b.Lines, diffLine{"gap", "Truncated. Run `tocsin config diff` for the rest."})
			break
		}
		if strings.HasSuffix(line, "/dev/null\n") {
			continue
		}
		b.Lines = append(b.Lines, parseDiffLine(strings.TrimRight(line, "\n")))
	}
	return nil
}

func parseDiffLine(line string) diffLine {
	switch {
	case strings.HasPrefix(line, "+++"), strings.HasPrefix(line, "---"), strings.HasPrefix(line, "@@"):
		return diffLine{"gap", clip(line)}
	case strings.HasPrefix(line, "+"):
		return diffLine{"add", clip(line[1:])}
	case strings.HasPrefix(line, "-"):
		return diffLine{"del", clip(line[1:])}
	default:
		return diffLine{"", clip(strings.TrimPrefix(line, " "))}
	}
}

// version returns the given version, or nil if it is not retained.
func (u *UI) version(rev uint64) (*model.ConfigVersion, error) {
	if rev == 0 {
		return nil, nil
	}
	v, _, err := u.opts.Versions.Version(rev)
	if err != nil {
		return nil, fmt.Errorf("read version %d of the configuration: %w", rev, err)
	}
	return v, nil
}

// Planner predicts the effects of activating a version.
type Planner interface {
	Plan(context.Context, *model.ConfigVersion) (plan.Plan, error)
}

// rollback describes the effects of rolling back to a version.
type rollback struct {
	// Effect is a one-sentence summary. Lines gives the details by receiver.
	Effect string
	Lines  []string
	// URL performs the rollback. It is empty if the rollback is not possible.
	URL string
}

// maxEffects limits the lines of each kind.
const maxEffects = 5

// planRollback evaluates a rollback to v against the current alerts.
func (u *UI) planRollback(ctx context.Context, v *model.ConfigVersion, active uint64) rollback {
	again := rollbackVersion(v)
	if problems := u.opts.Versions.Check(ctx, again); len(problems) > 0 {
		return rollback{Effect: "This version is no longer valid: " + clip(fmt.Sprint(problems[0]))}
	}
	found, err := u.opts.Planner.Plan(ctx, again)
	if err != nil {
		u.opts.Logger.Error("Failed to plan rollback", "rev", v.Rev, "err", err)
		return rollback{Effect: "The effects could not be computed. See the node's log."}
	}
	r := rollback{
		Effect: summarizeEffects(&found), Lines: describeEffects(&found),
		URL: buildURL("config-rollback", "version", strconv.FormatUint(v.Rev, 10), "base", strconv.FormatUint(active, 10)),
	}
	return r
}

// rollbackVersion returns a new version with the texts of old.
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
		return "No change for the " + count(p.Alerts, "alert") + " firing now."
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
	for _, way := range moved.first() {
		out = append(out, count(moved.n[way], "alert")+" would notify "+way)
	}
	for _, who := range missed.first() {
		out = append(out, who+" would never get the resolved notification for "+count(missed.n[who], "alert"))
	}
	for _, l := range []struct {
		what  string
		names []string
	}{{"New receivers: ", p.Added}, {"Removed receivers: ", p.Removed}, {"Receivers with changed integrations: ", p.Changed}} {
		if len(l.names) > 0 {
			out = append(out, l.what+clip(strings.Join(l.names, ", ")))
		}
	}
	return out
}

// tally sums numbers by text, and keeps the texts in insertion order.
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

// notifiedReceivers lists the receivers of the places that are not muted.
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

// rollBack activates an old version again, unless the active version has changed since the view was
// shown.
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
	v, who := rollbackVersion(old), access.Actor(c.Request().Context())
	v.Author = who.Name
	if _, err = u.opts.Versions.Apply(c.Request().Context(), who, v, base); err != nil {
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
