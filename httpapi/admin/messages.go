package admin

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"tocsin/dispatcher"
	"tocsin/dispatcher/match"
	"tocsin/httpapi/access"
)

// getMessages responds with what firing groups would send now. It reveals as much as the dry run of a receiver test.
func (a *API) getMessages(c echo.Context) error {
	req, err := previewRequest(c, access.Caller(c.Request().Context()).MayTest)
	if err != nil {
		return err
	}
	return reply(c, http.StatusOK, a.svc.Preview(c.Request().Context(), *req))
}

func previewRequest(c echo.Context, allows func(string) bool) (*dispatcher.PreviewRequest, error) {
	ms, err := match.Parse(c.QueryParams()["filter"])
	if err != nil {
		return nil, badRequest(err.Error(), filterHint)
	}
	return &dispatcher.PreviewRequest{Filter: match.NewFilter(ms), Allows: allows}, nil
}

// planPreviewRequest returns nil unless a plan asks for messages. Proposed files can print any template, and test
// guesses against the masking of any secret file, so only a caller who could apply them may see the result.
func planPreviewRequest(c echo.Context, team string) (*dispatcher.PreviewRequest, error) {
	if on, err := boolParam(c, "messages"); !on {
		return nil, err
	}
	ctx := c.Request().Context()
	caller, err := access.CallerAt(ctx, configWrite)
	if err != nil || !access.MayCall(ctx, configWrite) || !caller.Scope.Includes(team) {
		return nil, &apiError{http.StatusForbidden, errorBody{
			Error: "permission denied: showing the messages of new files requires the admin role",
			Hint:  "pass a token that may apply these files, or render made-up alerts with `tocsin config test --show-messages`",
		}}
	}
	return previewRequest(c, caller.MayTest)
}
