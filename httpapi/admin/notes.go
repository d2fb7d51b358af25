package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/why"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/answer"
	"tocsin/httpapi/intake"
)

// Note is what somebody wrote down about groups of alerts.
type Note struct {
	ID   string     `json:"id"`
	By   string     `json:"by"`
	Text string     `json:"text"`
	At   model.Time `json:"at"`
	// Groups are the IDs of its groups, as in the addresses of their pages. About names an
	// alert of the first.
	Groups []string `json:"groups"`
	About  string   `json:"about"`
}

// Notes is the answer of GET /notes, the newest first.
type Notes struct {
	Notes []Note `json:"notes"`
}

// NewNote is the body of POST /notes.
type NewNote struct {
	// Matchers choose groups as they do for GET /why.
	Matchers []string `json:"matchers"`
	Text     string   `json:"text"`
	// By is the author; empty: who is signed in.
	By string `json:"by,omitempty"`
}

func noteOf(n *model.Note) Note {
	return Note{ID: n.ID, By: n.By, Text: n.Text, At: model.AtMillis(n.At), Groups: n.Groups, About: n.About}
}

func (a *API) getNotes(c echo.Context) error {
	limit, err := limitOf(c)
	if err != nil {
		return err
	}
	all, out := a.opts.Notes.All(), []Note{}
	for _, n := range slices.Backward(all[max(0, len(all)-limit):]) {
		out = append(out, noteOf(n))
	}
	answer.JSON(c.Response(), http.StatusOK, Notes{out})
	return nil
}

func (a *API) addNote(c echo.Context) error {
	var n NewNote
	if err := readBody(c, &n); err != nil {
		return err
	}
	stories, err := a.storiesOf(n.Matchers)
	if err != nil {
		return err
	}
	ctx := c.Request().Context()
	made, err := a.opts.Notes.Add(ctx, cmp.Or(n.By, access.SignedIn(access.Actor(ctx))), n.Text, stories...)
	if errors.Is(err, intake.ErrNote) {
		return badRequest(err.Error(), "")
	}
	if err != nil {
		return err
	}
	answer.JSON(c.Response(), http.StatusCreated, noteOf(made))
	return nil
}

// storiesOf finds the groups that a note is for.
func (a *API) storiesOf(matchers []string) ([]*why.Story, error) {
	ms, err := match.Parse(matchers)
	if err != nil {
		return nil, badRequest("a matcher cannot be read: "+err.Error(), `matchers are such as alertname="DiskFull"`)
	}
	if len(ms) == 0 {
		return nil, badRequest("no alert is chosen", "give matchers")
	}
	found := a.opts.Why.Ask(ms)
	switch n := len(found.Stories) + found.More; {
	case n == 0:
		return nil, &fault{http.StatusNotFound, faultBody{Error: "no such alert fires, or has fired lately", Hint: "`tocsin alert query --all` lists the labels"}}
	case found.More > 0:
		return nil, badRequest(fmt.Sprintf("these alerts are in %d groups, and a note is for %d at most", n, why.MaxStories), "add a matcher")
	}
	stories := make([]*why.Story, len(found.Stories))
	for i := range stories {
		stories[i] = &found.Stories[i].Story
	}
	return stories, nil
}

func (a *API) removeNote(c echo.Context) error {
	err := a.opts.Notes.Remove(c.Request().Context(), c.Param("id"))
	if errors.Is(err, answer.ErrNotFound) {
		return &fault{http.StatusNotFound, faultBody{Error: "there is no note " + c.Param("id"), Hint: "`tocsin note list` shows the IDs"}}
	}
	if err != nil {
		return err
	}
	return c.NoContent(http.StatusNoContent)
}
