package admin

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher/match"
	"tocsin/dispatcher/service/oncall"
	"tocsin/dispatcher/service/why"
	"tocsin/dispatcher/service/why/timeline"
	"tocsin/fsm/model"
	"tocsin/httpapi/access"
	"tocsin/httpapi/apitypes"
)

func (a *API) getNotes(c echo.Context) error {
	limit, err := limitParam(c)
	if err != nil {
		return err
	}
	all, out := a.svc.Notes.All(), []apitypes.Note{}
	for _, n := range slices.Backward(all[max(0, len(all)-limit):]) {
		out = append(out, apitypes.NewNote(n))
	}
	return reply(c, http.StatusOK, apitypes.NoteList{Notes: out})
}

func (a *API) addNote(c echo.Context) error {
	var req apitypes.CreateNoteRequest
	if err := readBody(c, &req); err != nil {
		return err
	}
	stories, err := a.findStories(req.Matchers)
	if err != nil {
		return err
	}
	ctx := c.Request().Context()
	created, err := a.svc.Notes.Add(ctx, access.Caller(ctx), cmp.Or(req.By, access.SignedIn(access.Actor(ctx))), req.Text, stories...)
	if errors.Is(err, oncall.ErrInvalidNote) {
		return badRequest(err.Error(), "")
	}
	if err != nil {
		return err
	}
	return reply(c, http.StatusCreated, apitypes.NewNote(created))
}

// findStories returns the timeline of each group that has a matching alert. A new note is attached
// to these groups.
func (a *API) findStories(matchers []string) ([]*timeline.Story, error) {
	ms, err := match.Parse(matchers)
	if err != nil {
		return nil, badRequest("invalid matcher: "+err.Error(), `a matcher looks like alertname="DiskFull"`)
	}
	if len(ms) == 0 {
		return nil, badRequest("no alert is selected", "set matchers")
	}
	answer := a.why.Ask(ms)
	var stories []*timeline.Story
	for i := range answer.Stories {
		s := &answer.Stories[i].Story
		if !slices.ContainsFunc(stories, func(o *timeline.Story) bool { return o.Receiver == s.Receiver && o.Group == s.Group }) {
			stories = append(stories, s)
		}
	}
	switch n := len(stories) + answer.More; {
	case n == 0:
		return nil, &apiError{
			http.StatusNotFound,
			errorBody{Error: "no matching alert is firing or has fired recently", Hint: "`tocsin alert query --all` lists the labels"},
		}
	case answer.More > 0 || n > why.MaxStories:
		return nil, badRequest(fmt.Sprintf("these alerts are in %d groups, but a note can be attached to at most %d", n, why.MaxStories),
			"add a matcher")
	}
	return stories, nil
}

func (a *API) removeNote(c echo.Context) error {
	err := a.svc.Notes.Remove(c.Request().Context(), access.Caller(c.Request().Context()), c.Param("id"))
	if errors.Is(err, model.ErrNotFound) {
		return &apiError{http.StatusNotFound, errorBody{Error: "no such note: " + c.Param("id"), Hint: "`tocsin note list` shows the IDs"}}
	}
	if err != nil {
		return err
	}
	return c.NoContent(http.StatusNoContent)
}
