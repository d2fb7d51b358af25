package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/httpapi/access"
	"tocsin/httpapi/answer"
)

// commentBody is a form that asks for some words and a name: a note, or an acknowledgement.
type commentBody struct {
	// Action is where it is posted; empty if there is nothing to do. Back leads away from it.
	Action, Back string
	// Lead says what it is about, Preview lists those alerts, and Hint says what follows.
	Lead, Hint string
	Preview    preview
	// Label is that of the words, Required: they may not be left out.
	Label    string
	Required bool
	Button   string
	// Comment and Name are what was typed before.
	Comment, Name string
}

func (p *Pages) getNote(c echo.Context) error {
	return p.show(c, "comment", p.noteForm(c))
}

func (p *Pages) noteForm(c echo.Context) frame {
	id := c.QueryParam("group")
	g, ok := p.newList(c.Request().Context()).group(id)
	if !ok {
		return frame{Status: http.StatusNotFound, Title: "New note", Body: commentBody{Lead: "This group is not known any more.", Back: "./"}}
	}
	return frame{Title: "New note", Body: commentBody{
		Action: address("note", "group", id), Back: address("group", "id", id),
		Lead: g.Title, Hint: "The note stays with this group for 30 days, also when it fires again.",
		Label: "Note", Required: true, Button: "Add note", Comment: c.FormValue("comment"), Name: c.FormValue("name"),
	}}
}

// postNote adds a note. If that fails, the form keeps what was typed.
func (p *Pages) postNote(c echo.Context) error {
	ctx, id := c.Request().Context(), c.QueryParam("group")
	g, ok := p.newList(ctx).group(id)
	if !ok {
		return p.refuseNote(c, errNoGroup)
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), c.FormValue("name"))
	if _, err := p.opts.Notes.Add(ctx, by, c.FormValue("comment"), &g.story); err != nil {
		return p.refuseNote(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("group", "id", id))
}

var errNoGroup = fmt.Errorf("%w: the group is not known any more", errForm)

func (p *Pages) removeNote(c echo.Context) error {
	if err := p.opts.Notes.Remove(c.Request().Context(), c.QueryParam("note")); err != nil && !errors.Is(err, answer.ErrNotFound) {
		return p.refuseNote(c, err)
	}
	p.shared.forget()
	return c.Redirect(http.StatusSeeOther, address("group", "id", c.QueryParam("group")))
}

func (p *Pages) refuseNote(c echo.Context, err error) error {
	f := p.noteForm(c)
	f.Toast = &toast{}
	f.Status, f.Toast.Text = p.reason(err)
	return p.show(c, "comment", f)
}
