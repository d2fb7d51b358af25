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

	"tocsin/dispatcher/plan"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/admin"
)

// Planner says what would change if the cluster ran another version.
type Planner interface {
	Plan(context.Context, *model.ConfigVersion) (plan.Plan, error)
}

// rollback says what it would do to go back to a version.
type rollback struct {
	// Effect is a sentence that counts, Lines are what it means for which receiver.
	Effect string
	Lines  []string
	// Address does it; empty if it cannot be done.
	Address string
}

// maxEffects bounds the lines of each kind.
const maxEffects = 5

// planRollback looks at the alerts of this moment.
func (p *Pages) planRollback(ctx context.Context, v *model.ConfigVersion, active uint64) rollback {
	again := textsOf(v)
	if problems := p.opts.Versions.Check(again); len(problems) > 0 {
		return rollback{Effect: "It cannot be used any more: " + clip(fmt.Sprint(problems[0]))}
	}
	found, err := p.opts.Planner.Plan(ctx, again)
	if err != nil {
		p.opts.Logger.Error("A rollback could not be planned", "rev", v.Rev, "err", err)
		return rollback{Effect: "What it would change cannot be said: the reason is in the log of this node."}
	}
	r := rollback{
		Effect: effectOf(&found), Lines: effects(&found),
		Address: address("config-rollback", "version", strconv.FormatUint(v.Rev, 10), "base", strconv.FormatUint(active, 10)),
	}
	return r
}

// textsOf is a new version with the texts of an old one.
func textsOf(old *model.ConfigVersion) *model.ConfigVersion {
	v := old.Texts()
	v.Comment = fmt.Sprintf("rollback to version %d", old.Rev)
	return v
}

func effectOf(p *plan.Plan) string {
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

// effects are what would change, in numbers of alerts.
func effects(p *plan.Plan) []string {
	var moved, missed tally
	for i := range p.Moves {
		m := &p.Moves[i]
		if from, to := receiversOf(m.From), receiversOf(m.To); from != to {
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
	}{{"New receivers: ", p.Added}, {"Receivers that go: ", p.Removed}, {"Receivers with other integrations: ", p.Changed}} {
		if len(l.names) > 0 {
			out = append(out, l.what+clip(strings.Join(l.names, ", ")))
		}
	}
	return out
}

// tally counts by text, and remembers the order in which they came.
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

// receiversOf are those that would be notified.
func receiversOf(places []plan.Place) string {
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

// rollBack has all nodes run an old version again, unless another one than the page showed
// is in use by now.
func (p *Pages) rollBack(c echo.Context) error {
	rev, err := strconv.ParseUint(c.QueryParam("version"), 10, 64)
	if err != nil {
		return p.showConfig(c, http.StatusBadRequest, &toast{Text: "Not rolled back: choose a version."})
	}
	base, _ := strconv.ParseUint(c.QueryParam("base"), 10, 64) // 0: any
	old, err := p.version(rev)
	if err != nil {
		return err
	}
	if old == nil {
		return p.showConfig(c, http.StatusNotFound, &toast{Text: fmt.Sprintf("Not rolled back: version %d is not kept any more.", rev)})
	}
	v, who := textsOf(old), access.Actor(c.Request().Context())
	v.Author = who.Name
	if _, err = p.opts.Versions.Apply(c.Request().Context(), v, base); err != nil {
		status, text := p.reason(err)
		if invalid := (*admin.Invalid)(nil); errors.As(err, &invalid) {
			status, text = http.StatusBadRequest, "Not rolled back: "+invalid.Error()+"."
		}
		return p.showConfig(c, status, &toast{Text: text})
	}
	return c.Redirect(http.StatusSeeOther, address("config", "done", strconv.FormatUint(rev, 10), "undo", strconv.FormatUint(base, 10)))
}

// rolledBack reads from the address what was done.
func (p *Pages) rolledBack(c echo.Context) *toast {
	done, err := strconv.ParseUint(c.QueryParam("done"), 10, 64)
	if err != nil {
		return nil
	}
	t := &toast{Text: fmt.Sprintf("Version %d is in use again.", done)}
	if undo := c.QueryParam("undo"); undo != "0" && access.May(c.Request().Context(), access.Admin) {
		t.Undo = address("config-rollback", "version", undo)
	}
	return t
}
