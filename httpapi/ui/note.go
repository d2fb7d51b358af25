package ui

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/alert/describe"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
)

func (u *UI) getNote(c echo.Context) error {
	return u.show(c, "comment", u.noteForm(c))
}

// groupForNote returns the request's group, with the alerts of the caller's teams, because a note is checked against
// one of them. "alert" names an ended alert to check instead, and "run" an ended run.
func (u *UI) groupForNote(c echo.Context) groupBody {
	ctx := c.Request().Context()
	g, _ := u.newBuilder(ctx).group(ctx, c.QueryParam("group"), url.Values{
		"team": {u.ownTeams(ctx)}, "alert": {c.QueryParam("alert")}, "run": {c.QueryParam("run")},
	})
	return g
}

func (u *UI) noteForm(c echo.Context) frame {
	id := c.QueryParam("group")
	g := u.groupForNote(c)
	if len(g.stories) == 0 {
		return frame{Status: http.StatusNotFound, Title: "New note", Body: commentBody{Lead: "This group no longer exists.", Back: "./"}}
	}
	return frame{Title: "New note", Body: commentBody{
		Action: "note?" + c.QueryParams().Encode(), Back: groupURL(id, g.story.Run),
		Lead:  describe.Join(g.Row.Title, g.Row.Where.Subject),
		Hint:  "The note stays with this group for 30 days, even if it resolves and fires again. Notifications may include it.",
		Label: "Note", Required: true, Button: "Add note", Comment: c.FormValue("comment"), Name: c.FormValue("name"),
	}}
}

// postNote adds a note. On failure, the form keeps its input.
func (u *UI) postNote(c echo.Context) error {
	ctx, id := c.Request().Context(), c.QueryParam("group")
	g := u.groupForNote(c)
	if len(g.stories) == 0 {
		return u.showNoteError(c, errNoGroup)
	}
	by := cmp.Or(access.SignedIn(access.Actor(ctx)), c.FormValue("name"))
	noteID := submissionOf(c).recordID()
	isSame := func(n *model.Note) bool { return n.Text == strings.TrimSpace(c.FormValue("comment")) }
	r, err := saveFormOnce(c, func() *model.Note { return u.svc.Notes.Find(noteID) }, isSame, func() (*model.Note, error) {
		return u.svc.Notes.AddWithID(ctx, access.Caller(ctx), noteID, by, c.FormValue("comment"), g.stories...)
	}, func(*model.Note) result { return u.noteResult(noteID, groupURL(id, g.story.Run)) })
	if err != nil {
		return u.showNoteError(c, err)
	}
	return u.finish(c, r)
}

// noteResult confirms that a note was added.
func (u *UI) noteResult(id, to string) result {
	return result{describe: func() (string, toast) {
		if u.svc.Notes.Find(id) == nil {
			return to, toast{Text: "The note has been removed since."}
		}
		return to, toast{Text: "Note added."}
	}}
}

var errNoGroup = fmt.Errorf("%w: the group no longer exists", errForm)

// RemoveNoteURL returns the address of the form that removes a note, and then leads back to the run that b shows.
func (b groupBody) RemoveNoteURL(id string) string {
	if b.story.Run == 0 {
		return buildURL("note-remove", "note", id, "group", b.Row.Group)
	}
	return buildURL("note-remove", "note", id, "group", b.Row.Group, "run", runParam(b.story.Run))
}

// removalOrigin returns the address of the view that has offered to remove a note.
func removalOrigin(c echo.Context) string {
	return groupURL(c.QueryParam("group"), parseMillis(c.QueryParam("run")))
}

// getNoteRemoval asks before a note is removed. An Undo would have to keep the text, which may be a
// password that was pasted by mistake.
func (u *UI) getNoteRemoval(c echo.Context) error {
	b := commentBody{Lead: "This note no longer exists.", Back: removalOrigin(c)}
	if n := u.svc.Notes.Find(c.QueryParam("note")); n != nil {
		b.Lead, b.Hint, b.Button = "Remove this note by "+n.By+"?", n.Text, "Remove the note"
		b.Action = "note-remove?" + c.QueryParams().Encode()
	}
	return u.show(c, "comment", frame{Title: "Remove note", Body: b})
}

func (u *UI) removeNote(c echo.Context) error {
	err := u.svc.Notes.Remove(c.Request().Context(), access.Caller(c.Request().Context()), c.QueryParam("note"))
	if err != nil && !errors.Is(err, model.ErrNotFound) {
		return u.showNoteError(c, err)
	}
	return u.finish(c, fixedResult(removalOrigin(c), "Note removed."))
}

func (u *UI) showNoteError(c echo.Context, err error) error {
	f := u.noteForm(c)
	f.Toast = &toast{}
	f.Status, f.Toast.Text = u.describeError(err)
	return u.show(c, "comment", f)
}
